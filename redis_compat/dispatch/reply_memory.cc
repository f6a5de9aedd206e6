#include "redis_compat/dispatch/reply_memory.h"

#include <algorithm>

#include "redis_compat/command/blocking.h"
#include "redis_compat/dispatch/capacity.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/script_runner.h"

namespace cloakroom {
namespace {

constexpr TimeMs kReplyMemoryPollMs = 10;

/// Whether the handler may have had an effect in another shard. Such commands have short replies.
bool WritesSessionsOrRows(const CommandSpec& spec) {
  return (spec.flags & kWrite) != 0 &&
         (spec.flags & (kSessionKeys | kTableCommand | kEndsSessions)) != 0;
}

/// Returns the memory available for a reply of `bytes`. Delaying a reply of moderate size would
/// save no memory, because the forwarding node buffers other shards' replies until it arrives.
size_t ReplyCapacity(BufferBudget& budget, const ClientState& client, size_t bytes,
                     size_t value_bytes) {
  const bool is_moderate = client.usage.buffer_bytes + bytes <= 6 * BufferBudget::kSmallBytes;
  return client.origin.is_forwarded && is_moderate ? budget.HardCapacity() / 2
                                                   : budget.CapacityFor(client, value_bytes);
}

}  // namespace

Error ReplyTooLarge() { return {Code::kNoMemory, "reply is larger than the available memory"}; }

Error ReplyCrowdedOut() {
  return {Code::kNoMemory, "other clients hold the memory for this reply, try again later"};
}

size_t ReplyLimit(const ClientState& client, const CommandSpec& spec, size_t start) {
  // A short reply is allowed even if EXEC has used up the budget.
  constexpr size_t kShortReplyBytes = 512;
  if ((spec.flags & kRunsQueue) != 0 || (!client.multi.in_exec && WritesSessionsOrRows(spec)))
    return client.reply.bytes_max;
  return std::min(client.reply.bytes_max, std::max(client.reply.budget, start + kShortReplyBytes));
}

Result<void> EnsureReplyFits(CommandContext& ctx, Args args, Reply& reply, size_t start) {
  ClientState& client = ctx.client;
  const uint64_t flags = ctx.command.spec->flags;
  BufferBudget& budget = ctx.executor.buffers();
  if ((flags & kRunsScripts) != 0) {
    if (ctx.executor.started_scripts()->has_written() || ctx.executor.acks().asks()) return {};
    return tl::unexpected(ReplyTooLarge());
  }
  if (client.multi.in_exec && (client.reply.is_cut || WritesSessionsOrRows(*ctx.command.spec)))
    return {};

  constexpr size_t kSpareBytes = 8192;  // a randomized reply may be larger when the handler reruns
  const size_t bytes = reply.uncut_size() + reply.uncut_size() / 64 + kSpareBytes;
  const size_t allocated = bytes + bytes / 4;  // add a quarter for the allocator's rounding
  const size_t value_bytes = reply.longest_cut_value();
  const bool can_wait = !client.multi.in_exec && !MayBlock(*ctx.command.spec, args);
  // In a transaction, the next command's reply may double the size of the output buffer.
  if (client.multi.in_exec && (bytes < 2 * start || 3 * allocated > budget.HardCapacity() ||
                               allocated > budget.BurstCapacityFor(client, value_bytes))) {
    // Refusing a write would break the transaction's atomicity.
    if ((flags & kReadonly) == 0) return {};
    return tl::unexpected(ReplyTooLarge());
  }
  budget.Debit(2 * reply.out().capacity());
  reply.out().resize(start);
  if (!client.multi.in_exec) reply.out().shrink_to_fit();
  if (client.multi.in_exec ||
      allocated <= (can_wait ? ReplyCapacity(budget, client, allocated, value_bytes)
                             : budget.BurstCapacityFor(client, value_bytes))) {
    client.reply.budget = bytes;
    reply.Reserve(std::min(bytes, client.reply.bytes_max));
    TRY_VOID(RunHandlerAgain(ctx, args, reply, start));
    if (reply.out().size() <= bytes || client.multi.in_exec) return {};
  } else if (allocated <= budget.Capacity(value_bytes)) {
    budget.RecordShortage();
    if (!can_wait) return tl::unexpected(ReplyCrowdedOut());
    client.wait.until_ms = ctx.shard.steady() + kReplyMemoryPollMs;
    return ctx.Suspend(
        await::ReplyMemory{allocated, value_bytes, ctx.shard.steady() + kReplyMemoryWaitMs});
  }
  return tl::unexpected(ReplyTooLarge());
}

Result<bool> AwaitReplyMemory(BufferBudget& budget, ClientState& client, TimeMs now) {
  const auto& awaited = std::get<await::ReplyMemory>(client.wait.reason);
  const bool fits =
      awaited.bytes <= ReplyCapacity(budget, client, awaited.bytes, awaited.value_bytes);
  if (!fits && now < awaited.gives_up_ms) {
    budget.RecordShortage();
    client.wait.until_ms = now + kReplyMemoryPollMs;
    return true;
  }
  client.wait.until_ms = kNoDeadline;
  if (!fits) return tl::unexpected(ReplyCrowdedOut());
  return false;
}

}  // namespace cloakroom
