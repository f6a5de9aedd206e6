#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "redis_compat/command/args.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/role_limits.h"
#include "store/base/result.h"
#include "store/shard/shard.h"

namespace cloakroom {

class ShardRows;

/// Whether a command of `words` words may change anything.
[[nodiscard]] inline bool Writes(const CommandSpec& spec, size_t words) {
  if ((spec.flags & kWrite) == 0) return false;
  return (spec.flags & kShowsAlone) == 0 || words > static_cast<size_t>(-spec.arity);
}

/// Decides whether a command is refused before its handler runs: for its words, for the state or
/// the rights of its client, or for the role of the shard. Clients and scripts pass the same gate.
class CommandGate {
 public:
  CommandGate(const Registry& registry, const Shard& shard, const ShardRows& rows,
              ServerControl& server)
      : registry_(registry), shard_(shard), rows_(rows), server_(server) {}

  /// Has the next commands answer `error`, because they do not belong to this node, or to any one
  /// shard. Empty: they are executed.
  void SetMisroute(std::string error) { misroute_ = std::move(error); }
  [[nodiscard]] RoleLimits& role_limits() { return role_limits_; }
  [[nodiscard]] const RoleLimits& role_limits() const { return role_limits_; }

  /// Why `command` is refused, if it is. nullptr: there is no such command.
  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, Args args,
                                             const Command* command) const;
  /// Whether RoleRefusal may refuse any command.
  [[nodiscard]] bool guarded() const { return shard_.following() || role_limits_.lacks_replicas; }
  /// The errors of a replica, and of a primary without enough replicas.
  [[nodiscard]] std::optional<Error> RoleRefusal(const ClientState& client, Args args,
                                                 const Command& command) const;
  /// Whether the log accepts what the command may write.
  [[nodiscard]] bool TakesWrite(const ClientState& client, Args args, const Command& command) const;
  /// Whether a read may log a side effect, such as a session's new deadline. Memory is not checked.
  [[nodiscard]] bool MayWrite() const;

  using IsSo = bool (*)(const CommandSpec& spec, size_t words);
  /// Whether `is` holds for any queued command.
  [[nodiscard]] static bool AnyQueued(const ClientState& client, IsSo is);
  /// Whether `is` holds for `command`, or for any queued command if `command` is EXEC.
  [[nodiscard]] static bool AnyOf(const ClientState& client, Args args, const Command& command,
                                  IsSo is) {
    return (command.spec->flags & kRunsQueue) != 0 ? AnyQueued(client, is)
                                                   : is(*command.spec, args.size());
  }

  /// Checks that all nodes of the cluster, if there is one, can read lists and sorted sets.
  [[nodiscard]] Result<void> CheckSequences() const;

 private:
  const Registry& registry_;
  const Shard& shard_;
  const ShardRows& rows_;
  ServerControl& server_;
  RoleLimits role_limits_;
  std::string misroute_;  // see SetMisroute
};

}  // namespace cloakroom
