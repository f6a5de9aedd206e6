#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <span>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/stream_replies.h"
#include "store/operations/data/stream_ids.h"

namespace cloakroom {
namespace {

// All commands of this file begin with the key and the group.

/// The group of a command that has looked up `entry`.
Result<LocatedGroup> RequireGroup(const Entry* entry, Args args) {
  TRY_VOID(CommandContext::Typed(entry, ValueType::kStream));
  const LocatedGroup at(entry, args[2]);
  if (at.group == nullptr) return NoKeyOrGroup(args[1], args[2]);
  return at;
}

/// XACK key group id ... -> how many of the entries were pending.
Result<void> XAck(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForRead(key, ValueType::kStream));
  const LocatedGroup at(entry, args[2]);
  if (at.group == nullptr) return reply.Integer(0);
  TRY_VOID(CheckGroupScratch(ctx, args.size() - 3, at.name.size()));
  absl::InlinedVector<StreamId, 4> ids(args.size() - 3);
  for (size_t i = 0; i < ids.size(); ++i) {
    TRY(ids[i], ParseStreamId(args[3 + i]));
  }
  return reply.Integer(
      static_cast<int64_t>(Acknowledge({ctx.db(), key, entry}, at, ids, ctx.batch)));
}

/// XPENDING key group -> the number of pending entries, their first and last id, and their owners.
Result<void> SummarizePending(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const LocatedGroup at, RequireGroup(ctx.FindForRead(ctx.Ref(args[1])), args));
  const PendingEntries& pending = at.group->pending();
  reply.Array(4);
  reply.Integer(static_cast<int64_t>(pending.size()));
  if (pending.size() == 0) {
    reply.Null();
    reply.Null();
    return reply.NullArray();
  }
  for (const size_t index : {size_t{0}, pending.size() - 1})
    pending.While(index, [&reply](const PendingEntry& each) {
      WriteStreamId(each.id, reply);
      return false;
    });
  const auto is_owner = [](const auto& consumer) { return consumer.second.pending > 0; };
  reply.Array(static_cast<size_t>(std::ranges::count_if(at.group->consumers(), is_owner)));
  for (const auto& consumer : at.group->consumers()) {
    if (!is_owner(consumer)) continue;
    reply.Array(2);
    reply.Bulk(consumer.first);
    reply.BulkInteger(static_cast<int64_t>(consumer.second.pending));
  }
  return {};
}

/// XPENDING key group [[IDLE ms] start end count [consumer]] -> each pending entry's id, owner,
/// idle time and number of deliveries.
Result<void> XPending(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() == 3) return SummarizePending(ctx, args, reply);
  if (args.size() < 6 || args.size() > 9) return Fail(Code::kInvalid, "syntax error");
  const bool has_idle = args.Is(3, "IDLE");
  TRY(const int64_t idle_min, has_idle ? args.Integer(4) : 0);
  const size_t start = has_idle ? 5 : 3;
  if (args.size() < start + 3) return Fail(Code::kInvalid, "syntax error");
  TRY(const int64_t count, args.Integer(start + 2));
  TRY(const StreamId first, ParseRangeId(args[start], /*is_start=*/true));
  TRY(const StreamId last, ParseRangeId(args[start + 1], /*is_start=*/false));
  TRY(const LocatedGroup at, RequireGroup(ctx.FindForRead(ctx.Ref(args[1])), args));
  const bool has_owner = args.size() > start + 3;
  const StreamConsumer* const owner = has_owner ? at.group->FindConsumer(args[start + 3]) : nullptr;
  if (count <= 0 || (has_owner && owner == nullptr)) return reply.Array(0);

  const TimeMs now = GroupTime(ctx);
  const size_t place = reply.DeferArray();
  int64_t shown = 0;
  at.group->WhilePending(first, owner, [&](const PendingEntry& each) {
    if (each.id > last) return false;
    if (IdleSince(each.delivered, now) < idle_min) return true;
    reply.Array(4);
    WriteStreamId(each.id, reply);
    reply.Bulk(at.group->OwnerOf(each));
    reply.Integer(IdleSince(each.delivered, now));
    reply.Integer(each.deliveries);
    return ++shown < count;
  });
  reply.SettleArray(place, static_cast<size_t>(shown));
  return {};
}

/// Writes the claimed entries, or only their ids if the claim does not count as a delivery.
void WriteClaimed(const StreamView& stream, std::span<const StreamId> ids, bool with_fields,
                  Reply& reply) {
  reply.Array(ids.size());
  for (const StreamId id : ids) {
    if (with_fields)
      WriteStreamEntry(stream, id, reply);
    else
      WriteStreamId(id, reply);
  }
}

/// Parses the options of XCLAIM from index `i` on, and returns the operand of LASTID.
Result<StreamId> ParseClaimOptions(const CommandContext& ctx, Args args, size_t i,
                                   ConsumerRequest::Claim& claim) {
  const TimeMs wall = ctx.ToWall(GroupTime(ctx));
  TimeMs delivered = wall;
  StreamId last;
  for (; i < args.size(); ++i) {
    const bool more = i + 1 < args.size();
    if (args.Is(i, "FORCE")) {
      claim.forces = true;
    } else if (args.Is(i, "JUSTID")) {
      claim.counts = false;
    } else if (more && args.Is(i, "IDLE")) {
      TRY(const int64_t idle, args.Integer(++i, "Invalid IDLE option argument for XCLAIM"));
      delivered = wall - std::max<int64_t>(idle, 0);
    } else if (more && args.Is(i, "TIME")) {
      TRY(delivered, args.Integer(++i, "Invalid TIME option argument for XCLAIM"));
    } else if (more && args.Is(i, "RETRYCOUNT")) {
      TRY(claim.deliveries, args.Integer(++i, "Invalid RETRYCOUNT option argument for XCLAIM"));
      if (claim.deliveries < 0) claim.deliveries.reset();
    } else if (more && args.Is(i, "LASTID")) {
      TRY(last, ParseStreamId(args[++i]));
    } else {
      return Fail(Code::kInvalid, "Unrecognized XCLAIM option '{}'",
                  args[i].substr(0, args[i].find('\0')));
    }
  }
  // A time in the future or before 1970 means now, because the client's clock may differ.
  claim.delivered =
      FromWall(delivered < 0 || delivered > wall ? wall : delivered, ctx.wall_offset_ms);
  return last;
}

