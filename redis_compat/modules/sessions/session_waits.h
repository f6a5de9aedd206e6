#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/op/session_op.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

// What a command waits for so that it misses no session of another shard. Each function Await...
// may suspend the command. A transaction or script cannot be suspended, and gets TRYAGAIN instead.

/// Waits for another shard's answer. Succeeds when the command has waited for `limit_ms` in all.
[[nodiscard]] Result<void> AwaitOtherShard(CommandContext& ctx, TimeMs limit_ms);

/// Waits until this primary can rely on its topology to tell whether `ns` is scattered.
[[nodiscard]] Result<void> AwaitCurrentTopology(CommandContext& ctx, std::string_view ns);

/// Waits until no session of `user` is leaving this shard. Empty names match all. For a user, it
/// includes AwaitCurrentTopology.
///   returns  false if the wait has timed out, so that another shard may have a copy
[[nodiscard]] Result<bool> AwaitDepartures(CommandContext& ctx, std::string_view ns,
                                           std::string_view user);
/// Waits until no session of `tokens` is leaving this shard. Returns false after a timeout.
[[nodiscard]] Result<bool> AwaitDepartures(CommandContext& ctx, WordSpan tokens);

/// As in dispatch/late_revocation.h. If it returns true, it has replied and closed the client.
[[nodiscard]] bool AsksToConfirm(CommandContext& ctx, std::string_view ns, std::string_view user,
                                 Reply& reply);

/// Waits until the logins of `user` in this shard have made their evictions in other shards, so
/// that no list shows more sessions than the limit.
[[nodiscard]] Result<void> AwaitEvictions(CommandContext& ctx, std::string_view ns,
                                          std::string_view user);

/// For a login that would evict a session, and that NOREPLICAS would undo: waits until as many
/// replicas are connected as `ack` asks for.
///   errors  kVerbatim  NOREPLICAS
[[nodiscard]] Result<void> AwaitReplicasToEvict(CommandContext& ctx, std::string_view ns);

/// Waits briefly for the session at `key`, which is leaving this shard, and then fails with
/// TRYAGAIN.
[[nodiscard]] Result<void> AwaitDeparture(CommandContext& ctx, const SessionKey& key);

/// Delays the command once if the session's password was checked in this millisecond, because a
/// further check within it would not change the AuthMark.
[[nodiscard]] Result<void> AwaitDistinctMark(CommandContext& ctx, const SessionView& session);

/// Whether the session at `key` is leaving this shard, and its destination already has it. No
/// value: the destination has not answered yet.
///   asks  whether this is the first run of the command
[[nodiscard]] std::optional<bool> HasArrivedElsewhere(CommandContext& ctx, const SessionKey& key,
                                                      bool asks);

/// Replies with the count of a command that has ended sessions, or with PARTIAL if AwaitDepartures
/// has timed out. The batch is committed in both cases.
Result<void> ReplyEnded(size_t count, bool is_complete, Reply& reply);

}  // namespace cloakroom
