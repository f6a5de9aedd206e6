#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "store/base/coding.h"

namespace cloakroom {

/// A small collection as one run of bytes. Its items follow one another as they were inserted:
///
///   varint size | bytes
///
/// A packed set has one item a member. A packed hash has two a field: the name, then the value. A
/// lookup steps over the items one by one, which mostly are a few cache lines. IsWellFormedPacked
/// checks bytes from outside once. All other functions trust them.
struct PackedItem {
  std::string_view bytes;
  const char* start = nullptr;  // where the item's size stands; the item ends where `bytes` ends
};

/// The most bytes of a packed set or list, and of a packed hash or sorted set that has an element
/// longer than its limit. Redis would make a table of such a hash at once. Here it may stay packed,
/// because a table costs more than a kilobyte, and small hashes often have one long value.
inline constexpr size_t kPackedBytesMax = 8 << 10;

/// The most elements of a packed set or list.
inline constexpr size_t kPackedMembersMax = 128;

/// The most elements of one op that are looked up in a packed collection to bound its memory.
inline constexpr size_t kPackedLookupsMax = 64;

/// Steps through the items: for (PackedItem item; walk.Next(item);) ...
class PackedWalk {
 public:
  explicit PackedWalk(std::string_view packed)
      : at_(packed.data()), end_(packed.data() + packed.size()) {}

  [[nodiscard]] bool Next(PackedItem& item) {
    if (at_ == end_) return false;
    item.start = at_;
    uint64_t size = static_cast<unsigned char>(*at_);
    if (size < 0x80) [[likely]]
      ++at_;
    else
      at_ = GetVarint(at_, end_, &size);
    item.bytes = std::string_view(at_, size);
    at_ += size;
    return true;
  }

 private:
  const char* at_;
  const char* end_;
};

/// Where the item at `index` begins, or the end of `packed` if it has no more items. O(index).
[[nodiscard]] inline size_t PackedOffset(std::string_view packed, size_t index) {
  PackedWalk walk(packed);
  PackedItem item{packed.substr(0, 0)};
  while (index > 0 && walk.Next(item)) --index;
  return static_cast<size_t>(item.bytes.data() + item.bytes.size() - packed.data());
}

/// How many items `packed` has. O(items).
[[nodiscard]] size_t PackedCount(std::string_view packed);

/// Whether `packed`, which comes from outside, consists of items whose number is a multiple of
/// `stride` and not 0. O(items).
[[nodiscard]] bool IsWellFormedPacked(std::string_view packed, size_t stride);

/// Finds the first item equal to `wanted` among every `stride`-th. A stride of 2 searches the field
/// names of a hash. `next`, if not nullptr, gets the item after it. False: there is none. O(items).
[[nodiscard]] bool PackedFind(std::string_view packed, std::string_view wanted, size_t stride,
                              PackedItem& found, PackedItem* next = nullptr);

/// Removes in place the item that PackedFind finds in the `size` bytes at `packed`, and with a
/// stride of 2 the item after it. Returns how many bytes are left. O(items).
[[nodiscard]] size_t PackedRemove(char* packed, size_t size, std::string_view wanted,
                                  size_t stride);

/// The item at `index`, which must exist. `next`, if not nullptr, gets the item after it.
[[nodiscard]] PackedItem PackedAt(std::string_view packed, size_t index,
                                  PackedItem* next = nullptr);

}  // namespace cloakroom
