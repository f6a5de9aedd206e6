#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/pubsub.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/turn.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/jobs/copy_out_jobs.h"
#include "redis_compat/jobs/redis_primary.h"
#include "redis_compat/server/slide_batching.h"
#include "store/base/result.h"
#include "store/replication/replication.h"
#include "store/replication/standalone_role.h"

namespace cloakroom {

/// Where the state of a server comes from, and where it goes: its primary, which may be a Redis,
/// its replicas, and the Redis that it copies out to. Keeps option replicaof in step with the role.
class ServerReplication final : public ReplicationControl, private PublishObserver {
 public:
  struct Parts {
    Config& config;
    Dispatcher& dispatcher;
    Turn& turn;
    Clients& clients;
    const Accounts& accounts;
    Replication* replication;       // nullptr: the server has no network for that
    const ClusterControl* cluster;  // nullptr: no cluster decides about the role
  };
  /// `run_id` names this process. `failed` is called when the server cannot go on.
  ServerReplication(const ServerEnv& env, const Parts& parts, std::string run_id,
                    std::function<void(const Error& error)> failed);

  /// Hands the options to the links. Called when options or users have changed.
  void ApplyOptions();
  /// Called when the state is loaded. Until then the server cannot be promoted.
  void OnLoaded() { is_loaded_ = true; }
  /// Tells the dispatcher and the own replicas of a replica how old its state may be. The
  /// dispatcher refuses reads as replica-max-lag and replica-serve-stale-data say. Called before
  /// each turn.
  void NoteLag();
  /// Sends a turn's records to the replicas, ahead of replies that do not wait for the log.
  void SendRecords();
  /// Receives from the primary, and sends to the replicas and the copy. Called after each turn.
  ///   returns  whether there is more to do at once
  [[nodiscard]] bool Step();
  /// Called ten times a second.
  void Housekeep();
  /// Closes all connections to other servers.
  void Stop();

  [[nodiscard]] CopyOutJobs& copy_out() { return copy_out_; }
  /// nullptr: a cluster gives the server its role, or it has no network for that.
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
  [[nodiscard]] TimeMs LagMs() const;
  void OnPublished(std::string_view channel, std::string_view payload, bool sharded) override;

  ServerEnv env_;
  Config& config_;
  Turn& turn_;
  Dispatcher& dispatcher_;
  Shard& shard_;
  const Accounts& accounts_;
  Replication* const replication_;
  const ClusterControl* const cluster_;
  const std::function<void(const Error& error)> failed_;
  bool is_loaded_ = false;
  std::unique_ptr<StandaloneRole> standalone_;
  std::unique_ptr<RedisPrimary> redis_;  // nullptr: the primary, if there is one, is no Redis
  CopyOutJobs copy_out_;
  SlideBatching slides_{env_.scheduler, dispatcher_};
};

}  // namespace cloakroom
