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
#include "store/base/inject_bug.h"
#include "store/base/result.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Whether a call with this many arguments may write.
[[nodiscard]] inline bool Writes(const CommandSpec& spec, size_t arg_count) {
  if ((spec.flags & kWrite) == 0) return false;
  return (spec.flags & kReadsWithoutOptions) == 0 || arg_count > static_cast<size_t>(-spec.arity);
}

/// The part of the log's reserved space that a command may use. A transaction counts as a logout if
/// it has no other writes.
[[nodiscard]] LogUse LogUseOf(const ClientState& client, const CommandSpec& spec, Args args);

/// Whether this node's memory and disk must admit the client's request before its handler runs.
[[nodiscard]] inline bool NeedsAdmission(const ClientState& client) {
  return (client.wait.is_new() || InjectBug(Bug::kAdmitsAgain)) && !client.route.queues_for_primary;
}

/// Decides whether to refuse a command before its handler runs, based on its arguments, the
/// client's state and permissions, and the shard's role. Clients and scripts pass the same checks.
class CommandGate {
 public:
  CommandGate(const Registry& registry, const Shard& shard, ServerControl& server)
      : registry_(registry), shard_(shard), server_(server) {}

  /// Makes subsequent commands fail with `error`, because they belong to another node or to no
  /// single shard. An empty `error` clears this.
  void SetMisroute(std::string error) { misroute_ = std::move(error); }
  /// Makes all commands on data fail with `error`. An empty `error` clears this.
  void SetDataRefusal(std::string error) { data_refusal_ = std::move(error); }
  /// Whether the command gets the error of SetDataRefusal.
  [[nodiscard]] bool RefusesData(const ClientState& client, Args args,
                                 const Command& command) const {
    return !data_refusal_.empty() && AnyOf(client, args, command, UsesData);
  }
  [[nodiscard]] RoleLimits& role_limits() { return role_limits_; }
  [[nodiscard]] const RoleLimits& role_limits() const { return role_limits_; }

  /// The error that refuses the request, if any. `command` is nullptr if its name is unknown.
  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, Args args,
                                             const Command* command) const;
  /// Whether RoleRefusal may refuse any command.
  [[nodiscard]] bool guarded() const { return shard_.following() || role_limits_.lacks_replicas; }
  /// The refusals that are specific to a replica, or to a primary without enough replicas.
  [[nodiscard]] std::optional<Error> RoleRefusal(const ClientState& client, Args args,
                                                 const Command& command) const;
  /// Whether the log accepts what the command may write.
  [[nodiscard]] bool TakesWrite(const ClientState& client, Args args, const Command& command) const;
  /// Whether a read may log a side effect, such as a session's new deadline. Memory is not checked.
  [[nodiscard]] bool MayWrite(LogUse use = LogUse::kOrdinary) const;

  using Predicate = bool (*)(const CommandSpec& spec, size_t arg_count);
  /// Whether any queued command satisfies the predicate.
  [[nodiscard]] static bool AnyQueued(const ClientState& client, Predicate predicate);
  /// Whether `command` satisfies the predicate or, for EXEC, whether any queued command does.
  [[nodiscard]] static bool AnyOf(const ClientState& client, Args args, const Command& command,
                                  Predicate predicate) {
    return (command.spec->flags & kRunsQueue) != 0 ? AnyQueued(client, predicate)
                                                   : predicate(*command.spec, args.size());
  }

 private:
  [[nodiscard]] static bool UsesData(const CommandSpec& spec, size_t /*arg_count*/) {
    return (spec.flags & (kWrite | kReadonly | kMayReplicate | kRunsScripts)) != 0;
  }

  const Registry& registry_;
  const Shard& shard_;
  ServerControl& server_;
  RoleLimits role_limits_;
  std::string misroute_;  // the error set by SetMisroute
  std::string data_refusal_;
};

}  // namespace cloakroom
