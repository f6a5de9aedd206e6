#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "store/base/time.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/node/reach_checks.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Delays a shutdown until this node has handed over, or cannot expect to do so.
class Departure {
 public:
  /// How long a handover may take once there is a successor.
  static constexpr TimeMs kLeaveMs = 1700;

  /// The other parts of the node. They outlive this one.
  struct Parts {
    Clock& clock;
    Scheduler& scheduler;
    ClusterMember& member;
    NodeLinks& links;
    ReachChecks& reach;
    std::function<bool()> runs_script;
  };
  explicit Departure(const Parts& parts) : parts_(parts) {}

  /// Starts handing over. `then` is called from the loop when this node has no role any more, or
  /// has given up.
  ///   limit_ms  how long it may take while a running replica is not yet in sync, or not yet
  ///             reachable for all nodes. Otherwise it takes at most kLeaveMs
  ///   returns   false: there is nothing to hand over, or it was tried already. `then` is not
  ///   called
  [[nodiscard]] bool Begin(TimeMs limit_ms, std::function<void()> then);
  /// Whether only the time for one handover is left. Any in-sync replica is then good enough,
  /// because a failover would promote it too, and could lose writes.
  [[nodiscard]] bool is_urgent() const {
    return timer_ != nullptr && parts_.clock.MonotonicUs() >= urgent_us_;
  }
  /// Whether the successors may not have been checked yet. A script would delay the handover.
  [[nodiscard]] bool has_just_begun() const {
    constexpr int64_t kCheckUs = 500'000;
    return timer_ != nullptr && parts_.clock.MonotonicUs() - began_us_ < kCheckUs;
  }
  [[nodiscard]] bool has_handed_over() const { return timer_ != nullptr && !parts_.member.leads(); }

 private:
  [[nodiscard]] bool AwaitsSuccessor() const;
  [[nodiscard]] bool Step();

  const Parts parts_;
  std::unique_ptr<Timer> timer_;  // nullptr: no shutdown has begun
  int64_t began_us_ = 0;
  int64_t urgent_us_ = 0;   // when the wait for a better successor ends
  int64_t awaited_us_ = 0;  // when a successor was last awaited
};

}  // namespace cloakroom
