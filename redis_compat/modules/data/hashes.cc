#include <cmath>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/collection_scan.h"
#include "redis_compat/modules/data/random_count.h"
#include "redis_compat/modules/data/scan_options.h"
#include "redis_compat/modules/data/scratch.h"
#include "redis_compat/modules/data/sum_errors.h"
#include "store/collections/hash_value.h"
#include "store/operations/data/hash.h"

namespace cloakroom {
namespace {

/// Looks up the hash at args[1] for reading. Returns nullptr if the key is missing.
Result<const Entry*> ReadHash(CommandContext& ctx, Args args) {
  return ctx.FindForRead(ctx.Ref(args[1]), ValueType::kHash);
}

Result<void> BulkOrNull(const std::optional<std::string_view>& value, Reply& reply) {
  return value ? reply.Bulk(*value) : reply.Null();
}

/// Sets the pairs of HSET and HMSET, which begin at args[2]. Returns how many fields are new.
Result<size_t> SetFieldPairs(CommandContext& ctx, Args args) {
  if (args.size() % 2 != 0)
    return Fail(Code::kInvalid, "wrong number of arguments for '{}' command",
                ctx.command.full_name);
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  ctx.NotifyNew(key, entry);
  return SetFields({ctx.db(), key, entry}, args.From(2), ctx.now, ctx.batch);
}

/// HSET key field value [field value ...] -> how many fields are new.
Result<void> HSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const size_t created, SetFieldPairs(ctx, args));
  TRY_VOID(reply.Integer(static_cast<int64_t>(created)));
  ctx.Notify(EventClass::kHash, "hset", args[1]);
  return {};
}

/// HMSET key field value [field value ...] -> OK.
Result<void> HMSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(SetFieldPairs(ctx, args));
  TRY_VOID(reply.Ok());
  ctx.Notify(EventClass::kHash, "hset", args[1]);
  return {};
}

/// HSETNX key field value -> 1 if the field was set, or 0 if it already exists.
Result<void> HSetNx(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  const bool set = SetFieldIfAbsent({ctx.db(), key, entry}, args[2], args[3], ctx.now, ctx.batch);
  if (!set) return reply.Integer(0);
  ctx.NotifyNew(key, entry);
  TRY_VOID(reply.Integer(1));
  ctx.Notify(EventClass::kHash, "hset", key.bytes);
  return {};
}

/// HGET key field -> the value, or nil.
Result<void> HGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  return entry == nullptr ? reply.Null() : BulkOrNull(HashGet(*entry, args[2], ctx.now), reply);
}

/// HMGET key field [field ...] -> each field's value, or nil if it is missing.
Result<void> HMGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  reply.Array(args.size() - 2);
  for (const std::string_view field : args.From(2)) {
    TRY_VOID(entry == nullptr ? reply.Null() : BulkOrNull(HashGet(*entry, field, ctx.now), reply));
  }
  return {};
}

/// HGETALL key -> a map of all fields.
Result<void> HGetAll(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  if (entry == nullptr) return reply.Map(0);
  reply.Map(HashSize(*entry, ctx.now));
  HashForEach(*entry, ctx.now, [&](const Element& pair) {
    reply.Bulk(pair.name);
    reply.Bulk(pair.value);
  });
  return {};
}

/// HKEYS key -> all fields.
Result<void> HKeys(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  if (entry == nullptr) return reply.Array(0);
  reply.Array(HashSize(*entry, ctx.now));
  HashForEach(*entry, ctx.now, [&](const Element& pair) { reply.Bulk(pair.name); });
  return {};
}

/// HVALS key -> all values.
Result<void> HVals(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  if (entry == nullptr) return reply.Array(0);
  reply.Array(HashSize(*entry, ctx.now));
  HashForEach(*entry, ctx.now, [&](const Element& pair) { reply.Bulk(pair.value); });
  return {};
}

/// HDEL key field [field ...] -> how many fields were deleted.
Result<void> HDel(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  const size_t deleted = DeleteFields({ctx.db(), key, entry}, args.From(2), ctx.now, ctx.batch);
  if (deleted > 0) {
    ctx.Notify(EventClass::kHash, "hdel", key.bytes);
    if (!HashExceeds(*entry, deleted, ctx.now)) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  }
  return reply.Integer(static_cast<int64_t>(deleted));
}

