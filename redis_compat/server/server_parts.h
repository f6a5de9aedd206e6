#pragma once

#include <functional>
#include <memory>
#include <string>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/listening/listeners.h"
#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/events/slow_log.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/jobs/login_key_keeper.h"
#include "redis_compat/jobs/memory_return.h"
#include "redis_compat/jobs/saves.h"
#include "redis_compat/jobs/sweeper.h"
#include "redis_compat/jobs/upkeep_slices.h"
#include "redis_compat/server/absent_replicas.h"
#include "redis_compat/server/account_keeper.h"
#include "redis_compat/server/graceful_shutdown.h"
#include "redis_compat/server/server_options.h"
#include "redis_compat/server/server_process.h"
#include "redis_compat/server/server_replication.h"
#include "redis_compat/server/server_setup.h"
#include "redis_compat/server/server_warnings.h"
#include "store/base/result.h"
#include "store/env/scheduler.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Owns a server's components, and connects them to each other. Only the classes that drive the
/// whole server use this struct. A component gets references to the few others that it needs.
struct ServerParts {
  /// Calls from the components to the server that owns them.
  struct Events {
    std::function<void()> housekeep;                 // housekeeping_timer has fired
    std::function<void()> stop;                      // see Server::Stop
    std::function<void(const Error& error)> failed;  // the data cannot be loaded or persisted
  };

  /// See Server::Make.
  ServerParts(const ServerEnv& its_env, ServerSetup&& setup, const Registry& registry,
              Shard& its_shard, Persistence* its_persistence, Replication* its_replication,
              ClusterNode* its_cluster, const Events& events);
  ServerParts(const ServerParts&) = delete;
  ServerParts& operator=(const ServerParts&) = delete;

  /// Applies the options and connects the persistence. Call once, when the owner can take Events.
  void Connect();
  /// Passes the current options to the components that cache them instead of reading settings().
  void ApplyOptions();
  [[nodiscard]] const Settings& settings() const { return options.settings(); }

  ServerEnv env;
  const std::string directory;
  const std::string run_id;
  Shard& shard;
  Persistence* const persistence;  // nullptr if the server has no persistence
  Replication* const replication;  // nullptr if the server has no replication
  ClusterNode* const cluster;      // the cluster node, or nullptr on a standalone server
  const std::function<void(const Error& error)> give_up;  // Events::failed

  // A member may store a reference to one declared after it, but must not use it in its
  // constructor.
  JobTable jobs;
  SlowLog slow_log;
  ServerOptions options;
  Dispatcher dispatcher;
  LoopMeter meter;
  Iteration iteration;
  AccountKeeper users;
  // Forwards requests to other cluster nodes. It is nullptr on a standalone server.
  std::unique_ptr<Forwarding> forwarding;
  Clients clients;
  Listeners listeners;
  std::unique_ptr<Timer> housekeeping_timer;
  MemoryReturn memory_return;
  UpkeepSlices upkeep;
  Sweeper sweeper;
  Saves saves;
  LoginKeyKeeper login_key;
  ServerReplication role;
  // Tracks replicas that are expected to reconnect. It is nullptr without persistence or
  // replication.
  std::unique_ptr<AbsentReplicas> absent_replicas;
  GracefulShutdown stop;
  ServerProcess process;
  ServerWarnings warnings;
  ServerControl control;

 private:
  void WirePersistence();
  void OnSnapshotEnded();
};

}  // namespace cloakroom
