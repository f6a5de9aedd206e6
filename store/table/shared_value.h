#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string_view>

namespace cloakroom {

/// The header of a long string's own block, which comes from malloc. The string follows it.
///
/// Replies and snapshots read the block in place, for as long as they need, and so do the copies
/// of its key. While it has such a reader, a table copies the block instead of changing it, and
/// leaves it to the last reader to free. Each entry counts the whole block, so that copy is paid
/// for. Only the thread that runs the event loop may use it.
struct SharedValue {
  uint32_t entries = 0;  // 0 once the string is deleted or replaced
  uint32_t readers = 0;
  size_t block_bytes = 0;  // as allocated

  [[nodiscard]] char* data() { return reinterpret_cast<char*>(this + 1); }
};

/// Bytes of a long string, which stay as they are for as long as `owner` is held.
struct SharedBytes {
  std::shared_ptr<const SharedValue> owner;
  std::string_view bytes;

  /// Becomes a reader of `value`, of which `bytes` are a part.
  [[nodiscard]] static SharedBytes Of(SharedValue& value, std::string_view bytes) {
    ++value.readers;
    const auto release = [](SharedValue* read) {
      if (--read->readers == 0 && read->entries == 0) std::free(read);
    };
    return {std::shared_ptr<SharedValue>(&value, release), bytes};
  }
};

}  // namespace cloakroom
