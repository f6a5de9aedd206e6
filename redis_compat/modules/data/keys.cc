#include <string_view>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/database_index.h"
#include "redis_compat/modules/data/key_args.h"
#include "redis_compat/modules/data/listed_keys.h"
#include "redis_compat/modules/data/scan_options.h"
#include "redis_compat/modules/data/send_value.h"
#include "redis_compat/routing/split.h"
#include "store/collections/value_types.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/key.h"

namespace cloakroom {
namespace {

constexpr std::string_view kSameObject = "source and destination objects are the same";

/// DEL key [key ...] -> the number of keys deleted. UNLINK is identical, because large values are
/// always freed incrementally.
Result<void> Del(CommandContext& ctx, Args args, Reply& reply) {
  int64_t deleted = 0;
  FirstOccurrences occurrences(args.From(1), 1, ctx.Ref(args[1]).position.hash);
  ForEachKey(ctx, args, 1, 1, [&](const KeyRef& key, size_t i) {
    if (ctx.FindNoEffects(key) == nullptr || !occurrences.IsFirst(i - 1)) return;
    ctx.batch.Delete(ctx.db(), key);
    ctx.Notify(EventClass::kGeneric, "del", key.bytes);
    ++deleted;
  });
  return reply.Integer(deleted);
}

/// EXISTS key [key ...] -> how many keys exist. A repeated key counts again.
Result<void> Exists(CommandContext& ctx, Args args, Reply& reply) {
  int64_t count = 0;
  ForEachKey(ctx, args, 1, 1,
             [&](const KeyRef& key, size_t) { count += ctx.FindNoTouch(key) != nullptr ? 1 : 0; });
  return reply.Integer(count);
}

/// TOUCH key [key ...] -> how many keys exist. Touches them even with CLIENT NO-TOUCH.
Result<void> Touch(CommandContext& ctx, Args args, Reply& reply) {
  int64_t count = 0;
  ForEachKey(ctx, args, 1, 1, [&](const KeyRef& key, size_t) {
    const Entry* entry = ctx.FindNoTouch(key);
    if (entry == nullptr) return;
    ctx.Touch(*entry);
    ++count;
  });
  return reply.Integer(count);
}

/// TYPE key -> the name of its type, or "none".
Result<void> Type(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.FindNoTouch(ctx.Ref(args[1]));
  return reply.Simple(entry == nullptr ? "none" : TypeName(entry->type()));
}

/// Renames a key for RENAME and RENAMENX. Returns whether it was renamed.
Result<bool> RenameUnless(CommandContext& ctx, Args args, bool unless_taken) {
  TRY(const Sent sent,
      SendValue(ctx, args,
                {.way = ValueOffer::Way::kRename, .replaces = !unless_taken, .db = ctx.db()}));
  if (sent != Sent::kHere) return sent == Sent::kDone;
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* entry = ctx.FindForWrite(key);
  if (entry == nullptr) return Fail(Code::kInvalid, "no such key");
  if (args[1] == args[2]) return !unless_taken;
  const KeyRef key2 = ctx.Ref(args[2]);
  if (unless_taken && ctx.FindForWrite(key2) != nullptr) return false;
  RenameKey({ctx.db(), key, entry}, {ctx.db(), key2}, ctx.batch);
  ctx.Notify(EventClass::kNew, "new", key2.bytes);
  ctx.Notify(EventClass::kGeneric, "rename_from", key.bytes);
  ctx.Notify(EventClass::kGeneric, "rename_to", key2.bytes);
  return true;
}

/// RENAME key newkey -> OK.
Result<void> Rename(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(RenameUnless(ctx, args, false));
  return reply.Ok();
}

/// RENAMENX key newkey -> 1, or 0 if the new name is taken.
Result<void> RenameNx(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const bool renamed, RenameUnless(ctx, args, true));
  return reply.Integer(renamed ? 1 : 0);
}

struct CopyOptions {
  uint32_t db = 0;
  bool replace = false;
};

Result<CopyOptions> ParseCopyOptions(const CommandContext& ctx, Args args) {
  CopyOptions options{.db = ctx.db()};
  for (size_t i = 3; i < args.size(); ++i) {
    if (args.Is(i, "REPLACE")) {
      options.replace = true;
    } else if (args.Is(i, "DB") && i + 1 < args.size()) {
      TRY(options.db, ParseDatabase(ctx, args, ++i));
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return options;
}

/// COPY source destination [DB index] [REPLACE] -> 1, or 0 if there is no source or the
/// destination is taken.
Result<void> Copy(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const CopyOptions options, ParseCopyOptions(ctx, args));
  if (options.db == ctx.db() && args[1] == args[2]) return Fail(Code::kInvalid, kSameObject);
  TRY(const Sent sent,
      SendValue(ctx, args,
                {.way = ValueOffer::Way::kCopy, .replaces = options.replace, .db = options.db}));
  if (sent != Sent::kHere) return reply.Integer(sent == Sent::kDone ? 1 : 0);
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* entry = ctx.FindForRead(key);
  if (entry == nullptr) return reply.Integer(0);
  const KeyRef key2 = ctx.Ref(args[2]);
  if (!options.replace && ctx.keys.Find(options.db, key2, ctx.now) != nullptr)
    return reply.Integer(0);
  CopyKey({ctx.db(), key, entry}, {options.db, key2}, ctx.batch);
  if (ctx.events != nullptr) [[unlikely]] {
    ctx.events->Add(EventClass::kNew, "new", options.db, key2.bytes);
    ctx.events->Add(EventClass::kGeneric, "copy_to", options.db, key2.bytes);
  }
  return reply.Integer(1);
}

/// MOVE key db -> 1, or 0 if the key is missing or already exists in the target database.
Result<void> Move(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const uint32_t db, ParseDatabase(ctx, args, 2));
  if (db == ctx.db()) return Fail(Code::kInvalid, kSameObject);
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* entry = ctx.FindForWrite(key);
  if (entry == nullptr || ctx.keys.Find(db, key, ctx.now) != nullptr) return reply.Integer(0);
  RenameKey({ctx.db(), key, entry}, {db, key}, ctx.batch);
  if (ctx.events != nullptr) [[unlikely]] {
    ctx.events->Add(EventClass::kNew, "new", db, key.bytes);
    ctx.events->Add(EventClass::kGeneric, "move_from", ctx.db(), key.bytes);
    ctx.events->Add(EventClass::kGeneric, "move_to", db, key.bytes);
  }
  return reply.Integer(1);
}

/// RANDOMKEY -> a key, or nil if there is none.
Result<void> RandomKey(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int kTriesMax = 100;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    const Entry* const entry = ctx.keys.Pick(ctx.db(), ctx.now, ctx.random);
    if (entry == nullptr) return reply.Null();
    if (IsListed(ctx, args, entry->key())) return reply.Bulk(entry->key());
  }
  // The account may have access to few keys or none, so scan the whole table in slices, starting at
  // a random position.
  constexpr size_t kSliceKeys = 20'000;
  // `ends` counts how many times the scan has reached the end of the table.
  auto& [cursor, ends] = ctx.client.wait.Progress<Wait::Job>();
  if (cursor == 0 && ends == 0) cursor = ctx.random.Below(kScanCursorEnd);
  const Entry* chosen = nullptr;
  uint64_t listed = 0;
  size_t work = 0;
  const auto pick = [&](const Entry& entry) {
    work += 1 + entry.key().size() / 64;
    if (IsListed(ctx, args, entry.key()) && ctx.random.Below(++listed) == 0) chosen = &entry;
  };
  while (ends < 2 && (work < kSliceKeys || (ctx.client.multi.in_exec && chosen == nullptr))) {
    cursor = ctx.keys.Scan(ctx.db(), cursor, ctx.now, pick);
    if (cursor == 0) ++ends;
  }
  if (chosen == nullptr && ends < 2) return ctx.RetryAfter(1);
  ctx.client.wait.End();  // a transaction or script may call RANDOMKEY again
  return chosen == nullptr ? reply.Null() : reply.Bulk(chosen->key());
}

