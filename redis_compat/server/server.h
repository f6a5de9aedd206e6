#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

class ClusterControl;
class ClusterNode;
class Clients;
class Dispatcher;
class Forwarding;
class Listeners;
class Persistence;
class Registry;
class Replication;
class Shard;
class StandaloneRole;
class Iteration;
struct ServerControl;
struct ServerEnv;
struct ServerSetup;
struct Settings;

/// Serves one shard to clients. Owns the server's components, wires them together, and runs them
/// in each event-loop iteration. This header includes none of theirs, which keeps builds fast.
class Server {
 public:
  /// Creates a server. `persistence` stores the shard on disk, `replication` replicates it, and
  /// `cluster` assigns the server's role. Each is optional.
  [[nodiscard]] static std::unique_ptr<Server> Make(const ServerEnv& env, ServerSetup&& setup,
                                                    const Registry& registry, Shard& shard,
                                                    Persistence* persistence = nullptr,
                                                    Replication* replication = nullptr,
                                                    ClusterNode* cluster = nullptr);
  virtual ~Server() = default;

  /// Opens the listeners and starts loading the data from disk. A small data set is loaded before
  /// this returns. A large one loads over later iterations, during which clients get LOADING.
  ///   errors  from Listeners::Open and Persistence
  [[nodiscard]] virtual Result<void> Start() = 0;
  /// `ready` is called once the data is loaded, from Start or from a later iteration.
  virtual void OnReady(std::function<void()> ready) = 0;
  /// `failed` is called if the data cannot be loaded or the log cannot be synced. The server
  /// sends no more replies, and the owner must exit the process.
  virtual void OnFailed(std::function<void(const Error& error)> failed) = 0;

  /// Closes the listeners and stops executing requests. Clients get shutdown-timeout to read
  /// their pending replies.
  virtual void Stop() = 0;
  /// Handles SIGTERM: saves a snapshot if the options require one, then stops. If saving fails,
  /// the server keeps running.
  virtual void SaveAndStop() = 0;
  /// `stopped` is called once the server has stopped, from an iteration or a timer.
  virtual void OnStopped(std::function<void()> stopped) = 0;

  // Cluster hooks, called by ClusterNode. They must not be called during an iteration.

  /// Makes this server a cluster node. Call before Start. The server assumes that another node
  /// is the primary until PrimaryChanged is called.
  ///   cluster  the commands' interface to the cluster; must outlive this object
  ///   open     opens a channel to a shard's primary; see Forwarding::Open
  virtual void JoinCluster(
      ClusterControl& cluster,
      std::function<StreamPtr(ShardId shard, std::string_view greeting)> open) = 0;
  /// Called when the shard gets a new primary or loses its primary. `is_here` is true if this
  /// node is now the primary.
  virtual void PrimaryChanged(bool is_here) = 0;
  /// Accepts a channel over which another node forwards one client's commands.
  virtual void AcceptForwarded(StreamPtr stream, std::string_view greeting) = 0;

  // The components.

  [[nodiscard]] virtual ServerControl& control() = 0;
  [[nodiscard]] virtual const Settings& settings() const = 0;
  [[nodiscard]] virtual Dispatcher& dispatcher() = 0;
  [[nodiscard]] virtual Iteration& iteration() = 0;
  [[nodiscard]] virtual const Clients& clients() const = 0;
  [[nodiscard]] virtual const Listeners& listeners() const = 0;
  /// Returns nullptr on a standalone server.
  [[nodiscard]] virtual Forwarding* forwarding() = 0;
  /// Returns nullptr in a cluster, or if the server was created without replication.
  [[nodiscard]] virtual StandaloneRole* standalone() = 0;
};

}  // namespace cloakroom
