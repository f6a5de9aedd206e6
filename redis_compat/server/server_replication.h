#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/events/pubsub.h"
#include "redis_compat/jobs/copy_out_jobs.h"
#include "redis_compat/jobs/redis_primary.h"
#include "redis_compat/server/slide_batching.h"
#include "store/base/result.h"
#include "store/replication/replication.h"
#include "store/replication/standalone_role.h"

namespace cloakroom {

/// Manages a server's replication links: to its primary (which may be Redis), its replicas, and
/// the `copy-out` target. Keeps the `replicaof` option consistent with the server's role.
class ServerReplication final : public ReplicationControl, private PublishObserver {
 public:
  struct Parts {
    Config& config;
    const std::string& config_file;  // empty: there is none
    Dispatcher& dispatcher;
    Iteration& iteration;
    Clients& clients;
    const Accounts& accounts;
    Replication* replication;       // nullptr: replication is unavailable
    const ClusterControl* cluster;  // nullptr on a standalone server
  };
  /// `run_id` identifies this process. `failed` is called on a fatal error.
  ServerReplication(const ServerEnv& env, const Parts& parts, std::string run_id,
                    std::function<void(const Error& error)> failed);

  /// Passes the options to the links. Called when options or accounts change.
  void ApplyOptions();
  /// Called once the data is loaded. The server cannot be promoted before then.
  void OnLoaded() { is_loaded_ = true; }
  /// Records that the configuration file now names `primary`. Fails on disk errors.
  [[nodiscard]] Result<void> RecordConfigured(const std::optional<PeerAddress>& primary);
  /// On a replica, reports the replication lag to chained replicas and to the dispatcher, which
  /// enforces replica-max-lag and replica-serve-stale-data. Called before each iteration.
  void RecordLag();
  /// Sends the iteration's records to the replicas, before replies that do not wait for the log.
  void SendRecords();
  /// Receives from the primary, and sends to the replicas and the `copy-out` target. Called
  /// after each iteration. Returns whether more work is ready.
  [[nodiscard]] bool Step();
  /// Called ten times a second.
  void Housekeep();
  /// Closes all connections to other servers.
  void Stop();

  [[nodiscard]] CopyOutJobs& copy_out() { return copy_out_; }
  /// Returns nullptr in a cluster, or if replication is unavailable.
  [[nodiscard]] StandaloneRole* standalone() { return standalone_.get(); }

  // ReplicationControl
  [[nodiscard]] ReplicationStatus status() const override;
  [[nodiscard]] Result<void> ReplicaOf(std::string_view host, uint16_t port) override;
  [[nodiscard]] Result<bool> Promote(const PromotionPoint& point) override;
  void BeginFailover(const FailoverRequest& request) override;
  [[nodiscard]] Result<void> AbortFailover() override;
  [[nodiscard]] size_t ReplicasAt(uint64_t sequence, bool on_disk) const override;

 private:
  [[nodiscard]] const Settings& settings() const { return config_.settings(); }
  void Wire(const Parts& parts);
  [[nodiscard]] StandaloneRole::Events RoleEvents(const Parts& parts);
  [[nodiscard]] Replication::Options ReplicationOptions() const;
  [[nodiscard]] Result<void> CheckStandsAlone(std::string_view command) const;
  [[nodiscard]] bool StepReplication();
  void FollowRedis();
  [[nodiscard]] CopyOutJobs::Source StateSource() const;
  void CountReplicas();
  void RecordContact();
  [[nodiscard]] Result<void> ReadConfigAgain();
  [[nodiscard]] TimeMs LagMs() const;
  void OnPublished(std::string_view channel, std::string_view payload, bool sharded) override;

  ServerEnv env_;
  Config& config_;
  const std::string config_file_;
  Iteration& iteration_;
  Dispatcher& dispatcher_;
  Shard& shard_;
  const Accounts& accounts_;
  Replication* const replication_;
  const ClusterControl* const cluster_;
  const std::function<void(const Error& error)> failed_;
  bool is_loaded_ = false;
  /// When this server last was a primary, or in sync with one. No value: not since it started.
  std::optional<int64_t> in_sync_us_;
  std::unique_ptr<StandaloneRole> standalone_;
  std::unique_ptr<RedisPrimary> redis_;  // set only while the primary is a Redis server
  CopyOutJobs copy_out_;
  std::unique_ptr<SlideBatching> slides_;  // nullptr if replication_ is
};

}  // namespace cloakroom
