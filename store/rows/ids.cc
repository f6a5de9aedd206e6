#include "store/rows/ids.h"

#include <algorithm>
#include <array>

#include "store/base/coding.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {

Result<int64_t> TakeIds(const Keyspace& keys, std::string_view sequence, int64_t count,
                        int64_t above, WriteBatch& batch) {
  const RowKey key = SequenceKey(sequence);
  const Entry* const entry = key.Find(keys);
  const int64_t stored = entry == nullptr ? 0 : ByteReader(entry->value()).Int<int64_t>();
  const int64_t last = std::max(stored, above);
  if (last > kIdMax - count)
    return Fail(Code::kOutOfRange, "{} at {}, and has {} values left", kSequenceExhausted, kIdMax,
                kIdMax - last);
  std::string value;
  AppendInt(value, last + count);
  key.Put(keys, value, batch);
  return last + 1;
}

void SkipIds(const Keyspace& keys, std::string_view sequence, int64_t last, WriteBatch& batch) {
  // Advancing a sequence without allocating ids cannot overflow, so the result is ignored.
  static_cast<void>(TakeIds(keys, sequence, 0, last, batch));
}

std::string UuidMaker::Next(TimeMs wall, Random& random) {
  constexpr unsigned kCounterBits = 42;
  constexpr unsigned kLowBits = 30;
  std::array<uint64_t, 2> random_bits{};
  random.Fill(random_bits.data(), sizeof random_bits);
  if (wall > wall_ || ++counter_ >> kCounterBits != 0) {
    wall_ = std::max(wall, wall_ + 1);
    // Leave the counter's top bit clear, so that it has room to increase.
    counter_ = random_bits[0] >> (64 - kCounterBits + 1);
  }
  const uint64_t low = counter_ & ((uint64_t{1} << kLowBits) - 1);
  return fmt::format("{:08x}-{:04x}-7{:03x}-{:04x}-{:04x}{:08x}", wall_ >> 16, wall_ & 0xffff,
                     counter_ >> kLowBits, 0x8000 | low >> 16, low & 0xffff, random_bits[1] >> 32);
}

}  // namespace cloakroom
