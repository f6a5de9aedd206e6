#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// The part of a client's command that concerns one slot.
struct CommandPart {
  uint32_t slot = 0;
  std::vector<std::string_view> args;
  std::vector<size_t> keys;  // its keys, as 0-based indexes into the whole command's keys
};

/// Makes a part for each slot. Arguments before and after the keys go into every part.
[[nodiscard]] std::vector<CommandPart> SplitBySlot(const CommandSpec& spec, Args args);
/// Like SplitBySlot, but with one part per key. The key count before the keys becomes 1.
[[nodiscard]] std::vector<CommandPart> SplitCountedKeys(const CommandSpec& spec, Args args);

inline constexpr Routing kSplitByKeys{.split = SplitBySlot};

}  // namespace cloakroom
