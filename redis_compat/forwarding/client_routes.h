#pragma once

#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

#include "redis_compat/connections/server_env.h"
#include "redis_compat/forwarding/gatherer.h"

namespace cloakroom {

/// Owns the routes of all clients, and reconnects their channels when primaries change.
///
/// Requests wait while their shard has no primary. The new primary receives those that are safe to
/// repeat or were certainly not executed. The others fail with UNCERTAIN.
class ClientRoutes final : private TrackingRoutes {
 public:
  static constexpr TimeMs kRetryMs = 100;     // between attempts to open channels
  static constexpr TimeMs kRetrySoonMs = 2;   // the retry interval during a takeover
  static constexpr TimeMs kTakeOverMs = 500;  // how long a takeover may last
  static constexpr TimeMs kFarewellMs = 200;  // the wait for a former primary's last replies

  ClientRoutes(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
               ServerControl& control, const SlotRouter& router, Primaries& primaries);

  /// The connection's route, which is created if it has none.
  [[nodiscard]] ClientRoute& Of(Connection& connection);
  void Leave(Connection& connection);
  /// Destroys the routes without requests in flight. Returns whether no route is left.
  [[nodiscard]] bool EndIdle();
  [[nodiscard]] bool empty() const { return routes_.empty(); }
  [[nodiscard]] Gatherer& gatherer() { return gatherer_; }
  [[nodiscard]] ChannelContext::Counters& counters() { return context_.counters; }

  void OnPrimaryChanged(ShardId shard, bool is_here);
  void OnTopologyChanged(const Topology& topology, bool slots_moved);
  /// Sends the requests that were forwarded in this iteration.
  void Flush();
  /// Opens the channels that wait for a primary, and gives up on those that have timed out.
  void Retry();
  /// Makes the next retry wake the clients that wait for a primary or for the topology.
  void WakePausedSoon() {
    holds_paused_ = true;
    RetrySoon();
  }

 private:
  bool SyncTracking(ClientState& client) override;
  [[nodiscard]] bool HoldsPushes(ClientState& client) override;
  bool ListenToAll(const ClientState& client);
  void ForEachChannelTo(ShardId shard, FunctionRef<void(PrimaryChannel&)> visit);
  void CheckWritesToGone(ShardId shard);
  void AwaitPrimary(PrimaryChannel& channel);
  void RetrySoon();
  void RepeatReads();

  Scheduler& scheduler_;
  ServerControl& control_;
  Primaries& primaries_;
  const std::unique_ptr<Timer> retry_timer_;
  Gatherer gatherer_;
  ChannelContext context_;
  std::unordered_map<uint64_t, std::unique_ptr<ClientRoute>> routes_;  // by the client's id
  std::vector<PrimaryChannel*> waiting_;  // waiting for a primary or a slot's owner
  std::set<ShardId> late_shards_;         // whose former primaries may still send replies
  bool holds_paused_ = false;             // see WakePausedSoon
  bool retry_due_ = false;                // whether retry_timer_ is running
  int64_t changed_us_ = 0;                // when a primary or the owner of a slot changed last
  int64_t leave_us_ = 0;                  // when EndIdle is due
};

}  // namespace cloakroom
