#include "redis_compat/modules/data/send_value.h"

#include <array>
#include <optional>
#include <string>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/collections/set_value.h"

namespace cloakroom {
namespace {

constexpr TimeMs kSendRetryMs = 2;

Result<Sent> AwaitSent(CommandContext& ctx) {
  auto outcome = ctx.services.rows().outgoing().TakeOutcome(ctx.client.id);
  if (!outcome) return ctx.Suspend(await::RemoteCall{ctx.client.id});
  ctx.client.wait.End();
  if (!*outcome && outcome->error().message.starts_with("UNCERTAIN") &&
      kCloseIfUncertain.IsOn(ctx.server.cluster->topology()))
    ctx.client.CloseInsteadOfReply();
  TRY(const OutgoingValues::Outcome known, *std::move(outcome));
  if (known == OutgoingValues::Outcome::kAgain) return ctx.RetryAfter(kSendRetryMs);
  return known == OutgoingValues::Outcome::kDone ? Sent::kDone : Sent::kNotDone;
}

/// Encodes the value or set member to send to another shard, in the format of ValueOffer::ops.
std::optional<std::string> OpsToSend(const CommandContext& ctx, Args args, const Entry& source,
                                     ValueOffer::Way way) {
  if (way != ValueOffer::Way::kMember) return OpsOfValue(ctx.keys, source, ctx.now);
  WriteBatch ops;
  if (SetContains(ctx.keys.Plain(source), args[3]))
    ops.SetAdd(0, ctx.keys.Ref("v"), std::array{args[3]});
  return ops.bytes();
}

}  // namespace

Result<Sent> SendValue(CommandContext& ctx, Args args, ValueOffer offer) {
  if (ctx.client.multi.in_exec) return Sent::kHere;
  if (ctx.client.wait.has_call()) return AwaitSent(ctx);
  const bool is_member = offer.way == ValueOffer::Way::kMember;
  const KeyRef key = ctx.Ref(args[1]);
  const Entry* const source = ctx.FindNoEffects(key);
  const uint32_t slot = SlotOf(args[2]);
  if (source == nullptr || slot == key.position.slot ||
      (is_member && source->type() != ValueType::kSet))
    return Sent::kHere;

  ClusterControl* const cluster = ctx.server.cluster;
  const Topology* const topology = cluster == nullptr ? nullptr : cluster->topology();
  if (topology == nullptr || topology->shards.size() < 2) {
    // Use the value's memory usage as an estimate of its encoded size, because it is cheap to get.
    if ((is_member ? args[3].size() : ctx.keys.EntryBytes(*source)) > ValueOffer::kBytesMax)
      static_cast<void>(ctx.executor.forecast().Refuses(ctx.command, Obstacle::kLargeValue));
    return Sent::kHere;
  }
  // The cross-slot limits apply even if one shard owns both slots, so that clients do not depend on
  // slot placement.
  std::optional<std::string> ops = OpsToSend(ctx, args, *source, offer.way);
  if (!ops || ops->size() + args[1].size() + args[2].size() > ValueOffer::kBytesMax)
    return Fail(Code::kVerbatim,
                "CROSSSLOT Keys in request don't hash to the same slot, and the value is larger "
                "than 2 MB");

  ShardRows& rows = ctx.services.rows();
  if (rows.Serves(slot)) return Sent::kHere;
  OutgoingValues::Source from{ctx.db(), std::string(args[1]),
                              std::string(is_member ? args[3] : "")};
  if (rows.Owns(slot)) return ctx.Suspend(await::Slot{});
  if (ctx.services.rpc().wind_down.Holds(ctx.client.id))
    return ctx.Suspend(await::RemoteCall{ctx.client.id});
  TRY_VOID(CheckNotOverdue(ctx, slot));
  if (!rows.outgoing().MayBegin(from)) return ctx.RetryAfter(kSendRetryMs);
  ctx.Touch(*source);
  offer.key = args[2];
  offer.ops = *std::move(ops);
  rows.outgoing().Begin(ctx.client.id, std::move(from), std::move(offer), ctx.random);
  ctx.client.wait.progress = Wait::Call{ctx.client.id};
  return AwaitSent(ctx);
}

}  // namespace cloakroom
