#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/client_pause.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/connections/monitors.h"
#include "redis_compat/connections/peer_nodes.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/turn.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/env/network.h"
#include "store/replication/replication.h"

namespace cloakroom {

/// Owns the connections of all clients. Accepts up to maxclients of them, and closes those that are
/// idle for too long. The turn serves them.
///
/// A few connections are accepted above maxclients, because the peer may be a replica. The turn
/// closes such a connection if its first request is not that of a replica.
class Clients final : public ClientControl {
 public:
  /// `replication` is nullptr if the server has none.
  Clients(const ServerEnv& env, Turn& turn, Dispatcher& dispatcher, const Settings& settings,
          Accounts& accounts, Replication* replication);
  ~Clients() override;
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  /// Makes a client of a new connection, or refuses it. It counts from now on, also while its
  /// TLS handshake is under way.
  ///   cluster_aware  see ClientState
  void Accept(StreamPtr stream, TlsMode tls_mode, bool cluster_aware);
  /// Makes a client of a channel that another node has opened for it. It is never refused.
  ClientState& AcceptForwarded(StreamPtr stream, const ClientGreeting& greeting);
  /// Takes another node of the cluster, which will say REPLICATE. It is never refused.
  void AcceptNode(StreamPtr stream);
  /// Called when this node is not the primary any more, or stops. The other nodes learn which
  /// requests were executed.
  void EndForwarded();
  /// Destroys a connection that has ended. The turn calls this.
  void Destroy(Connection& connection);
  /// Checks some of the clients, so that each is checked about once a second. Closes those that
  /// exceed an output limit or a timeout, or do not take their last replies. Also closes
  /// connections above maxclients that have not become replicas in time. Called ten times a second.
  void Housekeep();

  /// Fails the next EXEC of each client that watches keys.
  void DirtyWatches();
  /// Begins or ends the pause of writes for a failover. The caller resumes the waiting clients.
  void HoldWrites(bool held) { pause_.HoldWrites(held); }

  // ClientControl
  void ForEach(FunctionRef<void(ClientState&)> visit) override;
  [[nodiscard]] ClientState* Find(uint64_t id) override;
  size_t Kill(const ClientFilter& filter, const ClientState& self) override;
  void Push(ClientState& client, std::string_view message) override;
  bool Unblock(uint64_t id, bool with_error) override;
  void Pause(PauseMode mode, TimeMs until_ms) override;
  void Unpause() override { pause_.End(); }
  [[nodiscard]] PauseMode paused() const override { return pause_.mode(); }
  [[nodiscard]] bool HasMonitors() const override { return !monitors_.empty(); }
  void StartMonitor(ClientState& client) override;
  void FeedMonitors(std::string_view line) override { monitors_.Feed(line); }

  /// The number of connections, with those above maxclients.
  [[nodiscard]] size_t size() const { return connections_.size(); }
  /// The number of clients that are connected to other nodes. They do not count for maxclients.
  [[nodiscard]] size_t forwarded() const { return forwarded_; }
  /// The number of connections above maxclients.
  [[nodiscard]] size_t over_limit() const { return over_limit_.size(); }
  /// How many bytes of replies are not sent yet, and of requests that the primary has not answered.
  [[nodiscard]] size_t UnsentBytes() const;
  /// How many clients have a command that is blocked or postponed. O(clients).
  [[nodiscard]] size_t CountWaiting() const;

 private:
  Connection& Add(StreamPtr stream);
  void Secured(uint64_t id, const TlsPeer& peer);
  void VisitSome();
  void Visit(Connection& connection, TimeMs now);
  void RefuseOverLimit();

  Turn& turn_;
  Dispatcher& dispatcher_;
  const Settings& settings_;
  Accounts& accounts_;
  const Replication* const replication_;
  ServerTls* const tls_;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;  // by id, so the oldest is first
  std::vector<Connection*> over_limit_;                          // few, and not for long
  size_t forwarded_ = 0;                                         // see forwarded()
  uint64_t next_id_ = 1;
  uint64_t visited_id_ = 0;  // the client that VisitSome has visited last
  PeerNodes peers_;
  Monitors monitors_;
  ClientPause pause_;
};

}  // namespace cloakroom
