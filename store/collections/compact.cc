#include "store/collections/compact.h"

#include <cstring>

#include "store/base/check.h"

namespace cloakroom {

size_t CompactCount(std::string_view compact) {
  size_t count = 0;
  CompactWalk walk(compact);
  for (CompactItem item; walk.Next(item);) ++count;
  return count;
}

bool CompactFind(std::string_view compact, std::string_view wanted, size_t stride,
                 CompactItem& found, CompactItem* next) {
  CompactWalk walk(compact);
  for (CompactItem item; walk.Next(item);) {
    if (item.Is(wanted)) {
      found = item;
      return next == nullptr || walk.Next(*next);
    }
    for (size_t i = 1; i < stride; ++i) CHECK(walk.Next(item));
  }
  return false;
}

size_t CompactRemove(char* compact, size_t size, std::string_view wanted, size_t stride) {
  CompactItem item, value;
  if (!CompactFind({compact, size}, wanted, stride, item, stride == 2 ? &value : nullptr))
    return size;
  const char* const next = stride == 2 ? value.bytes.end() : item.bytes.end();
  std::memmove(compact + (item.start - compact), next, static_cast<size_t>(compact + size - next));
  return size - static_cast<size_t>(next - item.start);
}

CompactItem CompactAt(std::string_view compact, size_t index, CompactItem* next) {
  CompactWalk walk(compact);
  CompactItem item;
  do CHECK(walk.Next(item));
  while (index-- > 0);
  if (next != nullptr) CHECK(walk.Next(*next));
  return item;
}

bool IsWellFormedCompact(std::string_view compact, size_t stride) {
  ByteReader bytes(compact);
  size_t items = 0;
  for (; bytes.left() > 0; ++items) (void)bytes.Sized();
  return bytes.ok() && items > 0 && items % stride == 0;
}

}  // namespace cloakroom
