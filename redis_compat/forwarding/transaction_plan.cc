#include "redis_compat/forwarding/transaction_plan.h"

#include <set>

#include "store/base/check.h"

namespace cloakroom {

std::optional<uint32_t> SelectedDb(const CommandSpec& spec, Args args, uint32_t databases) {
  int64_t db = 0;
  if ((spec.flags & kSelectsDb) == 0 || !ParseInteger(args[1], db) || db < 0 || db >= databases)
    return std::nullopt;
  return static_cast<uint32_t>(db);
}

TransactionPlan::TransactionPlan(const ClientState& client, const SlotRouter& router,
                                 const FootprintContext& context, uint32_t databases,
                                 FunctionRef<bool(const CommandSpec&, Args)> reads_here)
    : client_(client), router_(router) {
  std::set<std::string_view> scattered;  // the namespaces that earlier queued commands scatter
  client.multi.queue.ForEach([&](const Command& command, Args args) {
    const CommandSpec& spec = *command.spec;
    if (NeedsPrimary(spec)) {
      if (router.has_many() || !reads_here(spec, args)) needs_primary_ = true;
      if (!IsRepeatable(spec)) repeatable_ = false;
      KeyPlace place = router.Find(spec, args, {});
      if (spec.routing.may_scatter() && (scattered.contains("") || scattered.contains(args[1])))
        place.kind = KeyPlace::Kind::kAll;
      slots_.Add(command, args, place);
      const Footprint its = FootprintOf(spec, args, context);
      if (its.scatters) scattered.insert(*its.scatters);
      if (its.kinds != 0) uses_sessions_ = true;
    } else if ((spec.flags & kNoScript) != 0) {
      is_mixed_ = true;  // the command changes the connection or administers the node
    } else if (const std::optional<uint32_t> db = SelectedDb(spec, args, databases)) {
      db_ = static_cast<int32_t>(*db);
    }
  });
}

TransactionPlan::Decision TransactionPlan::Decide(ShardId watching, bool is_here) const {
  DCHECK(!client_.origin.is_forwarded);
  const bool watches = watching != kNoShard || !client_.multi.watched.empty();
  if (!needs_primary_ && !watches) return {Way::kHere};
  if (is_mixed_) return {Way::kMixed};
  // A single shard accepts any transaction, but the cluster may have a second one that this node
  // does not know yet. So a transaction that could be split is always sent as a split one.
  const bool has_many = router_.has_many();
  const Obstacle obstacle =
      slots_.ObstacleFor({.watches = watches, .splits = !has_many || router_.splits()});
  if (obstacle == Obstacle::kNone && slots().size() > 1) return {Way::kSplit};
  if (obstacle != Obstacle::kNone && has_many)
    return {.way = Way::kRefused, .error = slots_.ErrorOf(obstacle)};
  const bool has_slot = has_many && !slots().empty();
  ShardId shard = watching != kNoShard ? watching : router_.keyless();
  if (has_slot) shard = router_.OwnerOf(slots().front());
  const bool is_own = is_here && shard == router_.own();
  if ((watching == kNoShard || watching == shard) && (client_.multi.watched.empty() || is_own))
    return {Way::kWhole, shard};
  if (has_slot && client_.route.watched_at_moves == router_.moves())
    return {.way = Way::kRefused, .error = slots_.ErrorOf(Obstacle::kWatch)};
  return {Way::kUnwatched};
}

// The forwarding node has already decided whether a transaction may be split. If the primary
// decided again with a different topology, it could reject one part after others have run.
std::string TransactionPlan::BoundError() const {
  DCHECK(client_.origin.is_forwarded || client_.origin.cluster_aware);
  const Obstacle obstacle = slots_.ObstacleFor({.watches = !client_.multi.watched.empty(),
                                                .cluster_aware = !client_.origin.is_forwarded,
                                                .splits = true});
  return obstacle == Obstacle::kNone ? "" : slots_.ErrorOf(obstacle);
}

}  // namespace cloakroom
