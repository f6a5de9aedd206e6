#include "store/operations/data/bit_fields.h"

#include <algorithm>
#include <string>

namespace cloakroom {
namespace {

int64_t MaxOf(BitField field) {
  return static_cast<int64_t>((uint64_t{1} << (field.bits - (field.is_signed ? 1 : 0))) - 1);
}

int64_t MinOf(BitField field) { return field.is_signed ? -MaxOf(field) - 1 : 0; }

int Beyond(BitField field, int64_t number) {
  if (number > MaxOf(field)) return 1;
  return number < MinOf(field) ? -1 : 0;
}

}  // namespace

BitFields::BitFields(const LocatedKey& at)
    : at_(at),
      value_(at.entry == nullptr ? std::string_view() : at.entry->value()),
      size_(value_.size()) {}

uint8_t BitFields::ByteAt(uint64_t index) const {
  if (const auto it = written_.find(index); it != written_.end()) return it->second;
  return index < value_.size() ? static_cast<uint8_t>(value_[index]) : 0;
}

int64_t BitFields::Get(BitField field) const {
  uint64_t number = 0;
  for (uint64_t at = field.offset; at < field.offset + static_cast<uint64_t>(field.bits); ++at) {
    const bool bit = (ByteAt(at / 8) & (0x80U >> at % 8)) != 0;
    if (at == field.offset && field.is_signed && bit) number = ~uint64_t{0};
    number = number << 1 | (bit ? 1 : 0);
  }
  return static_cast<int64_t>(number);
}

std::optional<int64_t> BitFields::Set(BitField field, int64_t value, BitOverflow overflow) {
  const int64_t old = Get(field);
  const int beyond = !field.is_signed && value < 0 ? 1 : Beyond(field, value);
  if (!Store(field, static_cast<uint64_t>(value), beyond, overflow)) return std::nullopt;
  return old;
}

std::optional<int64_t> BitFields::Add(BitField field, int64_t by, BitOverflow overflow) {
  int64_t sum = 0;
  const bool wrapped = __builtin_add_overflow(Get(field), by, &sum);
  const int direction = by > 0 ? 1 : -1;
  return Store(field, static_cast<uint64_t>(sum), wrapped ? direction : Beyond(field, sum),
               overflow);
}

std::optional<int64_t> BitFields::Store(BitField field, uint64_t number, int beyond,
                                        BitOverflow overflow) {
  const uint64_t end = field.offset + static_cast<uint64_t>(field.bits);
  size_ = std::max(size_, (end + 7) / 8);
  if (beyond != 0 && overflow == BitOverflow::kFail) return std::nullopt;
  if (beyond != 0 && overflow == BitOverflow::kSaturate)
    number = static_cast<uint64_t>(beyond > 0 ? MaxOf(field) : MinOf(field));
  for (uint64_t at = end; at-- > field.offset; number >>= 1) {
    const uint8_t old = ByteAt(at / 8);
    const unsigned mask = 0x80U >> at % 8;
    if (((old & mask) != 0) == ((number & 1) != 0)) continue;
    written_[at / 8] = static_cast<uint8_t>(old ^ mask);
    differs_ = true;
  }
  stored_ = true;
  return Get(field);
}

void BitFields::Write(WriteBatch& batch) const {
  // Write the last byte first, so that the string grows only once.
  const auto last = static_cast<char>(size_ == 0 ? 0 : ByteAt(size_ - 1));
  const bool grows = size_ > value_.size();
  if (grows) batch.WriteString(at_.db, at_.key, size_ - 1, {&last, 1});
  const auto end = grows ? written_.lower_bound(size_ - 1) : written_.end();
  for (auto it = written_.begin(); it != end;) {
    const uint64_t first = it->first;
    std::string run;
    for (; it != end && it->first == first + run.size(); ++it) run += static_cast<char>(it->second);
    batch.WriteString(at_.db, at_.key, first, run);
  }
}

}  // namespace cloakroom
