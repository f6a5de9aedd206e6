#include "store/collections/packed.h"

#include <cstring>

#include "store/base/check.h"

namespace cloakroom {

size_t PackedCount(std::string_view packed) {
  size_t count = 0;
  PackedWalk walk(packed);
  for (PackedItem item; walk.Next(item);) ++count;
  return count;
}

bool PackedFind(std::string_view packed, std::string_view wanted, size_t stride, PackedItem& found,
                PackedItem* next) {
  PackedWalk walk(packed);
  while (walk.Next(found)) {
    if (found.bytes == wanted) return next == nullptr || walk.Next(*next);
    PackedItem skipped;
    for (size_t i = 1; i < stride; ++i) CHECK(walk.Next(skipped));
  }
  return false;
}

size_t PackedRemove(char* packed, size_t size, std::string_view wanted, size_t stride) {
  PackedItem item, value;
  if (!PackedFind({packed, size}, wanted, stride, item, stride == 2 ? &value : nullptr))
    return size;
  const char* const next = stride == 2 ? value.bytes.end() : item.bytes.end();
  std::memmove(packed + (item.start - packed), next, static_cast<size_t>(packed + size - next));
  return size - static_cast<size_t>(next - item.start);
}

PackedItem PackedAt(std::string_view packed, size_t index, PackedItem* next) {
  PackedWalk walk(packed);
  PackedItem item;
  do CHECK(walk.Next(item));
  while (index-- > 0);
  if (next != nullptr) CHECK(walk.Next(*next));
  return item;
}

bool IsWellFormedPacked(std::string_view packed, size_t stride) {
  ByteReader bytes(packed);
  size_t items = 0;
  for (; bytes.left() > 0; ++items) (void)bytes.Sized();
  return bytes.ok() && items > 0 && items % stride == 0;
}

}  // namespace cloakroom
