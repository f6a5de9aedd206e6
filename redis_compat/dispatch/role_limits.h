#pragma once

#include "store/base/time.h"

namespace cloakroom {

/// The replication state that makes a node refuse commands. Updated every event-loop iteration.
struct RoleLimits {
  /// Whether writes are refused because there are fewer replicas than min-replicas-to-write.
  bool lacks_replicas = false;

  /// A replica's lag. Unused on a primary.
  struct Lag {
    TimeMs behind_ms = 0;  // how far this replica is behind its primary
    TimeMs max_ms = 0;     // replica-max-lag, beyond which reads are refused; 0: no limit
    bool cut_off = false;  // reads are refused as long as the primary cannot be reached
  };
  Lag lag;

  /// Outside a cluster, a replica that has lost its primary for this long does not read sessions,
  /// because it may lack a logout.
  static constexpr TimeMs kLostMaxMs = 3000;
  bool refuses_sessions = false;  // unused on a primary
};

}  // namespace cloakroom
