#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/blocking.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/foreign_commands.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/pops.h"
#include "redis_compat/modules/data/stream_ids.h"
#include "redis_compat/modules/help_reply.h"
#include "store/collections/stream_value.h"

namespace cloakroom {
namespace {

void WriteStreamEntry(const StreamEntry& entry, Reply& reply) {
  reply.Array(2);
  reply.Bulk(StreamIdText(entry.id).view());
  reply.Array(2 * entry.fields.Count());
  entry.fields.ForEach(
      [&reply](std::string_view name, std::string_view value) { reply.Pair(name, value); });
}

/// Writes up to `count` entries of `range` as an array. A count below 1 means all entries.
void WriteStreamEntries(const StreamView& stream, ItemRange range, int64_t count, bool backwards,
                        Reply& reply) {
  const size_t shown = count > 0 ? std::min(range.count, static_cast<size_t>(count)) : range.count;
  reply.Array(shown);
  stream.items().ForEach(
      {backwards ? range.first + range.count - shown : range.first, shown}, backwards,
      [&](std::string_view item) { WriteStreamEntry(stream.EntryOf(item), reply); });
}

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
  size_t first_key = 0;
  size_t keys = 0;
};

Result<XReadOptions> ParseXRead(const CommandContext& ctx, Args args) {
  XReadOptions options;
  for (size_t i = 1; i < args.size(); i += 2) {
    const size_t rest = args.size() - i - 1;
    if (rest > 0 && args.Is(i, "BLOCK")) {
      TRY(options.timeout_ms, ParseTimeoutMs(args[i + 1], ctx.client.origin.is_forwarded));
    } else if (rest > 0 && args.Is(i, "COUNT")) {
      TRY(options.count, args.Integer(i + 1));
    } else if (rest > 0 && args.Is(i, "STREAMS")) {
      if (rest % 2 != 0)
        return Fail(Code::kInvalid,
                    "Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be "
                    "specified.");
      options.first_key = i + 1;
      options.keys = rest / 2;
      return options;
    } else if (const bool is_group = rest > 1 && args.Is(i, "GROUP");
               is_group || args.Is(i, "NOACK")) {
      return Fail(Code::kInvalid,
                  "The {} option is only supported by XREADGROUP. You called XREAD instead.",
                  is_group ? "GROUP" : "NOACK");
    } else {
      break;
    }
  }
  return Fail(Code::kInvalid, "syntax error");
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
  const bool is_map = reply.protocol() == 3;
  TRY_VOID(is_map ? reply.Map(found.size()) : reply.Array(found.size()));
  for (const auto& [entry, range] : found) {
    if (!is_map) reply.Array(2);
    reply.Bulk(entry->key());
    WriteStreamEntries(StreamView(entry), range, options.count, false, reply);
  }
  return {};
}

Result<StreamView> FindExistingStream(CommandContext& ctx, std::string_view key) {
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(key), ValueType::kStream));
  if (entry == nullptr) return Fail(Code::kInvalid, "no such key");
  return StreamView(entry);
}

/// XINFO STREAM key [FULL [COUNT count]] -> a map that describes the stream.
Result<void> XInfoStream(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int64_t kDefaultCount = 10;
  TRY(const StreamView stream, FindExistingStream(ctx, args[2]));
  const bool is_full = args.size() > 3;
  const bool has_count = args.size() == 6 && args.Is(4, "COUNT");
  if (is_full && (!args.Is(3, "FULL") || (args.size() > 4 && !has_count)))
    return SubcommandSyntaxError("XINFO", args[1]);
  TRY(const int64_t count, has_count ? args.Integer(5) : kDefaultCount);
  const auto write_number = [&reply](std::string_view name, uint64_t number) {
    reply.Bulk(name);
    reply.Integer(static_cast<int64_t>(number));
  };
  const size_t size = stream.size();
  reply.Map(is_full ? 9 : 10);
  write_number("length", size);
  // Clients expect the figures of Redis's radix tree, so they are estimated from the stream's size.
  const size_t per_node = EntriesPerRedisNode(size, stream.size_bytes());
  const size_t nodes = (size + per_node - 1) / per_node;
  write_number("radix-tree-keys", nodes);
  write_number("radix-tree-nodes", nodes + 1);
  reply.Pair("last-generated-id", StreamIdText(stream.head().last).view());
  reply.Pair("max-deleted-entry-id", StreamIdText(stream.head().max_deleted).view());
  write_number("entries-added", stream.head().added);
  reply.Pair("recorded-first-entry-id",
             StreamIdText(size == 0 ? kZeroStreamId : stream.IdAt(0)).view());
  if (is_full) {
    reply.Bulk("entries");
    WriteStreamEntries(stream, {0, size}, count < 0 ? kDefaultCount : count, false, reply);
    reply.Bulk("groups");
    return reply.Array(0);
  }
  write_number("groups", 0);
  for (const bool is_first : {true, false}) {
    reply.Bulk(is_first ? "first-entry" : "last-entry");
    if (size == 0)
      reply.Null();
    else
      WriteStreamEntry(stream.EntryOf(stream.items().At(is_first ? 0 : size - 1)), reply);
  }
  return {};
}

/// XINFO GROUPS key -> an empty array. Database browsers ask this of every stream.
Result<void> XInfoGroups(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(FindExistingStream(ctx, args[2]));
  return reply.Array(0);
}

Result<void> XInfoConsumers(CommandContext&, Args, Reply&) {
  return Fail(Code::kInvalid, "{}", kNoConsumerGroups);
}

Result<void> XInfoHelp(CommandContext&, Args, Reply& reply) {
  return ReplyHelp(
      reply, "XINFO",
      {{"CONSUMERS <key> <group>", "Fails, because consumer groups are not supported."},
       {"GROUPS <key>", "An empty list, because consumer groups are not supported."},
       {"STREAM <key> [FULL [COUNT <count>]]", "The length, ids and some entries of the stream."}});
}

constexpr KeyRange kDescribedStream{2, 2, 1};

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kXInfoSubcommands[] = {
    {"consumers", 4, kReadonly, kDescribedStream, "stream", "stream", "5.0.0",
     "Fails, because consumer groups are not supported", "key group", XInfoConsumers, kTipVaries},
    {"groups", 3, kReadonly, kDescribedStream, "stream", "stream", "5.0.0",
     "Returns an empty list of consumer groups", "key", XInfoGroups},
    {"help", 2, kAnytime, kNoKeys, "stream", "stream", "5.0.0", "Lists the subcommands", "",
     XInfoHelp},
    {"stream", -3, kReadonly, kDescribedStream, "stream", "stream", "5.0.0", "Describes a stream",
     "key [FULL [COUNT count]]", XInfoStream},
};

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
    ContainerRow("xinfo", "stream", "5.0.0", "Describes streams", kXInfoSubcommands),
};

}  // namespace

void RegisterStreamReads(Registry& registry) { registry.Add(kStreamReads); }

}  // namespace cloakroom
