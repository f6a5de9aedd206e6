#include <limits>
#include <string_view>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/listed_keys.h"
#include "redis_compat/modules/data/scan_options.h"
#include "redis_compat/routing/slot_rule.h"
#include "store/collections/value_types.h"
#include "store/operations/data/key.h"

namespace cloakroom {
namespace {

/// KEYS pattern -> the matching keys, in no order. O(keys of the database).
Result<void> Keys(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Glob pattern, Glob::Parse(args[1]));
  const bool all = args[1] == "*";
  size_t count = 0;
  const size_t place = reply.DeferArray();
  ctx.keys.ForEach(ctx.db(), ctx.now, [&](const Entry& entry) {
    if (!all && !pattern.Matches(entry.key())) return;
    if (!IsListed(ctx, args, entry.key())) return;
    static_cast<void>(reply.Bulk(entry.key()));
    ++count;
  });
  reply.SettleArray(place, count);
  return {};
}

/// Whether `entry` passes SCAN's filters. An unknown TYPE matches nothing and is not an error.
bool Shows(const ScanOptions& options, const Entry& entry) {
  if (options.type && !EqualsIgnoreCase(*options.type, TypeName(entry.type()))) return false;
  return options.Matches(entry.key());
}

/// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] -> the next cursor, and some keys. COUNT
/// is the number of keys to look at, whether they match or not. In a sparse table, the number of
/// buckets is limited instead.
Result<void> Scan(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int64_t kBucketsPerCount = 10;
  TRY(uint64_t cursor, ParseScanCursor(args[1]));
  TRY(const ScanOptions options, ParseScanOptions(args, 2, Scanned::kKeys));
  int64_t buckets_left = 0;
  if (__builtin_mul_overflow(options.count, kBucketsPerCount, &buckets_left))
    buckets_left = std::numeric_limits<int64_t>::max();

  std::string found;
  Reply keys(found, reply.protocol());
  // COUNT is only a hint, so end the page early rather than exceed the reply size limit.
  const size_t bytes_max =
      (reply.bytes_max() - std::min(reply.bytes_max(), reply.out().size())) / 2;
  size_t shown = 0;
  int64_t seen = 0;
  if (cursor >= kScanCursorEnd) buckets_left = cursor = 0;
  const auto show = [&](const Entry& entry) {
    seen += options.CountOf(entry.key());
    if (!Shows(options, entry) || !IsListed(ctx, args, entry.key())) return;
    static_cast<void>(keys.Bulk(entry.key()));
    ++shown;
  };
  while (buckets_left-- > 0 && seen < options.count && found.size() <= bytes_max) {
    const uint64_t before = cursor;
    // A cluster-aware client scans each shard separately. For other clients, the scan stops where
    // this shard's slots end, and continues on the next shard.
    cursor = ctx.client.origin.cluster_aware ? ctx.keys.Scan(ctx.db(), cursor, ctx.now, show)
                                             : ctx.keys.ScanOwnRun(ctx.db(), cursor, ctx.now, show);
    if (cursor == 0 || cursor == before) break;
  }
  TRY_VOID(reply.Array(2));
  TRY_VOID(reply.BulkInteger(static_cast<int64_t>(cursor)));
  TRY_VOID(reply.Array(shown));
  reply.out() += keys.out();
  return {};
}

constexpr Routing kKeysRouting{
    .scope = Routing::Scope::kAllShards, .is_confined = [](Args args) {
      return FixesSlot(args[1].substr(0, args[1].find_first_of("*?[\\")));
    }};
constexpr Routing kScanRouting{.scope = Routing::Scope::kCursor, .locate = [](Args args) {
                                 return std::optional(args.size() > 1 ? SlotOfCursor(args[1]) : 0);
                               }};

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kScan[] = {
    {"keys", 2, kReadonly | kExemptAsListing, kNoKeys, "keyspace dangerous", "generic", "1.0.0",
     "Lists all keys that match a pattern", "pattern", Keys,
     "request_policy:all_shards nondeterministic_output_order", kKeysRouting},
    {"scan", -2, kReadonly | kExemptAsListing, kNoKeys, "keyspace", "generic", "2.8.0",
     "Incrementally returns the keys", "cursor [MATCH pattern] [COUNT count] [TYPE type]", Scan,
     "nondeterministic_output request_policy:special", kScanRouting},
};

}  // namespace

void RegisterScan(Registry& registry) { registry.Add(kScan); }

}  // namespace cloakroom