// Worst-case writes of RENAME, COPY and MOVE. By the time the command runs, a missing source may
// have been created, or an existing destination deleted.

void PossibleRename(CommandContext& ctx, Args args, bool /*done*/) {
  if (ctx.batch.empty()) ctx.batch.Rename(ctx.db(), ctx.Ref(args[1]), ctx.db(), ctx.Ref(args[2]));
}

void PossibleCopy(CommandContext& ctx, Args args, bool done) {
  if (!done || !ctx.batch.empty()) return;
  ctx.batch.Copy(ctx.db(), ctx.Ref(args[1]), ParseCopyOptions(ctx, args)->db, ctx.Ref(args[2]));
}

void PossibleMove(CommandContext& ctx, Args args, bool done) {
  if (!done || !ctx.batch.empty()) return;
  ctx.batch.Rename(ctx.db(), ctx.Ref(args[1]), *ParseDatabase(ctx, args, 2), ctx.Ref(args[1]));
}

constexpr KeyRange kAllKeys{1, -1, 1};
constexpr std::string_view kTipSum = "request_policy:multi_shard response_policy:agg_sum";

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kKeys[] = {
    {.name = "copy",
     .arity = -3,
     .flags = kWrite | kDenyOom | kCopiesValues,
     .keys = kFirstTwoKeys.As("RO access", "OW update"),
     .categories = "keyspace",
     .group = "generic",
     .since = "6.2.0",
     .summary = "Copies a value, with its expiry, to another key",
     .syntax = "source destination [DB destination-db] [REPLACE]",
     .handler = Copy,
     .routing = kSendsValue,
     .possible_ops = PossibleCopy},
    {"del", -2, kWrite, kAllKeys.As("RM delete"), "keyspace", "generic", "1.0.0", "Deletes keys",
     "key [key ...]", Del, kTipSum, kSplitByKeys},
    {"exists", -2, kReadonly | kFast, kAllKeys.As("RO"), "keyspace", "generic", "1.0.0",
     "Returns how many of the keys exist", "key [key ...]", Exists, kTipSum, kSplitByKeys},
    {.name = "move",
     .arity = 3,
     .flags = kWrite | kFast,
     .keys = kFirstKey,
     .categories = "keyspace",
     .group = "generic",
     .since = "1.0.0",
     .summary = "Moves a key to another database",
     .syntax = "key db",
     .handler = Move,
     .possible_ops = PossibleMove},
    {"randomkey", 1, kReadonly, kNoKeys, "keyspace", "generic", "1.0.0", "Returns a random key", "",
     RandomKey, "request_policy:all_shards nondeterministic_output", kToAllShards},
    {.name = "rename",
     .arity = 3,
     .flags = kWrite | kMayGrow,
     .keys = kFirstTwoKeys.As("RW access delete", "OW update"),
     .categories = "keyspace",
     .group = "generic",
     .since = "1.0.0",
     .summary = "Renames a key, and replaces a key that has the new name",
     .syntax = "key newkey",
     .handler = Rename,
     .routing = kSendsValue,
     .possible_ops = PossibleRename},
    {.name = "renamenx",
     .arity = 3,
     .flags = kWrite | kFast | kMayGrow,
     .keys = kFirstTwoKeys.As("RW access delete", "OW insert"),
     .categories = "keyspace",
     .group = "generic",
     .since = "1.0.0",
     .summary = "Renames a key, if no key has the new name",
     .syntax = "key newkey",
     .handler = RenameNx,
     .routing = kSendsValue,
     .possible_ops = PossibleRename},
    {"touch", -2, kReadonly | kFast, kAllKeys.As("RO"), "keyspace", "generic", "3.2.1",
     "Returns how many of the keys exist, and marks them as used", "key [key ...]", Touch, kTipSum,
     kSplitByKeys},
    {"type", 2, kReadonly | kFast, kFirstKey.As("RO"), "keyspace", "generic", "1.0.0",
     "Returns the type of a value", "key", Type},
    {"unlink", -2, kWrite | kFast, kAllKeys.As("RM delete"), "keyspace", "generic", "4.0.0",
     "Deletes keys; their memory is freed in the background", "key [key ...]", Del, kTipSum,
     kSplitByKeys},
};

}  // namespace

void RegisterKeys(Registry& registry) { registry.Add(kKeys); }

}  // namespace cloakroom
