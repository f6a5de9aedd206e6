// Whether memory and the log on disk have room for a command. If not, it waits or is refused.

#include <algorithm>
#include <vector>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/dispatch/dispatcher_impl.h"
#include "redis_compat/dispatch/queue_probe.h"
#include "redis_compat/dispatch/script_runner.h"
#include "store/base/check.h"
#include "store/op/log_room.h"

namespace cloakroom {
namespace {

constexpr int kRunsMax = 3;  // how often a handler runs again while memory is short

}  // namespace

/// Whether the log accepts what the command may write.
bool Dispatcher::Impl::TakesWrite(const ClientState& client, Args args,
                                  const Command& command) const {
  if (!AnyOf(client, args, command, Writes)) return true;
  uint64_t bytes = client.queued_log_bytes;
  for (const std::string_view word : args.words()) bytes += word.size() + kLoggedBesidesWord;
  return shard.CanAccept(bytes);
}

bool Dispatcher::Impl::AnyQueued(const ClientState& client, IsSo is) const {
  return std::any_of(client.queued.begin(), client.queued.end(), [&](const auto& queued) {
    const std::vector<std::string_view> words(queued.begin(), queued.end());
    const Command* const command = registry.Resolve(Args(words));
    return command != nullptr && is(*command->spec, words.size());
  });
}

/// Whether the command is refused because memory is over its limit and nothing can be evicted. That
/// concerns commands that may grow. Inside MULTI it concerns all that would be queued, because a
/// queue takes memory, too.
bool Dispatcher::Impl::RefusesMemory(const ClientState& client, const Command& command) {
  if (!budget.IsOver()) [[likely]]
    return false;
  if (client.queues_for_primary) return false;
  const uint64_t flags = command.spec->flags;
  const bool grows = (flags & kDenyOom) != 0 ||
                     ((flags & kRunsQueue) != 0 && client.queue_denies_oom) ||
                     (client.in_multi && (flags & kEndsQueue) == 0);
  if (!grows || server.paused() != PauseMode::kOff) return false;
  (void)Begin();  // the time for evicting counts as the command's
  return !shard.MakeRoom();
}

/// Whether a large command that has waited for memory must wait for another turn.
bool Dispatcher::Impl::MustWaitLongerForMemory(ClientState& client) {
  const size_t bytes = std::exchange(client.awaited_memory_bytes, 0);
  if (!budget.limited() || server.paused() != PauseMode::kOff) return false;
  (void)Begin();
  if (!shard.ContinueEvictingFor(bytes)) return false;
  client.awaited_memory_bytes = bytes;
  last_reading_us = clock.MonotonicUs();
  return true;
}

/// Makes room for the batch, by evicting if needed. If that has evicted an entry which the handler
/// may have read, the handler runs again. Not for commands inside EXEC: their room was made before
/// EXEC began, and none of them is refused for memory.
Result<void> Dispatcher::Impl::Fit(CommandContext& ctx, Args args, Reply& reply, size_t start) {
  size_t reserved = 0;
  for (int runs = 0; !batch.empty() && !budget.Fits(batch.reach()); ++runs) {
    const Shard::Room room = shard.Reserve(batch, ctx.client.input_memory_bytes, reserved);
    if (room == Shard::Room::kYes) return {};
    if (room == Shard::Room::kLater) ctx.client.awaited_memory_bytes = reserved;
    if (room != Shard::Room::kAgain || runs == kRunsMax) return Fail(Code::kNoMemory, "");
    const LookupCounters counted = lookups;
    batch.Clear();
    key_events.pending().Clear();
    reply.out().resize(start);
    TRY_VOID(ctx.command.spec->handler(ctx, args, reply));
    lookups = counted;
  }
  return {};
}

/// Makes room in the log for the batch. While the log reserves more space, the client waits: a
/// record without space would hold up the replies after it. Inside EXEC the space was reserved
/// before, and a command that needs more is refused. A read records little, and nothing while
/// writes are refused.
Result<void> Dispatcher::Impl::FitLog(const CommandContext& ctx) {
  if ((ctx.command.spec->flags & kWrite) == 0) return {};
  const uint64_t bytes = batch.bytes().size();
  const bool by_script = scripts != nullptr && scripts->Is(ctx.client);
  const LogRoom room = ctx.client.in_exec && !by_script ? LogRoom::kNo : shard.MakeLogRoom(bytes);
  if (room == LogRoom::kYes || (room == LogRoom::kLater && by_script)) return {};
  if (room == LogRoom::kLater) ctx.client.awaited_log_bytes = bytes;
  return Fail(Code::kRefused, "{}", shard.log_denial());
}

/// Whether a command that has waited for space in the log must wait longer.
bool Dispatcher::Impl::MustWaitLongerForLog(ClientState& client) {
  const uint64_t bytes = std::exchange(client.awaited_log_bytes, 0);
  if (server.paused() != PauseMode::kOff) return false;
  if (shard.MakeLogRoom(bytes) != LogRoom::kLater) return false;
  client.awaited_log_bytes = bytes;
  return true;
}

Result<void> Dispatcher::MakeRoomForQueue(ClientState& client) {
  // The log comes first, because evicted entries are lost even if the log has no room.
  TRY_VOID(impl_->FitQueueInLog(client));
  return impl_->FitQueueInMemory(client);
}

Result<void> Dispatcher::Impl::FitQueueInLog(ClientState& client) {
  if (!shard.has_journal()) return {};
  uint64_t bytes = client.queued_log_bytes;
  if (client.queue_copies) {
    RoomPlan plan(shard.keys());
    bytes = std::max(bytes, ProbeQueue(self, server, random, client, &plan).log_bytes);
  }
  if (shard.HasLogRoom(bytes) || !AnyQueued(client, Writes)) return {};
  switch (shard.MakeLogRoom(bytes)) {
    case LogRoom::kYes:
      return {};
    case LogRoom::kLater:
      client.awaited_log_bytes = bytes;
      return Fail(Code::kRefused, "");
    case LogRoom::kNo:
      break;
  }
  self.Forget(client);
  return Fail(Code::kExecAbort, "Transaction discarded because of: {}",
              ErrorLine(Error{Code::kRefused, shard.log_denial()}));
}

Result<void> Dispatcher::Impl::FitQueueInMemory(ClientState& client) {
  if (!budget.limited() || !client.queue_grows) return {};
  // Far from the limit, a rough bound is enough.
  if (!client.queue_copies && budget.Fits(ProbeQueue(self, server, random, client, nullptr).reach))
    return {};
  const size_t credit = std::min(client.queued_memory_bytes, client.queued_counted_bytes);
  size_t reserved = 0;
  for (int runs = 0;; ++runs) {
    RoomPlan plan(shard.keys());
    const QueueProbe probe = ProbeQueue(self, server, random, client, &plan);
    const Shard::Room room = shard.Reserve(plan.bytes(), probe.positions, credit, reserved);
    if (room == Shard::Room::kYes) break;
    if (room == Shard::Room::kLater) {
      client.awaited_memory_bytes = reserved;
      return Fail(Code::kNoMemory, "");
    }
    if (room == Shard::Room::kAgain && runs < kRunsMax) continue;
    self.Forget(client);
    return Fail(Code::kExecAbort, "Transaction discarded because of: {}",
                ErrorLine(Error{Code::kNoMemory, ""}));
  }
  return {};
}

}  // namespace cloakroom
