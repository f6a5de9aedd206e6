#include "store/rdb/rdb_encode.h"

#include <lzf.h>

#include <limits>

#include "store/base/coding.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr size_t kInt32CharsMax = 11;  // the length of "-2147483648"
// Only strings in this size range are compressed. Shorter strings would not shrink, and longer ones
// are written directly to avoid a copy.
constexpr size_t kCompressedMin = 21;
constexpr size_t kCompressedMax = 16 << 20;
constexpr size_t kSavedMin = 4;

constexpr uint8_t kSpecial = 0xC0;

template <typename T>
bool Fits(int64_t number) {
  return number >= std::numeric_limits<T>::min() && number <= std::numeric_limits<T>::max();
}

bool AppendAsInteger(std::string& out, std::string_view text) {
  int64_t number = 0;
  if (text.size() > kInt32CharsMax || !ParseInteger(text, number) || !Fits<int32_t>(number))
    return false;
  if (Fits<int8_t>(number)) {
    out.push_back(static_cast<char>(kSpecial | kRdbInt8));
    AppendInt(out, static_cast<int8_t>(number));
  } else if (Fits<int16_t>(number)) {
    out.push_back(static_cast<char>(kSpecial | kRdbInt16));
    AppendInt(out, static_cast<int16_t>(number));
  } else {
    out.push_back(static_cast<char>(kSpecial | kRdbInt32));
    AppendInt(out, static_cast<int32_t>(number));
  }
  return true;
}

bool AppendCompressed(std::string& out, std::string_view text) {
  if (text.size() < kCompressedMin || text.size() > kCompressedMax) return false;
  std::string compressed(text.size() - kSavedMin, '\0');
  compressed.resize(lzf_compress(text.data(), static_cast<unsigned>(text.size()), compressed.data(),
                                 static_cast<unsigned>(compressed.size())));
  if (compressed.empty()) return false;
  out.push_back(static_cast<char>(kSpecial | kRdbLzf));
  AppendRdbLength(out, compressed.size());
  AppendRdbLength(out, text.size());
  out.append(compressed);
  return true;
}

}  // namespace

void AppendRdbLength(std::string& out, uint64_t length) {
  if (length < 64) {
    out.push_back(static_cast<char>(length));
  } else if (length < 16384) {
    out.push_back(static_cast<char>(0x40 | length >> 8));
    out.push_back(static_cast<char>(length & 0xFF));
  } else if (length <= std::numeric_limits<uint32_t>::max()) {
    out.push_back(static_cast<char>(0x80));
    AppendInt(out, __builtin_bswap32(static_cast<uint32_t>(length)));
  } else {
    out.push_back(static_cast<char>(0x81));
    AppendInt(out, __builtin_bswap64(length));
  }
}

void AppendRdbString(std::string& out, std::string_view text) {
  if (AppendAsInteger(out, text) || AppendCompressed(out, text)) return;
  AppendRdbLength(out, text.size());
  out.append(text);
}

}  // namespace cloakroom
