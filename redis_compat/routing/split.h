#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// A command for one slot, which does a part of a client's command.
struct CommandPart {
  uint32_t slot = 0;
  std::vector<std::string_view> words;
  std::vector<size_t> keys;  // which keys of the whole command it has, counted from 0
};

/// Makes a part for each slot. Arguments before and after the keys go into every part.
[[nodiscard]] std::vector<CommandPart> SplitBySlot(const CommandSpec& spec, Args args);
/// Makes a part for each key, likewise. The argument before the keys counts them, and becomes 1.
[[nodiscard]] std::vector<CommandPart> SplitCountedKeys(const CommandSpec& spec, Args args);

inline constexpr Routing kSplitByKeys{.split = SplitBySlot};

}  // namespace cloakroom
