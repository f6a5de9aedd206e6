#pragma once

#include <memory>
#include <string_view>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// The row of a command that is only looked up.
inline CommandSpec IdleCommand(std::string_view name, std::span<const CommandSpec> below = {}) {
  const Handler refuse = [](CommandContext& /*ctx*/, Args /*args*/,
                            Reply& /*reply*/) -> Result<void> {
    return Fail(Code::kInvalid, "not for calling");
  };
  CommandSpec row{name, -1, 0, {}, "", "", "", "", "", refuse};
  row.subcommands = below;
  return row;
}

/// A registry with a few such commands, for tests of rename-command.
inline std::unique_ptr<Registry> MakeIdleCommands() {
  static const CommandSpec kBelow[] = {IdleCommand("get")};
  static const CommandSpec kRows[] = {
      IdleCommand("config", kBelow), IdleCommand("flushall"),  IdleCommand("get"),
      IdleCommand("multi"),          IdleCommand("replicate"), IdleCommand("set")};
  auto registry = std::make_unique<Registry>();
  registry->Add(kRows);
  return registry;
}

}  // namespace cloakroom
