#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/blocking.h"
#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/pops.h"
#include "redis_compat/modules/data/stream_replies.h"
#include "store/collections/stream_value.h"
#include "store/operations/data/stream_ids.h"

namespace cloakroom {
namespace {

/// XLEN key -> the number of entries.
Result<void> XLen(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kStream));
  return reply.Integer(static_cast<int64_t>(StreamView(entry).size()));
}

/// XRANGE key start end [COUNT count] -> the entries. XREVRANGE takes and returns the reverse
/// order.
template <bool kBackwards>
Result<void> XRange(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const StreamId first, ParseRangeId(args[kBackwards ? 3 : 2], /*is_start=*/true));
  TRY(const StreamId last, ParseRangeId(args[kBackwards ? 2 : 3], /*is_start=*/false));
  int64_t count = INT64_MAX;
  for (size_t i = 4; i < args.size(); i += 2) {
    if (i + 1 == args.size() || !args.Is(i, "COUNT")) return Fail(Code::kInvalid, "syntax error");
    TRY(count, args.Integer(i + 1));
  }
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kStream));
  if (entry != nullptr && count <= 0) return reply.NullArray();
  const StreamView stream(entry);
  WriteStreamEntries(stream, stream.Between(first, last), count, kBackwards, reply);
  return {};
}

struct XReadOptions {
  int64_t count = 0;
  std::optional<TimeMs> timeout_ms;
  size_t group = 0;  // the index of the group's name, which the consumer's follows
  bool awaits_ack = true;
  size_t first_key = 0;
  size_t keys = 0;
};

/// Parses XREAD or XREADGROUP.
Result<XReadOptions> ParseXRead(const CommandContext& ctx, Args args) {
  const CommandSpec& spec = *ctx.command.spec;
  const bool has_group = (spec.flags & kWrite) != 0;
  XReadOptions options;
  for (size_t i = 1; i < args.size(); i = AfterReadOption(args, i)) {
    const size_t rest = args.size() - i - 1;
    if (rest > 0 && args.Is(i, "BLOCK")) {
      TRY(options.timeout_ms, ParseTimeoutMs(args[i + 1], ctx.client.origin.is_forwarded));
    } else if (rest > 0 && args.Is(i, "COUNT")) {
      TRY(options.count, args.Integer(i + 1));
    } else if (rest > 0 && args.Is(i, "STREAMS")) {
      if (rest % 2 != 0)
        return Fail(Code::kInvalid,
                    "Unbalanced '{}' list of streams: for each stream key an ID or '{}' must be "
                    "specified.",
                    spec.name, has_group ? '>' : '$');
      if (has_group && options.group == 0)
        return Fail(Code::kInvalid, "Missing GROUP option for XREADGROUP");
      options.first_key = i + 1;
      options.keys = rest / 2;
      return options;
    } else if (const bool is_group = rest > 1 && args.Is(i, "GROUP");
               !is_group && !args.Is(i, "NOACK")) {
      break;
    } else if (!has_group) {
      return Fail(Code::kInvalid,
                  "The {} option is only supported by XREADGROUP. You called XREAD instead.",
                  is_group ? "GROUP" : "NOACK");
    } else if (is_group) {
      options.group = i + 1;
    } else {
      options.awaits_ack = false;
    }
  }
  return Fail(Code::kInvalid, "syntax error");
}

/// Begins the reply of XREAD or XREADGROUP, which has entries of `count` streams.
void BeginStreams(size_t count, Reply& reply) {
  if (reply.protocol() == 3)
    reply.Map(count);
  else
    reply.Array(count);
}

/// Writes the key that precedes a stream's entries in that reply.
void BeginStream(std::string_view key, Reply& reply) {
  if (reply.protocol() != 3) reply.Array(2);
  reply.Bulk(key);
}

