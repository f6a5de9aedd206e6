#include "redis_compat/server/replica_script_limit.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/tracking/tracker.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

void ReplicaScriptLimit::Enforce(bool must_stop) {
  // A replica's script counts as slow after this time, regardless of busy-reply-threshold.
  constexpr int64_t kPatienceUs = 2'000'000;
  ScriptRunner& scripts = parts_.dispatcher.executor().scripts();
  const int64_t run_us = parts_.env.clock.MonotonicUs() - scripts.began_us();
  if (!scripts.slow() && run_us < kPatienceUs) return;
  if (!std::exchange(has_closed_listeners_, true) && !InjectBug(Bug::kScriptStarvesListeners))
    CloseListeners();
  const bool is_needed = IsNeeded(scripts.slow(), run_us) && !InjectBug(Bug::kScriptBlocksFailover);
  if (!(is_needed || must_stop) || !scripts.Kill()) return;
  Log(LogLevel::kWarning, "A slow script was killed, and its connection closed, because {}",
      is_needed ? "the cluster has changed" : "the server is shutting down");
  parts_.iteration.queues().Close(*scripts.caller().connection);
}

/// Closes the connections that expect messages or invalidations, except that of the script.
void ReplicaScriptLimit::CloseListeners() {
  const auto close = [this](const ClientState& client) {
    if (client.connection->queue != Connection::Queue::kScript)
      parts_.iteration.queues().Close(*client.connection);
  };
  parts_.clients.ForEach([&](const ClientState& client) {
    if (client.subscribed() || client.tracking != nullptr) close(client);
    if (client.tracking == nullptr) return;
    const ClientState* const target = parts_.clients.Find(client.tracking->redirect);
    if (MayRedirect(client, target)) close(*target);
  });
}

/// Whether the cluster cannot wait for the script any longer.
bool ReplicaScriptLimit::IsNeeded(bool is_slow, int64_t run_us) const {
  // Requests that need new routes must get them before their wait for a primary is over.
  constexpr int64_t kRoutesPatienceUs = (kPrimaryWaitMs - 500) * 1000;
  const Topology* const newest = parts_.cluster == nullptr ? nullptr : parts_.cluster->topology();
  if (newest == nullptr) return false;
  const TopologyShard* const own = newest->ShardWith(parts_.cluster->self());
  const bool is_successor = parts_.cluster->IsSuccessor();
  if (own != nullptr && own->primary == kNoNode && (is_successor || own->wanted == kNoNode))
    return true;
  return (is_slow && is_successor) ||
         ((is_slow || run_us >= kRoutesPatienceUs) && RoutesAreOutdated(*newest));
}

/// Whether primaries, slots, accounts or settings have changed since the last ordinary iteration.
bool ReplicaScriptLimit::RoutesAreOutdated(const Topology& newest) const {
  const SlotRouter& router = parts_.forwarding->router();
  const auto has_moved = [&router](const SlotRange& range) {
    return router.OwnerOf(kSlotCount + range.first) != range.shard;
  };
  return parts_.cluster->has_new_primary() || router.settings() != newest.settings ||
         router.owners_number() != OwnersNumber(newest) ||
         std::ranges::any_of(newest.friend_slots, has_moved);
}

}  // namespace cloakroom
