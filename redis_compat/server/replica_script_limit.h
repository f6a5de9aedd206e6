#pragma once

#include <cstdint>

#include "redis_compat/server/server_parts.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Limits the harm of a slow script on a replica. A replica applies no records or topology changes
/// while a script runs, but the primary continues.
class ReplicaScriptLimit {
 public:
  explicit ReplicaScriptLimit(ServerParts& parts) : parts_(parts) {}

  /// Call in each iteration during a replica's script. Once the script is slow, closes the
  /// connections that expect messages, and kills the script if the cluster has changed or
  /// waits for this replica to take over.
  ///   must_stop  the server is waiting to shut down, which also kills a slow script
  void Enforce(bool must_stop);
  /// Call in each iteration without a script.
  void Reset() { has_closed_listeners_ = false; }

 private:
  void CloseListeners();
  [[nodiscard]] bool IsNeeded(bool is_slow, int64_t run_us) const;
  [[nodiscard]] bool RoutesAreOutdated(const Topology& newest) const;

  ServerParts& parts_;
  // Whether CloseListeners() has already run for the current script.
  bool has_closed_listeners_ = false;
};

}  // namespace cloakroom
