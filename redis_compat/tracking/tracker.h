#pragma once

#include <cstdint>
#include <memory>
#include <set>

#include "redis_compat/command/client_state.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The state of a client with CLIENT TRACKING ON.
struct Tracker : TrackingMode {
  enum class Request : uint8_t { kOther, kTrackedRead, kWait };

  ClientState* client = nullptr;
  std::shared_ptr<const AclUser> rights;  // as of when the cache was last empty

  // In a cluster.
  bool has_read = false;         // since its cache was last dropped
  bool has_read_here = false;    // this node executed a read since then
  bool uses_primaries = false;   // another node has tracked reads for it
  std::set<ShardId> flushed_by;  // shards whose flush the last cache drop covered
  Request last_forwarded = Request::kOther;
  TimeMs starts_until_ms = 0;  // steady time; 0: CLIENT TRACKING is not waiting for primaries

  /// Whether the keys that the current command reads are tracked.
  [[nodiscard]] bool tracks_reads() const {
    return !bcast && (optin ? caching : !(optout && caching));
  }
};

/// nullptr: tracking is off.
[[nodiscard]] inline Tracker* TrackerOf(const ClientState& client) {
  return static_cast<Tracker*>(client.tracking);
}

/// The client's tracker if other shards' primaries also track for it, otherwise nullptr.
[[nodiscard]] inline Tracker* ClusterTrackerOf(const ClientState& client) {
  return client.origin.cluster_aware || client.origin.is_forwarded ? nullptr : TrackerOf(client);
}

/// Whether `client` may have its invalidations sent to `target`, which may be nullptr.
[[nodiscard]] inline bool MayRedirect(const ClientState& client, const ClientState* target) {
  return target != nullptr && !target->origin.is_forwarded &&
         (client.auth.rights == nullptr || client.auth.user == target->auth.user);
}

/// The interface that tracking needs from a cluster node's forwarding.
class TrackingRoutes {
 public:
  virtual ~TrackingRoutes() = default;

  /// Sends the client's current mode and account to the primaries. No request may be in flight.
  ///   returns  whether all primaries that must broadcast to the client have confirmed
  virtual bool SyncTracking(ClientState& client) = 0;
  /// Whether a push must wait for forwarded replies. If so, Invalidations::Deliver is called when
  /// more of them have arrived.
  [[nodiscard]] virtual bool HoldsPushes(ClientState& client) = 0;
};

}  // namespace cloakroom