/// HEXISTS key field -> 1 or 0.
Result<void> HExists(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  return reply.Integer(entry != nullptr && HashGet(*entry, args[2], ctx.now) ? 1 : 0);
}

/// HLEN key -> the number of fields.
Result<void> HLen(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  return reply.Integer(entry == nullptr ? 0 : static_cast<int64_t>(HashSize(*entry, ctx.now)));
}

/// HSTRLEN key field -> the length of the value, 0 if there is none.
Result<void> HStrLen(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ReadHash(ctx, args));
  const auto value = entry == nullptr ? std::nullopt : HashGet(*entry, args[2], ctx.now);
  return reply.Integer(value ? static_cast<int64_t>(value->size()) : 0);
}

/// HINCRBY key field increment -> the new value.
Result<void> HIncrBy(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t by, args.Integer(3));
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const int64_t sum,
      WithRedisError(IncrementField({ctx.db(), key, entry}, args[2], by, ctx.now, ctx.batch),
                     kFieldIntegerErrors));
  ctx.NotifyNew(key, entry);
  TRY_VOID(reply.Integer(sum));
  ctx.Notify(EventClass::kHash, "hincrby", key.bytes);
  return {};
}

/// HINCRBYFLOAT key field increment -> the new value, as a string.
Result<void> HIncrByFloat(CommandContext& ctx, Args args, Reply& reply) {
  long double by = 0;
  if (!ParseLongDouble(args[3], by)) return Fail(Code::kInvalid, "value is not a valid float");
  if (!std::isfinite(by)) return Fail(Code::kInvalid, "value is NaN or Infinity");
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kHash));
  TRY(const std::string sum,
      WithRedisError(IncrementFieldFloat({ctx.db(), key, entry}, args[2], by, ctx.now, ctx.batch),
                     kFieldFloatErrors));
  ctx.NotifyNew(key, entry);
  TRY_VOID(reply.Bulk(sum));
  ctx.Notify(EventClass::kHash, "hincrbyfloat", key.bytes);
  return {};
}

/// Writes the pairs of HRANDFIELD: nested in RESP3, otherwise as one flat array.
class PairWriter {
 public:
  PairWriter(bool with_values, Reply& reply) : with_values_(with_values), reply_(reply) {}

  void Header(uint64_t pairs) {
    reply_.Array(with_values_ && reply_.protocol() == 2 ? pairs * 2 : pairs);
  }
  void Write(const Element& pair) {
    if (with_values_ && reply_.protocol() > 2) reply_.Array(2);
    reply_.Bulk(pair.name);
    if (with_values_) reply_.Bulk(pair.value);
  }

 private:
  bool with_values_;
  Reply& reply_;
};

/// HRANDFIELD key count [WITHVALUES] -> fields, or fields and values.
Result<void> RandomPairs(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t count, SignedCount(args, 2));
  if (args.size() > 4 || (args.size() == 4 && !args.Is(3, "WITHVALUES")))
    return Fail(Code::kInvalid, "syntax error");
  const bool with_values = args.size() == 4;
  constexpr int64_t kPairsMax = std::numeric_limits<int64_t>::max() / 2;
  if (with_values && (count < -kPairsMax || count > kPairsMax))
    return Fail(Code::kOutOfRange, "value is out of range");

  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kHash));
  if (entry == nullptr || count == 0) return reply.Array(0);
  PairWriter writer(with_values, reply);
  if (count < 0) {
    const auto repeats = static_cast<uint64_t>(-count);
    writer.Header(repeats);
    return WriteRepeated(repeats, reply,
                         [&] { writer.Write(HashPick(*entry, ctx.now, ctx.random)); });
  }
  TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, static_cast<size_t>(count))));
  const std::vector<Element> sample =
      SampleFields({ctx.db(), key, entry}, static_cast<size_t>(count), ctx.now, ctx.random);
  writer.Header(sample.size());
  for (const Element& pair : sample) writer.Write(pair);
  return {};
}

/// HRANDFIELD key -> a field, or nil.
Result<void> HRandField(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 2) return RandomPairs(ctx, args, reply);
  TRY(const Entry* entry, ReadHash(ctx, args));
  return entry == nullptr ? reply.Null() : reply.Bulk(HashPick(*entry, ctx.now, ctx.random).name);
}

/// HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES] -> the next cursor, and fields with
/// values.
Result<void> HScan(CommandContext& ctx, Args args, Reply& reply) {
  std::vector<Element> found;
  const auto step = [&](const Entry& hash, uint64_t cursor, const auto& matches) {
    return HashScan(hash, ctx.now, cursor, [&](const Element& pair) {
      if (matches(pair.name)) found.push_back(pair);
    });
  };
  TRY(const ScanOptions options,
      ScanCollection(ctx, args, ValueType::kHash, Scanned::kFields, reply, step));
  const bool with_values = !options.no_values;
  reply.Array(found.size() * (with_values ? 2 : 1));
  for (const Element& pair : found) {
    reply.Bulk(pair.name);
    if (with_values) reply.Bulk(pair.value);
  }
  return {};
}

constexpr uint64_t kHashShrink = kWrite | kFast;
constexpr uint64_t kHashGrow = kWrite | kDenyOom | kFast;
constexpr uint64_t kHashRead = kReadonly | kFast;

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kHashes[] = {
    {"hset", -4, kHashGrow, kFirstKey.As("RW update"), "hash", "hash", "2.0.0",
     "Sets fields of a hash, and counts the new ones", "key field value [field value ...]", HSet},
    {"hmset", -4, kHashGrow, kFirstKey.As("RW update"), "hash", "hash", "2.0.0",
     "Sets fields of a hash", "key field value [field value ...]", HMSet},
    {"hsetnx", 4, kHashGrow, kFirstKey.As("RW insert"), "hash", "hash", "2.0.0",
     "Sets a field unless it exists", "key field value", HSetNx},
    {"hget", 3, kHashRead, kFirstKey, "hash", "hash", "2.0.0", "Returns the value of a field",
     "key field", HGet},
    {"hmget", -3, kHashRead, kFirstKey, "hash", "hash", "2.0.0",
     "Returns the values of some fields", "key field [field ...]", HMGet},
    {"hgetall", 2, kReadonly, kFirstKey, "hash", "hash", "2.0.0",
     "Returns all fields of a hash with their values", "key", HGetAll, kTipUnordered},
    {"hdel", -3, kHashShrink, kFirstKey.As("RW delete"), "hash", "hash", "2.0.0",
     "Deletes fields; a hash without fields is deleted", "key field [field ...]", HDel},
    {"hexists", 3, kHashRead, kFirstKey.As("RO"), "hash", "hash", "2.0.0",
     "Returns whether a field exists", "key field", HExists},
    {"hkeys", 2, kReadonly, kFirstKey, "hash", "hash", "2.0.0", "Returns the names of all fields",
     "key", HKeys, kTipUnordered},
    {"hvals", 2, kReadonly, kFirstKey, "hash", "hash", "2.0.0", "Returns the values of all fields",
     "key", HVals, kTipUnordered},
    {"hlen", 2, kHashRead, kFirstKey.As("RO"), "hash", "hash", "2.0.0",
     "Returns how many fields there are", "key", HLen},
    {"hstrlen", 3, kHashRead, kFirstKey.As("RO"), "hash", "hash", "3.2.0",
     "Returns the length of a field's value", "key field", HStrLen},
    {"hincrby", 4, kHashGrow, kFirstKey, "hash", "hash", "2.0.0", "Adds an integer to a field",
     "key field increment", HIncrBy},
    {"hincrbyfloat", 4, kHashGrow | kFloatIncrement, kFirstKey, "hash", "hash", "2.6.0",
     "Adds a floating-point number to a field", "key field increment", HIncrByFloat},
    {"hrandfield", -2, kReadonly, kFirstKey, "hash", "hash", "6.2.0",
     "Returns fields chosen at random; with a negative count they may repeat",
     "key [count [WITHVALUES]]", HRandField, kTipVaries},
    {"hscan", -3, kReadonly, kFirstKey, "hash", "hash", "2.8.0",
     "Incrementally returns the fields of a hash",
     "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", HScan, kTipVaries},
};

}  // namespace

void RegisterHashes(Registry& registry) { registry.Add(kHashes); }

}  // namespace cloakroom
