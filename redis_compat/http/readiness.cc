#include "redis_compat/http/readiness.h"

#include <fmt/format.h>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_health.h"

namespace cloakroom {
namespace {

/// Returns the reason why this replica is not ready to serve reads, or "" if it is ready.
std::string WhyReplicaNotReady(const ReplicationStatus& status, Dispatcher& dispatcher) {
  const bool linked = status.link == ReplicationStatus::Link::kConnected;
  if (!linked && dispatcher.shard().blank())
    return "this replica has no data yet: it is waiting for its primary";
  const RoleLimits::Lag& lag = dispatcher.gate().role_limits().lag;
  if (lag.cut_off)
    return "this replica has no link to its primary, and replica-serve-stale-data is no";
  if (lag.max_ms > 0 && lag.behind_ms > lag.max_ms)
    return fmt::format("this replica is {} ms behind its primary, and replica-max-lag is {}",
                       lag.behind_ms, lag.max_ms);
  return {};
}

}  // namespace

std::string DescribeDiskFault(const DiskStatus& status) {
  if (const Result<void> responds = status.CheckDiskResponds(); !responds)
    return responds.error().message;
  if (status.disk_state == DiskState::kOk) return {};
  return "the disk is full or failing: " + status.disk_error;
}

std::string WhyNotReady(ServerControl& server, Dispatcher& dispatcher) {
  if (server.process.metrics().stopping) return "the server is stopping";
  const Shard& shard = dispatcher.shard();
  const PersistenceStatus status = server.persistence.status();
  // Stay ready if the disks of all nodes are impaired. Removing every node from the load balancer
  // would also break the commands that still work.
  if (status.disk_state != DiskState::kOk &&
      (status.disk_blocks_replies || server.cluster == nullptr ||
       !server.cluster->Health().all_disks_impaired))
    return DescribeDiskFault(status);
  if (shard.loading()) {
    if (!status.loading) return "this replica is receiving the data of its primary";
    return fmt::format("loading the data: {} of {} bytes", status.loaded_bytes, status.total_bytes);
  }
  if (dispatcher.busy()) return "a slow script is running, and other clients get BUSY";
  if (ClusterControl* const cluster = server.cluster) return cluster->Health().why_not_ready;
  return shard.following() ? WhyReplicaNotReady(server.replication.status(), dispatcher)
                           : std::string();
}

}  // namespace cloakroom
