#include "redis_compat/dispatch/capacity.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/key_limit.h"
#include "redis_compat/dispatch/queue_probe.h"
#include "redis_compat/dispatch/services.h"
#include "store/op/log_space.h"

namespace cloakroom {
namespace {

constexpr int kRunsMax = 3;  // maximum reruns of a handler while memory is short
// While memory is full, MULTI queues only this much, and only commands that store no new data.
constexpr size_t kQueuedWhileFullBytesMax = size_t{4} << 20;

Result<void> ReserveLog(Shard& shard, ClientState& client, uint64_t bytes) {
  const LogSpace log_space = shard.durability().ReserveLogSpace(bytes);
  if (log_space == LogSpace::kYes) return {};
  if (log_space == LogSpace::kLater || client.wait.has_effect())
    return client.wait.Suspend(await::Capacity{.log_bytes = bytes});
  return Fail(Code::kRefused, "{}", shard.durability().log_denial());
}

Result<void> FitQueueInLog(const CommandContext& ctx, Shard& shard) {
  if (!shard.durability().has_journal()) return {};
  uint64_t bytes = ctx.client.multi.queue.log_bytes();
  if (ctx.client.multi.queue.AnyHas(kCopiesValues)) {
    MemoryPlan plan(shard.keys());
    bytes = std::max(bytes, ProbeQueue(ctx, &plan).log_bytes);
  }
  if (shard.HasLogSpace(bytes) || !CommandGate::AnyQueued(ctx.client, Writes)) return {};
  if (shard.HasLogSpace(bytes, LogUseOf(ctx.client, *ctx.command.spec, {}))) return {};
  return ReserveLog(shard, ctx.client, bytes);
}

/// The memory that a batch or a transaction needs.
struct Need {
  size_t bytes = 0;
  std::span<const Position> positions;  // of its keys, which must not be evicted
  size_t credit = 0;                    // see Shard::Reserve
};

/// Refines `limit` for a write that may be a session's.
MemoryLimit LimitFor(MemoryLimit limit, bool grows_sessions) {
  return limit == MemoryLimit::kAll && grows_sessions ? MemoryLimit::kAllForSession : limit;
}

/// Frees memory within `limit`.
///   measure  returns the Need. After an eviction it is called again, with `true`
Result<void> Reserve(Shard& shard, const CommandContext& ctx, MemoryLimit limit,
                     FunctionRef<Result<Need>(bool has_evicted)> measure) {
  size_t reserved = 0;
  Need need;
  const auto may_exceed = [&] {
    return ctx.client.wait.has_effect() ||
           (limit == MemoryLimit::kKeys &&
            FitsWorkerMargin(ctx.server, ctx.client, shard.budgets(), need.bytes));
  };
  for (int runs = 0; runs <= kRunsMax; ++runs) {
    TRY(need, measure(runs > 0));
    // MemoryRefusal admits a session's write above the limit, which must not use credit to stay
    // there.
    const bool has_credit = limit == MemoryLimit::kAll ||
                            (limit == MemoryLimit::kAllForSession && !shard.budget().IsOver());
    const Shard::Reservation outcome =
        shard.Reserve(limit, need.bytes, need.positions, has_credit ? need.credit : 0, reserved);
    if (outcome == Shard::Reservation::kYes) return {};
    if (outcome == Shard::Reservation::kLater)
      return ctx.Suspend(await::Capacity{.memory_bytes = reserved, .limit = limit});
    if (outcome == Shard::Reservation::kNo) break;
    // A batch that is committed anyway must not be older than the last eviction.
    if (runs == kRunsMax && may_exceed()) TRY_VOID(measure(true));
  }
  if (may_exceed()) return {};
  return tl::unexpected(limit == MemoryLimit::kKeys ? KeysAreFull() : Error{Code::kNoMemory, ""});
}

Result<void> FitQueueInMemory(const CommandContext& ctx, Shard& shard, MemoryLimit limit) {
  const ClientState& client = ctx.client;
  const MultiQueue& queue = client.multi.queue;
  MemoryBudget& budget = shard.budgets().Of(limit);
  const bool is_for_all = limit == MemoryLimit::kAll;
  if (!budget.limited() || !(is_for_all ? queue.AnyHas(kDenyOom | kMayGrow) : GrowsKeys(queue)))
    return {};
  // Far below the memory limit, a rough upper bound on the transaction's memory is good enough.
  if (!queue.AnyHas(kCopiesValues) && budget.Fits(ProbeQueue(ctx, nullptr).reach)) return {};
  QueueProbe probe;
  limit = LimitFor(limit, GrowsSessions(queue));
  return Reserve(shard, ctx, limit, [&](bool /*has_evicted*/) -> Result<Need> {
    MemoryPlan plan(shard.keys());
    probe = ProbeQueue(ctx, &plan);
    if (!is_for_all) return Need{plan.KeyBytes(), probe.positions};
    // The buffer of the transaction's log record doubles as it grows.
    TRY_VOID(
        ctx.executor.buffers().TakeScratch(plan.bytes() + (kBatchCopies + 2) * probe.log_bytes));
    return Need{plan.bytes(), probe.positions,
                std::min(queue.memory_bytes(), client.usage.queue_counted_bytes)};
  });
}

}  // namespace

std::optional<Error> MemoryRefusal(Shard& shard, const ServerControl& server,
                                   const ClientState& client, const CommandSpec& spec, Args args) {
  if (!NeedsAdmission(client) || server.clients.paused() != PauseMode::kOff) return std::nullopt;
  if ((spec.flags & kRepeatedAtStart) != 0 && !client.multi.is_open) return std::nullopt;
  const MultiQueue& queue = client.multi.queue;
  const bool runs_queue = (spec.flags & kRunsQueue) != 0;
  if (shard.budgets().keys.IsOver() && (runs_queue ? GrowsKeys(queue) : GrowsKeys(spec, args)) &&
      !shard.FreeMemory(MemoryLimit::kKeys) && !FitsWorkerMargin(server, client, shard.budgets()))
    return KeysAreFull();
  const bool grows = (spec.flags & kDenyOom) != 0 || (runs_queue && queue.AnyHas(kDenyOom)) ||
                     (client.multi.is_open && (spec.flags & kEndsQueue) == 0 &&
                      queue.memory_bytes() >= kQueuedWhileFullBytesMax);
  if (!grows || !shard.budget().IsOver() || shard.FreeMemory()) return std::nullopt;
  // Unused sessions are evicted only once the write is known to need memory, and which it changes.
  if (shard.evictor().MayEvictUnused() &&
      (runs_queue ? GrowsSessions(queue) : GrowsSessions(spec, args)))
    return std::nullopt;
  return Error{Code::kNoMemory, ""};
}

bool MustKeepWaiting(Shard& shard, const ServerControl& server, const await::Capacity& awaited) {
  if (server.clients.paused() != PauseMode::kOff) return false;
  if (awaited.log_bytes != 0)
    return shard.durability().ReserveLogSpace(awaited.log_bytes) == LogSpace::kLater;
  return shard.ContinueEvictingFor(awaited.limit, awaited.memory_bytes);
}

Result<void> RunHandlerAgain(CommandContext& ctx, Args args, Reply& reply, size_t start) {
  const LookupCounters counted = ctx.lookups;
  ctx.batch.Clear();
  ctx.extension = {};
  if (ctx.events != nullptr) ctx.events->Clear();
  reply.out().resize(start);
  TRY_VOID(ctx.command.spec->handler(ctx, args, reply));
  ctx.lookups = counted;
  return {};
}

namespace {

/// has_evicted  the command has freed as much memory as it adds
Result<void> TakeHardCapacity(const CommandContext& ctx, Args args, bool has_evicted = false) {
  const CommandSpec& spec = *ctx.command.spec;
  if (!MayGrow(spec) || (ctx.client.multi.in_exec && !ctx.client.origin.is_script)) return {};
  BufferBudget& budget = ctx.executor.buffers();
  // With an explicit maxmemory, small writes are left to that limit, because eviction may make
  // room.
  const bool is_bounded =
      has_evicted || (ctx.shard.evictor().options().enabled && !ctx.client.origin.is_script);
  if (!is_bounded && (spec.flags & kDenyOom) != 0 && budget.HardCapacity() == 0)
    return Fail(Code::kNoMemory, "");
  if (ctx.batch.reach() <= BufferBudget::kSmallBytes) return {};
  size_t bytes = MemoryFor(ctx.keys, ctx.batch);
  // Growing a string may copy its whole value.
  if (bytes > 0 && ctx.batch.reach() > ctx.batch.bytes().size() && spec.keys.first == 1)
    if (const Entry* const entry = ctx.FindNoEffects(ctx.Ref(args[1])))
      bytes += entry->stored().size();
  const size_t logged = ctx.batch.bytes().size();
  budget.Debit(ctx.batch.bytes().capacity());
  bytes = std::max(bytes, logged) + (kBatchCopies - 1) * logged;
  return budget.TakeScratch(bytes + bytes / 4);  // add a quarter for the allocator's rounding
}

/// Fragmentation can exhaust a small process limit before the data reaches its own. A session's
/// write then evicts twice what it adds. Returns whether it has.
bool EvictForHardLimit(Shard& shard, const CommandContext& ctx, Args args) {
  if (ctx.client.multi.in_exec || ctx.client.origin.is_script ||
      ctx.batch.reach() > BufferBudget::kSmallBytes || !shard.evictor().MayEvictUnused() ||
      !GrowsSessions(*ctx.command.spec, args))
    return false;
  return shard.Displace(2 * MemoryFor(ctx.keys, ctx.batch), ctx.batch.positions());
}

}  // namespace

// Flushed data is freed in the background, after any snapshot that still reads it.
Result<void> CheckHardLimit(Shard& shard, CommandContext& ctx, Args args, Reply& reply,
                            size_t start) {
  constexpr TimeMs kPollMs = 10;
  constexpr TimeMs kWaitMaxMs = 4000;
  if (TakeHardCapacity(ctx, args) || ctx.client.wait.has_effect()) return {};
  ctx.executor.buffers().Measure();
  Result<void> fits = TakeHardCapacity(ctx, args);
  if (!fits && ctx.keys.Detached() == 0 && EvictForHardLimit(shard, ctx, args)) {
    TRY_VOID(RunHandlerAgain(ctx, args, reply, start));
    reply.Flush();
    return TakeHardCapacity(ctx, args, /*has_evicted=*/true);
  }
  if (fits || ctx.client.multi.in_exec || ctx.keys.Detached() == 0) return fits;
  auto& progress = ctx.client.wait.progress;
  if (std::holds_alternative<std::monostate>(progress))
    progress = Wait::Freeing{ctx.shard.steady() + kWaitMaxMs};
  const auto* const freeing = std::get_if<Wait::Freeing>(&progress);
  if (freeing != nullptr && ctx.shard.steady() < freeing->gives_up_ms)
    return ctx.RetryAfter(kPollMs);
  return fits;
}

Result<void> EnsureMemory(Shard& shard, CommandContext& ctx, Args args, Reply& reply,
                          size_t start) {
  // Keys come first, so that no session is evicted for a write that their limit refuses.
  for (const MemoryLimit limit : {MemoryLimit::kKeys, MemoryLimit::kAll}) {
    const auto measure = [&](bool has_evicted) -> Result<Need> {
      if (has_evicted) TRY_VOID(RunHandlerAgain(ctx, args, reply, start));
      MemoryPlan plan(ctx.keys);
      plan.Add(ctx.batch.bytes(), ctx.batch.positions());
      const size_t bytes = limit == MemoryLimit::kKeys ? plan.KeyBytes() : plan.bytes();
      return Need{bytes * ctx.batches, ctx.batch.positions(), ctx.client.usage.input_memory_bytes};
    };
    MemoryBudget& budget = shard.budgets().Of(limit);
    const auto fits = [&] { return budget.Fits(ctx.batch.reach() * ctx.batches); };
    if (!budget.limited() || ctx.batch.empty() || fits()) continue;
    if (limit == MemoryLimit::kKeys && !GrowsKeys(*ctx.command.spec, args)) continue;
    shard.Measure();  // Fits deducts generous estimates
    if (fits()) continue;
    TRY_VOID(Reserve(shard, ctx, LimitFor(limit, GrowsSessions(*ctx.command.spec, args)), measure));
  }
  return {};
}

Result<void> EnsureLogSpace(Shard& shard, const CommandContext& ctx, Args args) {
  if ((ctx.command.spec->flags & kWrite) == 0) return {};
  const uint64_t bytes = ctx.batch.bytes().size() * ctx.batches;
  // The arguments alone do not tell: stores also save new anonymous sessions with LOGOUT.
  if (ctx.ends_login && shard.HasLogSpace(bytes, LogUseOf(ctx.client, *ctx.command.spec, args)))
    return {};
  if (ctx.client.multi.in_exec) return shard.ClaimLogSpaceNow(bytes);
  return ReserveLog(shard, ctx.client, bytes);
}

Result<void> EnsureQueueFits(Shard& shard, const CommandContext& ctx) {
  // Reserve log space first, so that nothing is evicted for a write that a full log would reject.
  Result<void> fits = FitQueueInLog(ctx, shard);
  if (fits) fits = FitQueueInMemory(ctx, shard, MemoryLimit::kKeys);
  if (fits) fits = FitQueueInMemory(ctx, shard, MemoryLimit::kAll);
  if (fits || IsSuspended(fits)) return fits;
  if (fits.error().code == Code::kNoMemory)
    ctx.services.audit().RecordNoMemory(ctx.client, *ctx.command.spec, {});
  ctx.executor.Forget(ctx.client);
  return Fail(Code::kExecAbort, "Transaction discarded because of: {}", ErrorLine(fits.error()));
}

}  // namespace cloakroom
