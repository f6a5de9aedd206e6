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
class Turn;
struct ServerControl;
struct ServerEnv;
struct ServerSetup;
struct Settings;

/// Serves one shard to clients. It owns the parts that do the work, connects them, and gives each
/// its share of a turn. The parts are known to server.cc alone, so that whoever runs a server does
/// not compile their headers.
class Server {
 public:
  /// `persistence` keeps the shard on disk. `replication` connects it with other nodes. Both are
  /// optional.
  /// `cluster` decides about the role of this server. nullptr: the server stands alone.
  [[nodiscard]] static std::unique_ptr<Server> Make(const ServerEnv& env, ServerSetup&& setup,
                                                    const Registry& registry, Shard& shard,
                                                    Persistence* persistence = nullptr,
                                                    Replication* replication = nullptr,
                                                    ClusterNode* cluster = nullptr);
  virtual ~Server() = default;

  /// Opens the listeners and begins to load the state from disk. A small state is loaded when this
  /// returns. A large one is loaded in the turns that follow, in which clients get the error
  /// LOADING.
  ///   errors  those of Listeners::Open, and of Persistence
  [[nodiscard]] virtual Result<void> Start() = 0;
  /// `ready` is called when the state is loaded, from Start or from a turn.
  virtual void OnReady(std::function<void()> ready) = 0;
  /// `failed` is called when the state cannot be loaded, or the log cannot be synced. The owner
  /// must end the process. No more replies are sent.
  virtual void OnFailed(std::function<void(const Error& error)> failed) = 0;

  /// Stops the server: it closes the listeners and executes no more requests. Clients have
  /// shutdown-timeout to take their last replies.
  virtual void Stop() = 0;
  /// Saves an image if the options ask for one, then stops. If that fails, the server goes on. This
  /// is what SIGTERM does.
  virtual void SaveAndStop() = 0;
  /// `stopped` is called when the server has stopped, from a turn or a timer.
  virtual void OnStopped(std::function<void()> stopped) = 0;

  // In a cluster. A ClusterNode calls these by itself. Not to be called during a turn.

  /// Makes this server a node of a cluster. Until PrimaryChanged is called, another node is taken
  /// for the primary. Called before Start.
  ///   cluster  what commands ask of the cluster; outlives this object
  ///   open     opens a channel to the primary: see Forwarding::Open
  virtual void JoinCluster(
      ClusterControl& cluster,
      std::function<StreamPtr(ShardId shard, std::string_view greeting)> open) = 0;
  /// Called when another node than before is the primary, or when there is none any more.
  ///   is_here  whether this node is the primary
  virtual void PrimaryChanged(bool is_here) = 0;
  /// Accepts a channel that another node has opened for one of its clients.
  virtual void AcceptForwarded(StreamPtr stream, std::string_view greeting) = 0;

  // The parts.

  [[nodiscard]] virtual ServerControl& control() = 0;
  [[nodiscard]] virtual const Settings& settings() const = 0;
  [[nodiscard]] virtual Dispatcher& dispatcher() = 0;
  [[nodiscard]] virtual Turn& turn() = 0;
  [[nodiscard]] virtual const Clients& clients() const = 0;
  [[nodiscard]] virtual const Listeners& listeners() const = 0;
  /// nullptr: this server is in no cluster.
  [[nodiscard]] virtual Forwarding* forwarding() = 0;
  /// nullptr: a cluster gives this server its role, or it has no replication.
  [[nodiscard]] virtual StandaloneRole* standalone() = 0;
};

}  // namespace cloakroom
