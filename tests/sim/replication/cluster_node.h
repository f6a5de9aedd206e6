#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/server_control.h"
#include "redis_compat/server/server.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"
#include "store/replication/standalone_role.h"
#include "store/shard/shard.h"
#include "tests/support/fake_process.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {

/// Options of the processes of a cluster.
struct ClusterNodeOptions {
  size_t node = 0;  // number of the node in the cluster
  Persistence::Options persistence;
  Replication::Options replication;
  // Size of the records that stay in memory after each turn.
  uint64_t backlog_bytes = uint64_t{1} << 20;
  int64_t tick_us = 0;  // time between two readings of the clock
};

/// A process of a cluster: a whole server on a simulated machine. It ends when it is destroyed.
class ClusterProcess {
 public:
  static constexpr uint32_t kDatabases = 2;
  static constexpr std::string_view kDirectory = "/data";

  /// `turned` is called after each turn. Records are made and applied in turns only.
  ClusterProcess(SimCluster::Machine& machine, SimDisk& disk, SeededRandom& random,
                 const ClusterNodeOptions& options, std::function<void()> turned);
  ~ClusterProcess();
  ClusterProcess(const ClusterProcess&) = delete;
  ClusterProcess& operator=(const ClusterProcess&) = delete;

  /// Loads the state from the disk.
  [[nodiscard]] Result<void> Load() { return persistence.LoadNow(); }
  /// Begins to serve, as a primary or as a replica of `primary`.
  [[nodiscard]] Result<void> Begin(const std::optional<PeerAddress>& primary);

  // What a client can do with REPLICAOF and PROMOTE.
  /// Makes this node a primary. Returns false if it applies held back records first.
  [[nodiscard]] Result<bool> Promote() { return server_->control().replication.Promote({}); }
  void Follow(const PeerAddress& primary) {
    static_cast<void>(server_->control().replication.ReplicaOf(primary.host, primary.port));
  }

  [[nodiscard]] bool is_primary() const { return !replication.is_replica(); }
  /// Precondition: Begin was called.
  [[nodiscard]] StandaloneRole& role() const { return *server_->standalone(); }
  [[nodiscard]] FailoverState failover() const {
    return server_ == nullptr ? FailoverState::kNone : role().failover();
  }

  Shard shard;
  Persistence persistence;
  Replication replication;
  std::string failure;  // not empty: a sync has failed, and the process must stop

 private:
  class Loop;

  SimCluster::Machine& machine_;
  SimDisk& disk_;
  SeededRandom& random_;
  const ClusterNodeOptions options_;
  const std::function<void()> turned_;
  FakeProcess process_;
  std::unique_ptr<Loop> loop_;
  std::unique_ptr<Server> server_;
};

}  // namespace cloakroom
