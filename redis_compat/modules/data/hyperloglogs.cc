// The commands that treat a string as a HyperLogLog.

#include <cstdlib>
#include <string>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/reply_reader.h"
#include "redis_compat/routing/merge.h"
#include "redis_compat/routing/split.h"
#include "store/base/hash.h"
#include "store/base/number.h"
#include "store/hyperloglog/hyperloglog.h"
#include "store/operations/data/string.h"

namespace cloakroom {
namespace {

/// Parses the HyperLogLog in `entry`. A missing key yields an empty HyperLogLog.
Result<HyperLogLog> ReadHll(const CommandContext& ctx, const Entry* entry) {
  if (entry == nullptr) return HyperLogLog();
  TRY(HyperLogLog hll, HyperLogLog::Parse(entry->value()));
  // Skip validation for commands that come from a Redis: Redis can update a corrupt sparse value,
  // and that must not stop a migration.
  if (!ctx.client.origin.decides_expiry) TRY_VOID(hll.CheckRuns());
  return hll;
}

/// Stores the HyperLogLog. The header is always written to the log, because a Redis that is the
/// target of copy-out may have cached its own count there.
void WriteHll(CommandContext& ctx, const KeyRef& key, const Entry* entry, const HyperLogLog& hll) {
  PatchString({ctx.db(), key, entry}, hll.bytes(), HyperLogLog::kHeaderBytes, ctx.batch);
}

size_t SparseBytesMax(const CommandContext& ctx, const HyperLogLog& hll) {
  int64_t limit = 0;
  if (!hll.is_dense())
    (void)ParseInteger(ctx.server.options.Get("hll-sparse-max-bytes").value_or("3000"), limit);
  return static_cast<size_t>(limit);
}

/// Merges the values of all keys of the command into `registers`. Returns whether any is dense.
Result<bool> UniteHlls(CommandContext& ctx, Args args, HyperLogLog::Registers& registers) {
  bool any_dense = false;
  for (const std::string_view key : args.From(1)) {
    TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(key), ValueType::kString));
    TRY(const HyperLogLog hll, ReadHll(ctx, entry));
    hll.MergeInto(registers);
    any_dense = any_dense || hll.is_dense();
  }
  return any_dense;
}

/// PFADD key [element ...] -> 1 if the key is new or a register has changed, else 0.
Result<void> PfAdd(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  TRY(HyperLogLog hll, ReadHll(ctx, entry));
  const size_t sparse_bytes_max = SparseBytesMax(ctx, hll);
  bool changed = entry == nullptr;
  if (changed) hll.InvalidateCount();
  for (const std::string_view element : args.From(2))
    if (hll.Add(element, sparse_bytes_max)) changed = true;
  if (!changed) return reply.Integer(0);
  WriteHll(ctx, key, entry, hll);
  ctx.NotifyWrite(EventClass::kString, "pfadd", key, entry);
  return reply.Integer(1);
}

/// Whether PFCOUNT may cache its result in the value. It may not in a script, which could be
/// read-only, or over the memory limit, because writing to a compressed value allocates memory.
bool MayCacheCount(const CommandContext& ctx) {
  return ctx.client.origin.decides_expiry ||
         (ctx.executor.gate().MayWrite() && !ctx.client.origin.is_script &&
          !ctx.shard.budget().IsOver());
}

/// PFCOUNT key [key ...] -> the estimated size of the union.
Result<void> PfCount(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 2) {
    HyperLogLog::Registers registers{};
    TRY_VOID(UniteHlls(ctx, args, registers));
    return reply.Integer(HyperLogLog::Estimate(registers));
  }
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kString));
  if (entry == nullptr) return reply.Integer(0);
  // As in Redis, a cached count is returned without reading the registers.
  TRY(HyperLogLog hll, HyperLogLog::Parse(entry->value()));
  if (hll.has_cached_count()) return reply.Integer(hll.Count());
  TRY(hll, ReadHll(ctx, entry));
  const int64_t count = hll.Count();
  if (MayCacheCount(ctx)) WriteHll(ctx, key, entry, hll);
  return reply.Integer(count);
}

/// Splits PFCOUNT into one GET per key, because estimates from different slots cannot be summed.
std::vector<CommandPart> OneGetPerKey(const CommandSpec& /*spec*/, Args args) {
  std::vector<CommandPart> parts;
  for (const std::string_view key : args.From(1)) parts.push_back({SlotOf(key), {"GET", key}, {}});
  return parts;
}

/// Counts the union of the HyperLogLogs that the shards returned. As on a standalone server, the
/// first failing key determines the error.
std::string CountUnion(const ShardReplies& replies) {
  HyperLogLog::Registers registers{};
  const auto merge = [&registers](std::string_view bytes) -> Result<void> {
    TRY(const HyperLogLog hll, HyperLogLog::Parse(bytes));
    hll.MergeInto(registers);
    return hll.CheckRuns();
  };
  for (const ShardReply& reply : replies.all) {
    if (reply.failed()) return std::string(reply.bytes);
    if (IsNilReply(reply.bytes)) continue;
    if (const Result<void> done = merge(FirstToken(reply.bytes).text); !done)
      return "-" + done.error().message + "\r\n";
  }
  return fmt::format(":{}\r\n", HyperLogLog::Estimate(registers));
}

