#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "store/cluster/links/link_handshake.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"
#include "store/env/side_loop.h"

namespace cloakroom {

class BusySender;
struct LoopPulse;

/// Has a second thread notify other nodes while this node's event loop is busy, and of the running
/// request. This class is the main loop's half, and BusySender is the other.
class Watchdog {
 public:
  /// Precondition: `side` has started, and outlives this object.
  Watchdog(Clock& clock, Scheduler& scheduler, SideLoop& side);
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  /// Sets the nodes to notify. Call it when the topology or the identity has changed.
  void Configure(const Topology& topology, LinkIdentity self, uint64_t run);

  /// Records the bytes of the request that the loop is executing. Empty: none.
  void SetRunningRequest(std::string_view request);
  /// Records that the request with this fingerprint has stalled a node. Ignores 0.
  void AddSuspect(uint64_t fingerprint);
  /// Whether `request` has recently stalled a node, which may be this one.
  [[nodiscard]] bool IsSuspect(std::string_view request) const;

 private:
  void Beat();

  Clock& clock_;
  SideLoop& side_;
  const std::shared_ptr<LoopPulse> pulse_;
  const std::shared_ptr<std::unique_ptr<BusySender>> sender_;  // used only on the side loop
  const std::unique_ptr<Timer> timer_;
  TimeMs suspect_ms_ = 0;                 // how long a request stays a suspect
  std::map<uint64_t, int64_t> suspects_;  // expiry times by fingerprint
};

}  // namespace cloakroom
