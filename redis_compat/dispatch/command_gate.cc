#include "redis_compat/dispatch/command_gate.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "store/collections/stream_type.h"
#include "store/keyspace/restore_mark.h"

namespace cloakroom {
namespace {

/// Commands that administer the node, its replication or the cluster work during a restore.
bool WaitsForRestore(const CommandSpec& spec, size_t /*arg_count*/) {
  return (spec.flags & (kLoading | kRestoresBackup)) == 0 &&
         (NeedsPrimary(spec) || spec.name == "ping");
}

/// Whether the reply shows sessions, their history or blocks. Policies and counts admit nobody.
bool ReadsSessions(const CommandSpec& spec, size_t /*arg_count*/) {
  return spec.group == "session" && (spec.flags & kReadonly) != 0 &&
         (spec.flags & (kSessionKeys | kExemptAsListing)) != 0;
}

}  // namespace

std::optional<Error> CommandGate::Refusal(const ClientState& client, Args args,
                                          const Command* command) const {
  if (command == nullptr) [[unlikely]]
    return UnknownCommand(registry_, args);
  if (!ArityFits(command->spec->arity, args.size())) [[unlikely]]
    return Error{Code::kInvalid,
                 fmt::format("wrong number of arguments for '{}' command", command->full_name)};
  if (!misroute_.empty()) [[unlikely]]
    return Error{Code::kVerbatim, misroute_};
  const uint64_t flags = command->spec->flags;
  if (!client.auth.logged_in && (flags & kNoAuthNeeded) == 0 && server_.users.PasswordRequired())
      [[unlikely]]
    return Error{Code::kNoAuth, ""};
  if (client.multi.is_open && (flags & kNoMulti) != 0) [[unlikely]]
    return Error{Code::kInvalid, "Command not allowed inside a transaction"};
  // ScriptRunner checks the permissions for a script's commands. A command with an effect may have
  // changed the caller's own account, as a restore does.
  if (client.auth.rights != nullptr && !client.multi.in_exec && !client.wait.has_effect())
      [[unlikely]]
    if (auto refusal = server_.users.RightsRefusal(client, *command, args, CheckedAt::kArrival))
      return refusal;
  if (RefusesData(client, args, *command)) [[unlikely]]
    return Error{Code::kVerbatim, data_refusal_};
  if (shard_.durability().Refuses() && NeedsAdmission(client) &&
      !TakesWrite(client, args, *command)) [[unlikely]]
    return shard_.durability().refusal();
  if (client.subscribed() && client.protocol == 2 && (flags & kForSubscribers) == 0) [[unlikely]]
    return Error{Code::kInvalid,
                 fmt::format("Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                             "QUIT / RESET are allowed in this context",
                             command->full_name)};
  if (shard_.loading() && (flags & kLoading) == 0 && !client.route.queues_for_primary) [[unlikely]]
    return Error{Code::kLoading, ""};
  if (HasRestoreMark(shard_.keys()) && !client.route.queues_for_primary &&
      AnyOf(client, args, *command, WaitsForRestore)) [[unlikely]]
    return Error{Code::kLoading, "A backup is being restored"};
  if (guarded() && !client.route.queues_for_primary) [[unlikely]]
    return RoleRefusal(client, args, *command);
  return std::nullopt;
}

std::optional<Error> CommandGate::RoleRefusal(const ClientState& client, Args args,
                                              const Command& command) const {
  if (client.origin.cluster_aware && shard_.following())
    if (std::optional<Error> moved =
            Redirection(client, args, *command.spec, registry_, *server_.cluster))
      return moved;
  if (AnyOf(client, args, command, Writes)) {
    if (shard_.following() && client.wait.pop_stage() == Wait::Pop::kOnKeys)
      return Error{Code::kVerbatim,
                   "UNBLOCKED force unblock from blocking operation, instance state changed "
                   "(master -> replica?)"};
    if (shard_.following())
      return Error{Code::kVerbatim, "READONLY You can't write against a read only replica."};
    if (role_limits_.lacks_replicas && client.wait.is_new())
      return Error{Code::kVerbatim, "NOREPLICAS Not enough good replicas to write."};
  }
  if (!shard_.following()) return std::nullopt;
  const RoleLimits::Lag& lag = role_limits_.lag;
  if (lag.cut_off && (command.spec->flags & (kStale | kAllowBusy)) == 0)
    return Error{Code::kPrimaryLost, ""};
  const bool is_own = client.options.lag_max_ms != ClientState::Options::kServerLag;
  const TimeMs lag_max_ms = is_own ? client.options.lag_max_ms : lag.max_ms;
  if (lag_max_ms > 0 && lag.behind_ms > lag_max_ms &&
      (command.spec->flags & (kReadonly | kRunsQueue)) != 0)
    return Error{Code::kVerbatim,
                 fmt::format("STALE This replica is further behind its primary than {} allows.",
                             is_own ? "CLIENT MAX-LAG" : "replica-max-lag")};
  if (role_limits_.refuses_sessions && AnyOf(client, args, command, ReadsSessions))
    return Error{Code::kPrimaryLost,
                 fmt::format("This replica has not been in sync with its primary in the last {} "
                             "seconds, so it may lack logouts. Read sessions on the primary.",
                             RoleLimits::kLostMaxMs / 1000)};
  return std::nullopt;
}

LogUse LogUseOf(const ClientState& client, const CommandSpec& spec, Args args) {
  const auto logs_out = [](const CommandSpec& each, Args its_args) {
    return each.logs_out != nullptr && each.logs_out(its_args);
  };
  if ((spec.flags & kRunsQueue) == 0)
    return logs_out(spec, args) ? LogUse::kLogout : LogUse::kOrdinary;
  LogUse use = LogUse::kLogout;
  client.multi.queue.ForEach([&](const Command& each, Args its_args) {
    if (Writes(*each.spec, its_args.size()) && !logs_out(*each.spec, its_args))
      use = LogUse::kOrdinary;
  });
  return use;
}

bool CommandGate::TakesWrite(const ClientState& client, Args args, const Command& command) const {
  if (!AnyOf(client, args, command, Writes)) return true;
  uint64_t bytes = client.multi.queue.log_bytes();
  for (const std::string_view arg : args.all()) bytes += arg.size() + kLoggedBesidesArg;
  return shard_.durability().CanAccept(bytes, LogUseOf(client, *command.spec, args));
}

bool CommandGate::MayWrite(LogUse use) const {
  return server_.clients.paused() == PauseMode::kOff && shard_.durability().CanAccept(0, use) &&
         !guarded();
}

bool CommandGate::AnyQueued(const ClientState& client, Predicate predicate) {
  return std::ranges::any_of(client.multi.queue.commands(),
                             [predicate](const MultiQueue::Queued& queued) {
                               return predicate(*queued.command->spec, queued.args.size());
                             });
}

}  // namespace cloakroom
