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
  std::shared_ptr<const AclUser> rights;  // the client's, when its cache was last empty

  // In a cluster.
  bool has_read = false;         // since its cache was last dropped
  bool has_read_here = false;    // one of those reads was executed by this node
  bool uses_primaries = false;   // another node has tracked for it
  std::set<ShardId> flushed_by;  // the shards whose flush the last drop has covered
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

/// The tracker of a client for which the primaries of other shards track too, or nullptr.
[[nodiscard]] inline Tracker* ClusterTrackerOf(const ClientState& client) {
  return client.origin.cluster_aware || client.origin.is_forwarded ? nullptr : TrackerOf(client);
}

/// Whether `client` may have its invalidations sent to `target`, which may be nullptr.
[[nodiscard]] inline bool MayRedirect(const ClientState& client, const ClientState* target) {
  return target != nullptr && !target->origin.is_forwarded &&
         (client.auth.rights == nullptr || client.auth.user == target->auth.user);
}

/// What tracking needs from the forwarding of a cluster node.
class TrackingRoutes {
 public:
  virtual ~TrackingRoutes() = default;

  /// Tells the primaries the client's current mode and user. No request may be in flight.
  ///   returns  whether all that must broadcast to it have confirmed that
  virtual bool SyncTracking(ClientState& client) = 0;
  /// Whether a push must wait for forwarded replies. If so, Invalidations::Deliver is called when
  /// more of them have arrived.
  [[nodiscard]] virtual bool HoldsPushes(ClientState& client) = 0;
};

}  // namespace cloakroom
