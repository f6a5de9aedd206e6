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

/// Whether a server with an impaired disk stays ready, because no other could serve its clients
/// better. Removing it from the load balancer would also stop reads and logouts, which still work.
bool IsLastResort(ServerControl& server, const Shard& shard, const DiskStatus& status) {
  if (server.cluster != nullptr) return server.cluster->Health().all_disks_impaired;
  const Durability& durability = shard.durability();
  // After a write error, reads wait for the changes that could not be written.
  const bool serves_reads = durability.CanAccept(0, LogUse::kLogout) ||
                            shard.HasReached(durability.ReadLevel(), shard.last_change());
  return status.disk_state == DiskState::kFull && serves_reads && !shard.following();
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
  if (status.disk_state != DiskState::kOk &&
      (status.disk_blocks_replies || !IsLastResort(server, shard, status)))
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
