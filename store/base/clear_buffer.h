#pragma once

#include <cstddef>
#include <string>

namespace cloakroom {

/// Empties `buffer`, and frees its memory only if the capacity exceeds `keep_bytes_max`.
inline void ClearBuffer(std::string& buffer, size_t keep_bytes_max) {
  if (buffer.capacity() > keep_bytes_max) [[unlikely]]
    std::string().swap(buffer);  // assigning an empty string would keep the memory
  buffer.clear();
}

}  // namespace cloakroom
