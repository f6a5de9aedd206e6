#pragma once

#include "store/base/time.h"

namespace cloakroom {

/// Which commands a node refuses because of the state of its replication. The server renews this
/// in each turn.
struct RoleLimits {
  /// Whether writes are refused because fewer replicas follow than min-replicas-to-write asks for.
  bool lacks_replicas = false;

  /// It counts only while the shard follows a primary.
  struct Lag {
    TimeMs behind_ms = 0;  // how far this replica is behind its primary
    TimeMs max_ms = 0;     // replica-max-lag, beyond which reads are refused; 0: no limit
    bool cut_off = false;  // reads are refused as long as the primary cannot be reached
  };
  Lag lag;
};

}  // namespace cloakroom