constexpr Routing kPfCountRouting{
    .split = OneGetPerKey, .merge = CountUnion, .merge_failed = [](const ShardReplies& replies) {
      return std::optional(CountUnion(replies));
    }};

/// PFMERGE destkey [sourcekey ...] -> OK.
Result<void> PfMerge(CommandContext& ctx, Args args, Reply& reply) {
  HyperLogLog::Registers registers{};
  TRY(const bool any_dense, UniteHlls(ctx, args, registers));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  TRY(HyperLogLog hll, ReadHll(ctx, entry));
  if (any_dense) hll.MakeDense();
  hll.Merge(registers, SparseBytesMax(ctx, hll));
  WriteHll(ctx, key, entry, hll);
  ctx.NotifyWrite(EventClass::kString, "pfadd", key, entry);
  return reply.Ok();
}

/// Builds the largest write that PFMERGE could make, because a source may become dense before the
/// command runs.
void PossibleHllMerge(CommandContext& ctx, Args args, bool /*done*/) {
  ctx.batch.Clear();
  ctx.batch.WriteString(ctx.db(), ctx.Ref(args[1]), 0, std::string(HyperLogLog::kDenseBytes, '\0'));
}

/// PFDEBUG <ENCODING | DECODE | TODENSE | GETREG> key. The last two make the value dense.
Result<void> PfDebug(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[2]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  if (entry == nullptr) return Fail(Code::kInvalid, "The specified key does not exist");
  TRY(HyperLogLog hll, ReadHll(ctx, entry));
  const bool was_dense = hll.is_dense();
  if (args.Is(1, "ENCODING")) return reply.Simple(was_dense ? "dense" : "sparse");
  if (args.Is(1, "DECODE")) {
    if (was_dense) return Fail(Code::kInvalid, "HLL encoding is not sparse");
    return reply.Bulk(hll.DescribeRuns());
  }
  if (!args.Is(1, "TODENSE") && !args.Is(1, "GETREG"))
    return Fail(Code::kInvalid, "Unknown PFDEBUG subcommand '{}'", args[1].substr(0, 128));
  hll.MakeDense();
  if (!was_dense) WriteHll(ctx, key, entry, hll);
  if (args.Is(1, "TODENSE")) return reply.Integer(was_dense ? 0 : 1);
  HyperLogLog::Registers registers{};
  hll.MergeInto(registers);
  TRY_VOID(reply.Array(registers.size()));
  for (const uint8_t rank : registers) TRY_VOID(reply.Integer(rank));
  return {};
}

/// PFSELFTEST -> OK if both encodings give the same estimates, within 5% of the true count.
Result<void> PfSelfTest(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  constexpr size_t kSparseBytes = 3000;
  HyperLogLog sparse, dense;
  int64_t added = 0;
  for (int64_t size = 1; size <= 100'000; size *= 10) {
    for (; added < size; ++added) {
      sparse.Add(std::to_string(added), kSparseBytes);
      dense.Add(std::to_string(added), 0);
    }
    if (sparse.Count() != dense.Count() || std::abs(dense.Count() - size) > size / 20)
      return Fail(Code::kInvalid, "TESTFAILED {} elements count as {} and {}", size, sparse.Count(),
                  dense.Count());
  }
  return reply.Ok();
}

constexpr uint64_t kWritesHll = kWrite | kDenyOom | kCopiesValues;

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kHyperLogLogs[] = {
    {"pfadd", -2, kWritesHll | kFast, kFirstKey.As("RW insert"), "hyperloglog", "hyperloglog",
     "2.8.9", "Adds elements to a HyperLogLog", "key [element [element ...]]", PfAdd},
    {"pfcount", -2, kReadonly, KeyRange{1, -1, 1, "RW access"}, "hyperloglog", "hyperloglog",
     "2.8.9", "Estimates the number of distinct elements in HyperLogLogs", "key [key ...]", PfCount,
     "", kPfCountRouting},
    {"pfdebug", 3, kWritesHll | kAdmin | kExemptAsRoutine, KeyRange{2, 2, 1, "RW access"},
     "hyperloglog", "hyperloglog", "2.8.9", "Shows or changes the encoding of a HyperLogLog",
     "subcommand key", PfDebug},
    {.name = "pfmerge",
     .arity = -2,
     .flags = kWritesHll,
     .keys = {1, -1, 1, "RW access insert", "RO access"},
     .categories = "hyperloglog",
     .group = "hyperloglog",
     .since = "2.8.9",
     .summary = "Merges HyperLogLogs into one",
     .syntax = "destkey sourcekey [sourcekey ...]",
     .handler = PfMerge,
     .possible_ops = PossibleHllMerge},
    {"pfselftest", 1, kAdmin | kExemptAsReport, kNoKeys, "hyperloglog", "hyperloglog", "2.8.9",
     "Checks the accuracy of HyperLogLogs", "", PfSelfTest},
};

}  // namespace

void RegisterHyperLogLogs(Registry& registry) { registry.Add(kHyperLogLogs); }

}  // namespace cloakroom
