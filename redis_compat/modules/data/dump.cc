#include <algorithm>
#include <bit>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/scratch.h"
#include "store/base/hash.h"
#include "store/base/log.h"
#include "store/base/text/shown_text.h"
#include "store/collections/element_buffer.h"
#include "store/collections/hash_value.h"
#include "store/collections/value_types.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/key.h"
#include "store/rdb/rdb_dump.h"
#include "store/rdb/rdb_stream.h"

namespace cloakroom {
namespace {

/// Returns the configured form. Logs a warning if it matters, because the reply cannot carry one.
ListpackForm ListpackFormFor(const CommandContext& ctx, const Entry& entry) {
  if (entry.type() != ValueType::kStream || !DependsOnListpackForm(entry))
    return ListpackForm::kOld;
  const bool is_new = ctx.server.options.Get("rdb-stream-form") == "new";
  const ListpackForm form = is_new ? ListpackForm::kNew : ListpackForm::kOld;
  Log(LogLevel::kWarning, "{}. This affects the DUMP of {} (db {})", ListpackFormWarning(form),
      RedactedKey(entry.key()), ctx.db());
  return form;
}

/// DUMP key -> the serialized value, or nil if the key is missing. RESTORE accepts the payload on
/// both Cloakroom and Redis.
Result<void> Dump(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.Plain(ctx.FindForRead(ctx.Ref(args[1])));
  if (entry == nullptr) return reply.Null();
  // Allow extra memory for compression and for the growth of the payload buffer.
  TRY_VOID(CheckScratch(ctx, 4 * ctx.keys.EntryBytes(*entry)));
  std::string payload;
  const RdbTimes times{.now = ctx.now, .wall_offset_ms = ctx.wall_offset_ms};
  const bool is_timed = HasFieldDeadlines(*entry, ctx.now);
  AppendDump(payload, *entry, times,
             is_timed && ctx.server.options.Get("rdb-dialect") == "valkey" ? RdbDialect::kValkey
                                                                           : RdbDialect::kRedis,
             ListpackFormFor(ctx, *entry));
  return reply.Bulk(payload);
}

struct RestoreOptions {
  bool replace = false;
  bool absolute = false;
  std::optional<int64_t> idle_s;
  std::optional<int64_t> frequency;
};

Result<RestoreOptions> ParseRestoreOptions(Args args) {
  RestoreOptions options;
  for (size_t i = 4; i < args.size(); ++i) {
    const bool more = i + 1 < args.size();
    if (args.Is(i, "REPLACE")) {
      options.replace = true;
    } else if (args.Is(i, "ABSTTL")) {
      options.absolute = true;
    } else if (args.Is(i, "IDLETIME") && more && !options.frequency) {
      TRY(options.idle_s, args.Integer(++i));
      if (*options.idle_s < 0) return Fail(Code::kInvalid, "Invalid IDLETIME value, must be >= 0");
    } else if (args.Is(i, "FREQ") && more && !options.idle_s) {
      TRY(options.frequency, args.Integer(++i));
      if (*options.frequency < 0 || *options.frequency > AccessClock::kCounterMax)
        return Fail(Code::kInvalid, "Invalid FREQ value, must be >= 0 and <= 255");
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return options;
}

/// Whether two of `hashes` are equal. A filter that fits the CPU cache rules most of them out.
bool HasEqual(std::vector<uint64_t> hashes) {
  constexpr size_t kCellsPerHash = 16;
  std::vector<bool> once(std::bit_ceil(kCellsPerHash * hashes.size()));
  std::vector<bool> twice(once.size());
  const size_t mask = once.size() - 1;
  for (const uint64_t hash : hashes) (once[hash & mask] ? twice : once)[hash & mask] = true;
  std::erase_if(hashes, [&](uint64_t hash) { return !twice[hash & mask]; });
  std::ranges::sort(hashes);
  return std::ranges::adjacent_find(hashes) != hashes.end();
}

/// Whether the ops of `batch` put two elements of `type` with the same name.
bool HasRepeats(const WriteBatch& batch, const NamedType& type, uint64_t seed) {
  Distinct seen(seed);
  bool repeats = false;
  OpReader reader(batch.bytes());
  for (Op op; reader.Next(op);)
    if (op.kind == type.PutKind({}))
      type.ReadOp(op, nullptr, [&](const Element& each) { repeats |= !seen.Insert(each.name); });
  return repeats;
}

/// Turns the value of a RESTORE payload into the ops that store it, replacing any entry there.
class RestoredValue final : public RdbSink {
 public:
  RestoredValue(const CommandContext& ctx, const LocatedKey& at, TimeMs deadline, WriteBatch& batch)
      : ctx_(ctx), scratch_(ctx), at_(at), deadline_(deadline), batch_(batch) {}

  [[nodiscard]] TimeMs wall_offset_ms() const override { return ctx_.wall_offset_ms; }
  Result<void> Begin(const RdbKey& key) override {
    type_ = key.type;
    if (type_ == ValueType::kString) return {};
    named_ = TypeOf(type_).named();
    if (at_.entry != nullptr) batch_.Delete(at_.db, at_.key);
    return {};
  }
  Result<void> String(std::string_view value) override {
    TRY_VOID(scratch_.Add(value.size()));
    batch_.PutString(at_.db, at_.key, value, deadline_);
    return {};
  }
  Result<void> Part(OpKind kind, const OpElements& elements) override {
    TRY_VOID(scratch_.Add(elements.bytes().size(), elements.count()));
    batch_.PutElements(kind, at_.db, at_.key, elements, open_);
    if (named_ == nullptr) return {};
    const bool has_values = named_->has_values();
    for (ElementReader reader(elements.bytes()); reader.more();) {
      RecordName(reader.Next());
      if (has_values) (void)reader.Next();
    }
    return {};
  }
  Result<void> FieldWithDeadline(std::string_view field, std::string_view value,
                                 TimeMs deadline) override {
    TRY_VOID(scratch_.Add(field.size() + value.size()));
    timed_.Add({field, value, StorableDeadline(ctx_.FromWall(deadline))});
    RecordName(field);
    return {};
  }
  Result<void> End() override {
    if (type_ == ValueType::kString) return {};
    if (timed_.size() > 0)
      TypeOf(type_).Put(at_.db, at_.key, timed_.View(), deadline_, batch_);
    else if (deadline_ != kNoDeadline)
      batch_.SetDeadline(at_.db, at_.key, deadline_);
    // No server writes a field or member twice.
    if (named_ != nullptr && HasEqual(std::move(hashes_)) && HasRepeats(batch_, *named_, seed()))
      return Fail(Code::kInvalid, "an element appears twice");
    return {};
  }
  Result<void> Other(const RdbKey&, std::string_view type) override {
    return Fail(Code::kUnavailable, "values of type {} are not supported", type);
  }

 private:
  [[nodiscard]] uint64_t seed() const { return at_.key.position.hash; }
  void RecordName(std::string_view name) { hashes_.push_back(HashBytes(name, seed())); }

  const CommandContext& ctx_;
  GrowingScratch scratch_;
  const LocatedKey& at_;
  const TimeMs deadline_;
  WriteBatch& batch_;
  WriteBatch::OpenOp open_;
  ValueType type_ = ValueType::kString;
  const NamedType* named_ = nullptr;
  std::vector<uint64_t> hashes_;  // of the names, if they must be unique
  ElementBuffer timed_;           // the fields with deadlines, which are stored last
};

/// Passes a RESTORE payload to `value`. The checksum is verified first, so that a corrupt payload
/// and a bad format give different errors.
Result<void> ReadPayload(CommandContext& ctx, std::string_view payload, RestoredValue value) {
  if (!DumpIsIntact(payload))
    return Fail(Code::kInvalid, "DUMP payload version or checksum are wrong");
  ++ctx.lookups.payloads_read;
  const size_t available = std::max<size_t>(ctx.executor.buffers().ScratchCapacity() / 8, 1 << 20);
  Result<void> read =
      ReadDump(payload, value, ctx.client.origin.decides_expiry ? SIZE_MAX : available);
  if (!read && read.error().code == Code::kInvalid) return Fail(Code::kInvalid, "Bad data format");
  return read;
}

/// Converts IDLETIME or FREQ to an access clock value. Returns nullopt if neither applies to the
/// current eviction policy.
std::optional<uint32_t> ClockOf(const CommandContext& ctx, const RestoreOptions& options) {
  if (ctx.access.counts_uses() && options.frequency)
    return AccessClock::Counted(static_cast<uint32_t>(*options.frequency), ctx.now);
  if (!ctx.access.counts_uses() && options.idle_s)
    return AccessClock::Idle(*options.idle_s, ctx.now);
  return std::nullopt;
}

/// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] -> OK.
Result<void> Restore(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const RestoreOptions options, ParseRestoreOptions(args));
  const KeyRef key = ctx.Ref(args[1]);
  const LocatedKey found{ctx.db(), key, ctx.FindForWrite(key)};
  if (found.entry != nullptr && !options.replace)
    return Fail(Code::kVerbatim, "BUSYKEY Target key name already exists.");
  TRY(int64_t deadline, args.Integer(2));
  if (deadline < 0) return Fail(Code::kInvalid, "Invalid TTL value, must be >= 0");

  const bool lasts = deadline == 0;
  if (options.absolute) deadline = ctx.FromWall(deadline);
  // A TTL that overflows deletes the key, as in Redis, where it wraps around to the distant past.
  const bool wraps =
      !lasts && !options.absolute && __builtin_add_overflow(deadline, ctx.now, &deadline);
  if (!lasts && (wraps || deadline <= ctx.now)) {
    WriteBatch unused;  // The payload is checked even though it has expired.
    TRY_VOID(ReadPayload(ctx, args[3], {ctx, found, kNoDeadline, unused}));
    if (found.entry != nullptr) {
      ctx.batch.Delete(found.db, found.key);
      ctx.Notify(EventClass::kGeneric, "del", key.bytes);
    }
    return reply.Ok();
  }
  deadline = lasts ? kNoDeadline : StorableDeadline(deadline);
  ctx.batch.Reserve(args[3].size() + args[3].size() / 8);  // enough, unless it is compressed
  TRY_VOID(ReadPayload(ctx, args[3], {ctx, found, deadline, ctx.batch}));
  ctx.restored_clock = ClockOf(ctx, options);
  ctx.Notify(EventClass::kNew, "new", key.bytes);
  ctx.Notify(EventClass::kGeneric, "restore", key.bytes);
  return reply.Ok();
}

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kDump[] = {
    {"dump", 2, kReadonly, kFirstKey, "keyspace", "generic", "2.6.0",
     "Serializes a value for RESTORE", "key", Dump, kTipVaries},
    {"restore", -4, kWrite | kDenyOom | kExemptAsRoutine, kFirstKey.As("OW update"),
     "keyspace dangerous", "generic", "2.6.0", "Creates a key from a reply of DUMP",
     "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]", Restore},
};

}  // namespace

void RegisterDump(Registry& registry) { registry.Add(kDump); }

}  // namespace cloakroom