/// The id after which XREAD reads `stream`, given the client's argument.
Result<StreamId> ReadsAfter(const StreamView& stream, std::string_view arg) {
  if (arg == "$") return stream.head().last;
  if (arg == "+") return stream.size() == 0 ? kZeroStreamId : stream.NewestId().Previous();
  if (arg == ">")
    return Fail(Code::kInvalid,
                "The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                "<consumer> option.");
  return ParseStreamId(arg);
}

/// The id arguments of an XREAD that begins to wait, with each `$` replaced by the stream's last
/// id. Returns nullptr if there is no `$`.
std::shared_ptr<const std::vector<std::string>> PinStreamIds(const CommandContext& ctx, Args args,
                                                             const XReadOptions& options) {
  const auto given = args.all().last(options.keys);
  if (std::ranges::count(given, "$") == 0) return nullptr;
  std::vector<std::string> ids(given.begin(), given.end());
  for (size_t i = 0; i < ids.size(); ++i) {
    const StreamView stream(ctx.FindNoEffects(ctx.Ref(args[options.first_key + i])));
    if (ids[i] == "$") ids[i] = StreamIdText(stream.head().last).view();
  }
  return std::make_shared<const std::vector<std::string>>(std::move(ids));
}

/// XREAD [COUNT count] [BLOCK ms] STREAMS key ... id ... -> each stream's newer entries, or nil.
Result<void> XRead(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const XReadOptions options, ParseXRead(ctx, args));
  Wait& wait = ctx.client.wait;
  const bool is_blocked = wait.pop_stage() == Wait::Pop::kOnKeys;
  std::vector<std::string_view> pinned;
  args = WithPinnedArgs(wait, args, pinned);
  std::vector<std::pair<const Entry*, ItemRange>> found;
  for (size_t i = options.first_key; i < options.first_key + options.keys; ++i) {
    const KeyRef key = ctx.Ref(args[i]);
    const Entry* const entry = is_blocked ? ctx.FindForWrite(key) : ctx.FindForRead(key);
    // A blocked XREAD keeps waiting if its key now holds another type.
    if (is_blocked && entry != nullptr && entry->type() != ValueType::kStream) continue;
    TRY_VOID(CommandContext::Typed(entry, ValueType::kStream));
    const StreamView stream(entry);
    TRY(const StreamId after, ReadsAfter(stream, args[i + options.keys]));
    if (const ItemRange range = stream.After(after); range.count > 0)
      found.emplace_back(entry, range);
  }
  if (found.empty()) {
    if (!options.timeout_ms || !CanBlock(ctx.client)) return reply.NullArray();
    if (!is_blocked) {
      BeginKeyWait(ctx, {ValueType::kStream, options.first_key, options.keys}, *options.timeout_ms);
      wait.pop().pinned_args = PinStreamIds(ctx, args, options);
    }
    return ctx.Suspend(await::Keys{});
  }
  BeginStreams(found.size(), reply);
  for (const auto& [entry, range] : found) {
    BeginStream(entry->key(), reply);
    WriteStreamEntries(StreamView(entry), range, options.count, false, reply);
  }
  return {};
}

/// What XREADGROUP reads from one of its streams.
struct GroupRead {
  KeyRef key;
  ConsumerRequest* request;  // shared by all arguments that name the key
  bool is_first;             // among those arguments
  StreamId after;            // kStreamIdMax: new entries
  ItemRange delivered{};
  std::vector<StreamId> history{};

  [[nodiscard]] bool is_shown() const { return after != kStreamIdMax || delivered.count > 0; }
};

Result<StreamId> ParseGroupReadId(std::string_view arg) {
  if (arg == ">") return kStreamIdMax;
  if (arg != "$" && arg != "+") return ParseStreamId(arg);
  return Fail(Code::kInvalid,
              "The {0} ID is meaningless in the context of XREADGROUP: you want to read the "
              "history of this consumer by specifying a proper ID, or use the > ID to get new "
              "messages. The {0} ID would just return an empty result set.",
              arg);
}

/// Whether a group must acknowledge entries before it gets more. Deliveries pass the limit for
/// keys, so that workers can drain a queue, but may take only a part of the sessions' memory.
bool HasTooManyPending(const CommandContext& ctx, const StreamGroup& group) {
  constexpr size_t kPendingAlwaysAllowed = 1000;
  const MemoryBudgets& budgets = ctx.shard.budgets();
  return group.pending().size() >= kPendingAlwaysAllowed && budgets.keys.IsOver() &&
         !ctx.client.origin.decides_expiry &&
         budgets.keys.Excess() > budgets.KeyMargin().value_or(UINT64_MAX);
}

/// Checks that there is memory for `consumer` to read up to `count` entries after an id.
Result<void> CheckReadFits(const CommandContext& ctx, const LocatedGroup& at,
                           std::string_view consumer, StreamId after, size_t count) {
  size_t entries = 0;
  if (after == kStreamIdMax) {
    entries = at.stream.After(at.group->last()).count;
    if (entries > 0 && HasTooManyPending(ctx, *at.group))
      return Fail(Code::kNoMemory,
                  "keys exceed 'maxmemory-keys', so the group must first acknowledge its {} "
                  "pending entries",
                  at.group->pending().size());
  } else if (const StreamConsumer* const own = at.group->FindConsumer(consumer)) {
    entries = own->pending;
  }
  return CheckGroupScratch(ctx, std::min(count, entries), at.name.size() + consumer.size());
}