/// XCLAIM key group consumer min-idle id ... [options] -> the entries that the consumer has got.
Result<void> XClaim(CommandContext& ctx, Args args, Reply& reply) {
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const LocatedGroup at, RequireGroup(ctx.FindForRead(key), args));
  ConsumerRequest::Claim claim;
  TRY(claim.idle_min, args.Integer(4, "Invalid min-idle-time argument for XCLAIM"));
  std::vector<StreamId> ids;
  for (const std::string_view arg : args.From(5)) {
    const Result<StreamId> id = ParseStreamId(arg);
    if (!id) break;
    ids.push_back(*id);
  }
  TRY(const StreamId last, ParseClaimOptions(ctx, args, 5 + ids.size(), claim));
  TRY_VOID(CheckGroupScratch(ctx, ids.size(), at.name.size() + args[3].size()));
  ConsumerRequest request(at, args[3], GroupTime(ctx));
  // Redis 7.0 replicates a delivery only as XCLAIM with LASTID, without the group's new counter.
  request.SkipTo(last, /*is_delivery=*/ctx.client.origin.decides_expiry);
  std::vector<StreamId> claimed;
  for (const StreamId id : ids)
    if (request.Take(id, claim) == ConsumerRequest::Claimed::kYes) claimed.push_back(id);
  FinishRequest(ctx, key, request);
  WriteClaimed(at.stream, claimed, claim.counts, reply);
  return {};
}

/// XAUTOCLAIM key group consumer min-idle start [COUNT count] [JUSTID] -> the id at which to go on,
/// the claimed entries, and the ids that were dropped because the stream no longer has them.
Result<void> XAutoClaim(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int64_t kCountMax = INT64_MAX / 16;
  constexpr int64_t kExaminedPerClaim = 10;
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* const entry = ctx.FindForRead(key);
  ConsumerRequest::Claim claim{.delivered = GroupTime(ctx)};
  TRY(claim.idle_min, args.Integer(4, "Invalid min-idle-time argument for XAUTOCLAIM"));
  TRY(const StreamId first, ParseRangeId(args[5], /*is_start=*/true));
  int64_t count = 100;
  for (size_t i = 6; i < args.size(); ++i) {
    if (i + 1 < args.size() && args.Is(i, "COUNT")) {
      if (!ParseInteger(args[++i], count) || count < 1 || count > kCountMax)
        return Fail(Code::kInvalid, "COUNT must be > 0");
    } else if (args.Is(i, "JUSTID")) {
      claim.counts = false;
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  TRY(const LocatedGroup at, RequireGroup(entry, args));
  TRY_VOID(CheckGroupScratch(ctx, std::min(static_cast<size_t>(count), at.group->pending().size()),
                             at.name.size() + args[3].size()));

  ConsumerRequest request(at, args[3], claim.delivered);
  StreamId next;
  std::vector<StreamId> claimed;
  std::vector<StreamId> deleted;
  int64_t examined_left = count * kExaminedPerClaim;
  at.group->WhilePending(first, nullptr, [&](const PendingEntry& each) {
    if (count == 0 || examined_left-- == 0) {
      next = each.id;
      return false;
    }
    const ConsumerRequest::Claimed outcome = request.Take(each.id, claim);
    if (outcome == ConsumerRequest::Claimed::kNo) return true;
    (outcome == ConsumerRequest::Claimed::kYes ? claimed : deleted).push_back(each.id);
    --count;
    return true;
  });
  FinishRequest(ctx, key, request);
  reply.Array(3);
  WriteStreamId(next, reply);
  WriteClaimed(at.stream, claimed, claim.counts, reply);
  WriteClaimed(at.stream, deleted, /*with_fields=*/false, reply);
  return {};
}

// Their ops repeat the names of the group and the consumer for each entry.
constexpr uint64_t kChangesPending = kWrite | kFast | kCopiesValues;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler, tips.
constexpr CommandSpec kStreamPending[] = {
    {"xack", -4, kChangesPending, kFirstKey.As("RW update"), "stream", "stream", "5.0.0",
     "Acknowledges pending entries of a consumer group", "key group id [id ...]", XAck},
    {"xpending", -3, kReadonly, kFirstKey, "stream", "stream", "5.0.0",
     "Summarizes or lists the pending entries of a consumer group",
     "key group [[IDLE min-idle-time] start end count [consumer]]", XPending, kTipVaries},
    {"xclaim", -6, kChangesPending, kFirstKey.As("RW update"), "stream", "stream", "5.0.0",
     "Gives pending entries to another consumer",
     "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] "
     "[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
     XClaim, kTipVaries},
    {"xautoclaim", -6, kChangesPending, kFirstKey.As("RW delete"), "stream", "stream", "6.2.0",
     "Finds pending entries that are idle, and gives them to a consumer",
     "key group consumer min-idle-time start [COUNT count] [JUSTID]", XAutoClaim, kTipVaries},
};

}  // namespace

void RegisterStreamPending(Registry& registry) { registry.Add(kStreamPending); }

}  // namespace cloakroom
