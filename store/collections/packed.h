#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "store/base/coding.h"

namespace cloakroom {

/// The compact encoding of a small collection: contiguous items in insertion order, each
///
///   varint size | bytes
///
/// A set has one item per member, and a hash two per field (name, then value). Lookups scan
/// linearly, usually over a few cache lines. IsWellFormedPacked validates untrusted input. All
/// other functions assume valid input.
struct PackedItem {
  std::string_view bytes;
  const char* start = nullptr;  // the item's size prefix; the item ends where `bytes` ends
};

/// The maximum size of a compact set or list, or of a compact hash or sorted set with an oversized
/// element. Redis would convert such a hash to a table. Here it stays compact, because a table
/// costs over a kilobyte and small hashes often have one long value.
inline constexpr size_t kPackedBytesMax = 8 << 10;

/// The maximum number of elements in a compact set or list.
inline constexpr size_t kPackedMembersMax = 128;

/// The largest op whose elements are looked up in a compact collection to estimate its memory.
inline constexpr size_t kPackedLookupsMax = 64;

/// Iterates over the items: for (PackedItem item; walk.Next(item);) ...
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

/// The byte offset of item `index`, or the size of `packed` if there is no such item. O(index).
[[nodiscard]] inline size_t PackedOffset(std::string_view packed, size_t index) {
  PackedWalk walk(packed);
  PackedItem item{packed.substr(0, 0)};
  while (index > 0 && walk.Next(item)) --index;
  return static_cast<size_t>(item.bytes.data() + item.bytes.size() - packed.data());
}

/// The number of items. O(items).
[[nodiscard]] size_t PackedCount(std::string_view packed);

/// Whether the untrusted `packed` is valid and has a nonzero multiple of `stride` items. O(items).
[[nodiscard]] bool IsWellFormedPacked(std::string_view packed, size_t stride);

/// Searches every `stride`-th item for `wanted`; a stride of 2 searches a hash's field names. If
/// given, `next` receives the item after the match. Returns false if not found. O(items).
[[nodiscard]] bool PackedFind(std::string_view packed, std::string_view wanted, size_t stride,
                              PackedItem& found, PackedItem* next = nullptr);

/// Removes the item that PackedFind would find, and with a stride of 2 also the next one, in place
/// from the `size` bytes at `packed`. Returns the new size. O(items).
[[nodiscard]] size_t PackedRemove(char* packed, size_t size, std::string_view wanted,
                                  size_t stride);

/// The item at `index`, which must exist. `next`, if not nullptr, gets the item after it.
[[nodiscard]] PackedItem PackedAt(std::string_view packed, size_t index,
                                  PackedItem* next = nullptr);

}  // namespace cloakroom
