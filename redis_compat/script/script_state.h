#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/script/script_host.h"
#include "redis_compat/script/small_blocks.h"
#include "store/base/double_text.h"

struct lua_State;

namespace cloakroom {

/// The C++ state behind the `redis` and `math` libraries of one Lua state. It owns all memory
/// that their functions allocate, because a Lua error is a longjmp, which runs no destructor.
struct ScriptState {
  ScriptHost* host = nullptr;
  std::string_view redis_version;   // the version that scripts see
  DoubleStyle double_style{};       // of a script's reply
  int protocol = 2;                 // the RESP version of replies to the script
  size_t out_bytes_max = SIZE_MAX;  // the reply is cut off at this output size

  // Buffers for the command that the script is calling.
  std::vector<std::string_view> args;
  std::string numbers;  // the text of numeric arguments
  std::string reply;

  size_t pattern_steps = 0;        // steps since pattern matching last called the hook
  bool killed = false;             // the running script must abort
  bool error_was_counted = false;  // the last error came from a command, which counted it

  // The seed that reproduces the random numbers of a freshly started redis-server.
  static constexpr uint64_t kFirstRandom = 0x1234ABCD330E;
  uint64_t random = kFirstRandom;

  SmallBlocks small;
  size_t memory_bytes = 0;  // memory that Lua has allocated
  // Memory that the running script uses outside Lua; see ScriptHost::CallFromScript.
  size_t built_bytes = 0;
  size_t memory_bytes_max = 0;  // limits `memory_bytes` + `built_bytes`
  lua_State* lua = nullptr;
  // The garbage collection threshold, set while a script runs.
  size_t collect_from_bytes = SIZE_MAX;

  /// Returns how many more bytes the running script may use.
  [[nodiscard]] size_t available() const {
    return memory_bytes_max - std::min(memory_bytes + built_bytes, memory_bytes_max);
  }
  /// Whether `bytes` more fit within the limit. Collects garbage first if necessary.
  [[nodiscard]] bool EnsureCapacity(size_t bytes) const {
    return bytes <= available() || CollectFor(bytes);
  }
  [[nodiscard]] bool CollectFor(size_t bytes) const;

  /// Returns the ScriptState of `lua`, which is stored as its allocator's user data.
  [[nodiscard]] static ScriptState& Of(lua_State* lua);
};

}  // namespace cloakroom
