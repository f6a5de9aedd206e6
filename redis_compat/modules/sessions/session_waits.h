#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/op/session_op.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

// Waits that keep a command from missing sessions in other shards. Each Await... function may
// suspend the command, which TRY propagates. A transaction or script cannot be suspended: it gets
// an error, usually TRYAGAIN, or skips an optional wait.

/// Suspends until another shard answers. Succeeds once the total wait reaches `limit_ms`.
[[nodiscard]] Result<void> AwaitOtherShard(CommandContext& ctx, TimeMs limit_ms);

/// Waits until this primary's topology is recent enough to show whether `ns` is scattered.
[[nodiscard]] Result<void> AwaitCurrentTopology(CommandContext& ctx, std::string_view ns);

/// Waits until no session of `user` is moving out of this shard. An empty name matches all. If
/// `user` is given, it also calls AwaitCurrentTopology.
///   returns  false after a timeout, or at once if a move has already timed out towards a dead
///            shard. Another shard may then have a copy
[[nodiscard]] Result<bool> AwaitDepartures(CommandContext& ctx, std::string_view ns,
                                           std::string_view user);
/// Waits until no session of `tokens` is moving out of this shard. Returns false after a timeout.
[[nodiscard]] Result<bool> AwaitDepartures(CommandContext& ctx, StringSpan tokens);

/// See dispatch/sessions/late_revocation.h. Returns true if it has replied and marked the client to
/// close.
[[nodiscard]] bool AsksToConfirm(CommandContext& ctx, std::string_view ns, std::string_view user,
                                 Reply& reply);

/// Waits until other shards have completed the evictions for this shard's logins of `user`, so
/// that a listing never exceeds the session limit.
[[nodiscard]] Result<void> AwaitEvictions(CommandContext& ctx, std::string_view ns,
                                          std::string_view user);

/// Waits until all primaries know that `ns` has blocks, and so check their logins against them.
[[nodiscard]] Result<void> AwaitBlocksAnnounced(CommandContext& ctx, std::string_view ns);
/// Keeps this shard's logins of `user` from relying on a check that is older than a block: running
/// checks start over, and the command waits for the logins that have passed theirs.
[[nodiscard]] Result<void> AwaitCheckedLogins(CommandContext& ctx, std::string_view ns,
                                              std::string_view user);

/// Waits until as many replicas are connected as `ack` requires. Call this before a login that
/// evicts a session, so that the eviction is not wasted on a login that fails with NOREPLICAS.
///   errors  kVerbatim  NOREPLICAS
[[nodiscard]] Result<void> AwaitReplicasToEvict(CommandContext& ctx, std::string_view ns);

[[nodiscard]] inline tl::unexpected<Error> SessionIsMigrating() {
  return Fail(Code::kVerbatim, "TRYAGAIN A session is migrating to another shard");
}
/// Waits while the slot of a session is being handed over, because a change would not reach its
/// next owner. Routing does this only for the slot of the command's key.
[[nodiscard]] Result<void> AwaitOpenSlot(CommandContext& ctx, const SessionKey& key);
/// Waits briefly for the outgoing session at `key`, and then fails with TRYAGAIN.
[[nodiscard]] Result<void> AwaitDeparture(CommandContext& ctx, const SessionKey& key);

/// Delays the command once if the session's password was checked in this millisecond, because a
/// further check within it would not change the AuthMark.
[[nodiscard]] Result<void> AwaitDistinctMark(CommandContext& ctx, const SessionView& session);

/// Waits until the sessions that ended a while ago are freed, and so have their history records.
/// A transaction, a script and a replica do not wait.
///   errors  kVerbatim  TRYAGAIN
[[nodiscard]] Result<void> AwaitHistoryRecords(CommandContext& ctx);

/// Waits until a read may write, which it must for a token's first use. Only a pause is awaited.
///   errors  kVerbatim  READONLY, TRYAGAIN
[[nodiscard]] Result<void> AwaitRecordingUse(CommandContext& ctx);

/// Whether the session at `key` is outgoing and its destination already has it. No value means
/// that the destination has not answered yet. The caller must then suspend the command itself.
///   asks  whether to query the destination: true in the command's first run
[[nodiscard]] std::optional<bool> HasArrivedElsewhere(CommandContext& ctx, const SessionKey& key,
                                                      bool asks);

/// Replies with the number of ended sessions, or with PARTIAL if AwaitDepartures timed out. The
/// batch is committed in both cases.
Result<void> ReplyEnded(size_t count, bool is_complete, Reply& reply);

/// Refuses a command if the shard of `slot` has been unreachable for a whole wait, or if another
/// command has waited for it in vain while this one was queued. So a pipeline waits only once, even
/// if it was queued at another node. Without a slot, the command needs all shards.
[[nodiscard]] Result<void> CheckNotOverdue(const CommandContext& ctx, std::optional<uint32_t> slot);

}  // namespace cloakroom
