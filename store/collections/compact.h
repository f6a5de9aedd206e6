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
/// linearly, usually over a few cache lines. IsWellFormedCompact validates untrusted input. All
/// other functions assume valid input.
struct CompactItem {
  std::string_view bytes;
  const char* start = nullptr;  // the item's size prefix; the item ends where `bytes` ends

  /// Compares the last byte first, where names usually differ, which spares a call of memcmp.
  [[nodiscard]] bool Is(std::string_view name) const {
    return bytes.size() == name.size() && (name.empty() || bytes.back() == name.back()) &&
           bytes == name;
  }
};

/// The maximum size of a compact set or list, or of a compact hash or sorted set with an oversized
/// element. Redis would convert such a hash to a table. Here it stays compact, because a table
/// costs over a kilobyte and small hashes often have one long value.
inline constexpr size_t kCompactBytesMax = 8 << 10;

/// The maximum number of elements in a compact set or list.
inline constexpr size_t kCompactMembersMax = 128;

/// The largest op whose elements are looked up in a compact collection to estimate its memory.
inline constexpr size_t kCompactLookupsMax = 64;

/// Iterates over the items: for (CompactItem item; walk.Next(item);) ...
class CompactWalk {
 public:
  explicit CompactWalk(std::string_view compact)
      : at_(compact.data()), end_(compact.data() + compact.size()) {}

  [[nodiscard]] bool Next(CompactItem& item) {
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

/// The byte offset of item `index`, or the size of `compact` if there is no such item. O(index).
[[nodiscard]] inline size_t CompactOffset(std::string_view compact, size_t index) {
  CompactWalk walk(compact);
  CompactItem item{compact.substr(0, 0)};
  while (index > 0 && walk.Next(item)) --index;
  return static_cast<size_t>(item.bytes.data() + item.bytes.size() - compact.data());
}

/// The number of items. O(items).
[[nodiscard]] size_t CompactCount(std::string_view compact);

/// Whether the untrusted `compact` is valid and has a nonzero multiple of `stride` items. O(items).
[[nodiscard]] bool IsWellFormedCompact(std::string_view compact, size_t stride);

/// Searches every `stride`-th item for `wanted`; a stride of 2 searches a hash's field names. If
/// given, `next` receives the item after the match. Returns false if not found. O(items).
[[nodiscard]] bool CompactFind(std::string_view compact, std::string_view wanted, size_t stride,
                               CompactItem& found, CompactItem* next = nullptr);

/// Removes the item that CompactFind would find, and with a stride of 2 also the next one, in place
/// from the `size` bytes at `compact`. Returns the new size. O(items).
[[nodiscard]] size_t CompactRemove(char* compact, size_t size, std::string_view wanted,
                                   size_t stride);

/// The item at `index`, which must exist. `next`, if not nullptr, gets the item after it.
[[nodiscard]] CompactItem CompactAt(std::string_view compact, size_t index,
                                    CompactItem* next = nullptr);

}  // namespace cloakroom