/// Suspends an XREADGROUP that has found nothing.
Result<void> AwaitGroupEntries(CommandContext& ctx, Args args) {
  if (ctx.client.wait.pop_stage() != Wait::Pop::kOnKeys) {
    TRY(const XReadOptions options, ParseXRead(ctx, args));
    BeginKeyWait(ctx, {ValueType::kStream, options.first_key, options.keys},
                 options.timeout_ms.value_or(0));
    ctx.client.wait.pop().group_arg = static_cast<uint32_t>(options.group);
  }
  return ctx.Suspend(await::Keys{});
}

/// XREADGROUP GROUP group consumer [COUNT count] [BLOCK ms] [NOACK] STREAMS key ... id ... -> for
/// `>` the entries that the group has not delivered, else the consumer's pending ones; or nil.
Result<void> XReadGroup(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const XReadOptions options, ParseXRead(ctx, args));
  const bool is_blocked = ctx.client.wait.pop_stage() == Wait::Pop::kOnKeys;
  const size_t count = options.count > 0 ? static_cast<size_t>(options.count) : SIZE_MAX;
  std::map<const Entry*, ConsumerRequest> requests;
  std::vector<GroupRead> reads;
  for (size_t i = options.first_key; i < options.first_key + options.keys; ++i) {
    const KeyRef key = ctx.Ref(args[i]);
    TRY(const Entry* const entry,
        CommandContext::Typed(is_blocked ? ctx.FindForWrite(key) : ctx.FindForRead(key),
                              ValueType::kStream));
    const LocatedGroup at(entry, args[options.group]);
    if (at.group == nullptr)
      return NoKeyOrGroup(key.bytes, at.name, " in XREADGROUP with GROUP option");
    TRY(const StreamId after, ParseGroupReadId(args[i + options.keys]));
    if (options.awaits_ack || after != kStreamIdMax)
      TRY_VOID(CheckReadFits(ctx, at, args[options.group + 1], after, count));
    const auto [place, is_first] =
        requests.try_emplace(entry, at, args[options.group + 1], GroupTime(ctx));
    ConsumerRequest& request = place->second;
    GroupRead& read = reads.emplace_back(GroupRead{key, &request, is_first, after});
    if (after == kStreamIdMax)
      read.delivered = request.Deliver(count, options.awaits_ack);
    else
      read.history = request.Redeliver(after, count);
  }

  const auto shown = static_cast<size_t>(std::ranges::count_if(reads, &GroupRead::is_shown));
  if (shown == 0 && is_blocked) return AwaitGroupEntries(ctx, args);
  if (shown > 0) BeginStreams(shown, reply);
  for (const GroupRead& read : reads) {
    if (read.is_first) FinishRequest(ctx, read.key, *read.request);
    if (!read.is_shown()) continue;
    BeginStream(read.key.bytes, reply);
    if (read.after == kStreamIdMax) {
      WriteStreamEntries(read.request->stream(), read.delivered, 0, false, reply);
      continue;
    }
    reply.Array(read.history.size());
    for (const StreamId id : read.history) WriteStreamEntry(read.request->stream(), id, reply);
  }
  if (shown > 0) return {};
  if (!options.timeout_ms || !CanBlock(ctx.client)) return reply.NullArray();
  if (ctx.batch.empty()) return AwaitGroupEntries(ctx, args);
  // The consumer exists and has been seen while it waits, so the wait begins after the commit.
  ctx.on_commit = [](CommandContext& done, Args its_args) {
    static_cast<void>(AwaitGroupEntries(done, its_args));
  };
  return {};
}

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kStreamReads[] = {
    {"xlen", 2, kReadonly | kFast, kFirstKey.As("RO"), "stream", "stream", "5.0.0",
     "Returns the number of entries in a stream", "key", XLen},
    {"xrange", -4, kReadonly, kFirstKey, "stream", "stream", "5.0.0",
     "Returns the entries between two ids", "key start end [COUNT count]", XRange<false>},
    {"xrevrange", -4, kReadonly, kFirstKey, "stream", "stream", "5.0.0",
     "Returns the entries between two ids, newest first", "key end start [COUNT count]",
     XRange<true>},
    {"xread", -4, kReadonly | kBlocking | kMovableKeys, KeyRange{.keyword = "STREAMS"}, "stream",
     "stream", "5.0.0", "Returns the entries after given ids, or waits for one",
     "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]", XRead},
    {"xreadgroup", -7, kWrite | kBlocking | kMovableKeys | kCopiesValues,
     KeyRange{.use = "RO access", .keyword = "STREAMS", .keyword_from = 4}, "stream", "stream",
     "5.0.0", "Delivers new or pending entries to a consumer of a group, or waits for one",
     "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id "
     "...]",
     XReadGroup},
};

}  // namespace

void RegisterStreamReads(Registry& registry) { registry.Add(kStreamReads); }

}  // namespace cloakroom
