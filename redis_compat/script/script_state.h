#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/script/script_host.h"
#include "redis_compat/script/small_blocks.h"

struct lua_State;

namespace cloakroom {

/// The state of `redis` and `math` in a Lua state. A Lua error is a longjmp, which runs no
/// destructor. So all memory that these functions allocate belongs to this.
struct ScriptState {
  ScriptHost* host = nullptr;
  std::string_view redis_version;  // what scripts see
  int protocol = 2;                // protocol of replies to the running script, which may change it
  size_t out_bytes_max = SIZE_MAX;  // see ScriptEngine::Run

  // The command that the script calls.
  std::vector<std::string_view> words;
  std::string numbers;  // texts of words that are numbers
  std::string reply;

  size_t pattern_steps = 0;        // since pattern matching last called the hook
  bool killed = false;             // the running script must end
  bool error_was_counted = false;  // its last error came from a command, and has been counted

  // The generator draws the numbers that a new redis-server draws.
  static constexpr uint64_t kFirstRandom = 0x1234ABCD330E;
  uint64_t random = kFirstRandom;

  SmallBlocks small;
  size_t memory_bytes = 0;  // memory that Lua has allocated
  // What else the running script has made the server build: see ScriptHost::CallFromScript.
  size_t built_bytes = 0;
  size_t memory_bytes_max = 0;  // of both together
  lua_State* lua = nullptr;
  // Above this, Lua collects garbage; set while a script runs.
  size_t collect_from_bytes = SIZE_MAX;

  /// How much more the running script may have built or allocated.
  [[nodiscard]] size_t room() const {
    return memory_bytes_max - std::min(memory_bytes + built_bytes, memory_bytes_max);
  }
  /// Whether there is room for `bytes`, after collecting garbage if that is needed.
  [[nodiscard]] bool MakeRoom(size_t bytes) const { return bytes <= room() || CollectFor(bytes); }
  [[nodiscard]] bool CollectFor(size_t bytes) const;

  /// The state that belongs to `lua`, which hands it to its allocator.
  [[nodiscard]] static ScriptState& Of(lua_State* lua);
};

}  // namespace cloakroom
