#include <utility>

#include "store/base/coding.h"
#include "store/base/number.h"
#include "store/rdb/compact_form.h"
#include "store/rdb/listpack_reader.h"
#include "store/rdb/listpack_writer.h"

namespace cloakroom {
namespace {

constexpr size_t kListpackHeadBytes = 6;
constexpr char kListpackEnd = static_cast<char>(ListpackReader::kEnd);
constexpr uint16_t kListpackMany = 0xFFFF;
constexpr size_t kSizeBytesMax = 5;
constexpr size_t kEncodingBytesMax = 9;

/// Returns the length of the size field that follows a listpack entry. The old form takes one byte
/// more than necessary for an entry of exactly 16383, 2097151 or 268435455 bytes.
size_t SizeBytes(size_t entry_bytes, ListpackForm form) {
  if (entry_bytes <= 127) return 1;
  if (form == ListpackForm::kNew) --entry_bytes;
  if (entry_bytes < 16383) return 2;
  if (entry_bytes < 2097151) return 3;
  return entry_bytes < 268435455 ? 4 : kSizeBytesMax;
}

/// Writes the size in groups of seven bits, high ones first, and returns its end. All bytes except
/// the first have the top bit set.
inline char* PutEntrySize(char* out, size_t entry_bytes, ListpackForm form) {
  size_t rest = SizeBytes(entry_bytes, form) - 1;
  *out++ = static_cast<char>(entry_bytes >> (7 * rest) & 127);
  while (rest-- > 0) *out++ = static_cast<char>(entry_bytes >> (7 * rest) | 128);
  return out;
}

}  // namespace

ListpackReader::ListpackReader(std::string_view compact)
    : start_(compact.data()), end_(start_ + compact.size()), at_(start_) {
  if (compact.size() > kListpackHeadBytes && LoadInt<uint32_t>(start_) == compact.size())
    at_ += kListpackHeadBytes;
  else
    Refuse(
        Fail(Code::kInvalid, "byte 0 of the listpack: expected its size, {} bytes", compact.size())
            .value());
}

bool ListpackReader::Refuse(Error error) {
  error_ = std::move(error);
  at_ = &kListpackEnd;
  return false;
}

/// Reads a long string, or reports what is wrong with an entry. `short_bytes` is the size of the
/// entry if its first byte tells that, and otherwise 0.
[[gnu::noinline]] bool ListpackReader::NextLong(size_t short_bytes) {
  if (!more()) return false;
  const std::string_view left(at_, end_);
  const auto at = static_cast<size_t>(at_ - start_);
  const auto first = static_cast<uint8_t>(left[0]);
  const size_t encoding_bytes = first == 0xF0 ? 5 : 2;
  uint64_t bytes = short_bytes;
  if (short_bytes == 0) {
    if (first > 0xF0 || left.size() < encoding_bytes)
      return Refuse(
          Fail(Code::kInvalid, "byte {} of the listpack: expected an encoding", at).value());
    bytes = encoding_bytes + (first == 0xF0 ? LoadInt<uint32_t>(at_ + 1)
                                            : (first & 0x0FU) << 8 | static_cast<uint8_t>(left[1]));
  }
  // Where the forms differ, the old one begins with a zero.
  const bool is_old = bytes < left.size() && left[bytes] == 0;
  const ListpackForm form = is_old ? ListpackForm::kOld : ListpackForm::kNew;
  char written[kSizeBytesMax];
  const std::string_view size(written, PutEntrySize(written, bytes, form));
  // Require one extra byte, because at least the end marker must follow the entry and its size.
  if (bytes + size.size() >= left.size())
    return Refuse(Fail(Code::kInvalid, "byte {} of the listpack: expected {} bytes, {} are left",
                       at, bytes, left.size())
                      .value());
  if (!left.substr(bytes).starts_with(size))
    return Refuse(Fail(Code::kInvalid,
                       "byte {} of the listpack: expected the size {} after the entry", at + bytes,
                       bytes)
                      .value());
  is_integer_ = false;
  data_ = left.substr(encoding_bytes, bytes - encoding_bytes);
  at_ += bytes + size.size();
  ++count_;
  return true;
}

Result<void> ListpackReader::Finish() {
  while (Next()) continue;
  if (error_) return tl::unexpected(*error_);
  if (at_ + 1 != end_)
    return Fail(Code::kInvalid, "byte {} of the listpack: expected no end before byte {}",
                at_ - start_, end_ - start_ - 1);
  const auto count = LoadInt<uint16_t>(start_ + 4);
  if (count != kListpackMany && count != count_)
    return Fail(Code::kInvalid, "byte 4 of the listpack: expected the count {}, not {}", count_,
                count);
  return {};
}

Result<void> ForEachInListpack(std::string_view compact, CompactVisit visit) {
  ListpackReader reader(compact);
  while (reader.Next())
    if (!visit(reader.Text())) return {};
  return reader.Finish();
}

void ListpackWriter::Clear() {
  bytes_.Clear();
  bytes_.Wrote(bytes_.Tail(kListpackHeadBytes) + kListpackHeadBytes);
  count_ = 0;
}

inline void ListpackWriter::EndEntry(const char* entry, char* end) {
  bytes_.Wrote(PutEntrySize(end, static_cast<size_t>(end - entry), form_));
  ++count_;
}

[[gnu::flatten]] void ListpackWriter::Add(std::string_view element) {
  const size_t size = element.size();
  if (int64_t number = 0;
      size > 0 && size <= kIntegerTextMax && element[0] <= '9' && ParseInteger(element, number))
    return AddInteger(number);
  char* const entry = bytes_.Tail(kEncodingBytesMax + size + kSizeBytesMax);
  char* at = entry;
  if (size < 64) {
    *at++ = static_cast<char>(0x80 | size);
  } else if (size < 4096) {
    *at++ = static_cast<char>(0xE0 | size >> 8);
    *at++ = static_cast<char>(size & 0xFF);
  } else {
    *at++ = static_cast<char>(0xF0);
    StoreInt(at, static_cast<uint32_t>(size));
    at += sizeof(uint32_t);
  }
  EndEntry(entry, PutBytes(at, element));
}

void ListpackWriter::AddLongInteger(int64_t number) {
  const auto fits = [number](int bits) {
    return number >= -(int64_t{1} << (bits - 1)) && number < int64_t{1} << (bits - 1);
  };
  char* const entry = bytes_.Tail(kEncodingBytesMax + kSizeBytesMax);
  if (fits(13)) {
    entry[0] = static_cast<char>(0xC0 | (number >> 8 & 0x1F));
    entry[1] = static_cast<char>(number & 0xFF);
    return EndEntry(entry, entry + 2);
  }
  const size_t width = fits(16) ? 2 : fits(24) ? 3 : fits(32) ? 4 : 8;
  entry[0] = static_cast<char>(width == 8 ? 0xF4 : 0xF1 + (width - 2));
  StoreInt(entry + 1, number);
  EndEntry(entry, entry + 1 + width);
}

std::string_view ListpackWriter::Finish() {
  bytes_.Append({&kListpackEnd, 1});
  StoreInt(bytes_.data(), static_cast<uint32_t>(bytes_.size()));
  StoreInt(bytes_.data() + 4,
           count_ < kListpackMany ? static_cast<uint16_t>(count_) : kListpackMany);
  return bytes_.view();
}

}  // namespace cloakroom
