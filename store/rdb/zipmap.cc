#include "store/base/coding.h"
#include "store/rdb/compact_form.h"

namespace cloakroom {
namespace {

constexpr uint8_t kZipmapEnd = 0xFF;
constexpr uint8_t kZipmapLongSize = 0xFE;
constexpr uint8_t kManyPairs = 0xFE;

/// Reads the length-prefixed fields and values of a zipmap. Unused bytes may follow a value.
class ZipmapReader {
 public:
  explicit ZipmapReader(std::string_view compact) : compact_(compact) {}

  [[nodiscard]] bool at_end() const {
    return at_ < compact_.size() && static_cast<uint8_t>(compact_[at_]) == kZipmapEnd;
  }
  [[nodiscard]] size_t at() const { return at_; }

  [[nodiscard]] Result<std::string_view> Next(bool has_spare) {
    const size_t start = at_;
    const auto short_of = [&](std::string_view what) {
      return Fail(Code::kInvalid, "byte {} of the zipmap: expected {}, {} bytes are left", start,
                  what, compact_.size() - start);
    };
    if (at_ >= compact_.size() || at_end()) return short_of("a size");
    uint64_t size = static_cast<uint8_t>(compact_[at_++]);
    if (size == kZipmapLongSize) {
      if (compact_.size() - at_ < 4) return short_of("a size of five bytes");
      size = LoadInt<uint32_t>(compact_.data() + at_);
      at_ += 4;
    }
    uint64_t spare = 0;
    if (has_spare) {
      if (at_ >= compact_.size()) return short_of("the number of spare bytes");
      spare = static_cast<uint8_t>(compact_[at_++]);
    }
    if (size + spare >= compact_.size() - at_)  // At least the end marker must follow the string.
      return short_of("as many bytes as the size says");
    const std::string_view bytes = compact_.substr(at_, size);
    at_ += size + spare;
    return bytes;
  }

 private:
  std::string_view compact_;
  size_t at_ = 1;
};

}  // namespace

Result<void> ForEachInZipmap(std::string_view compact, CompactVisit visit) {
  if (compact.size() < 2 || static_cast<uint8_t>(compact.back()) != kZipmapEnd)
    return Fail(Code::kInvalid, "byte 0 of the zipmap: expected a count, and an end in byte {}",
                compact.empty() ? 1 : compact.size() - 1);
  ZipmapReader reader(compact);
  uint64_t pairs = 0;
  for (; !reader.at_end(); ++pairs) {
    TRY(const std::string_view field, reader.Next(false));
    TRY(const std::string_view value, reader.Next(true));
    if (!visit(field) || !visit(value)) return {};
  }
  if (reader.at() + 1 != compact.size())
    return Fail(Code::kInvalid, "byte {} of the zipmap: expected no end before byte {}",
                reader.at(), compact.size() - 1);
  const auto count = static_cast<uint8_t>(compact[0]);
  if (count < kManyPairs && count != pairs)
    return Fail(Code::kInvalid, "byte 0 of the zipmap: expected the count {}, not {}", pairs,
                count);
  return {};
}

}  // namespace cloakroom
