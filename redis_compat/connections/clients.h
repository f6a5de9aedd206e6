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
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/connections/monitors.h"
#include "redis_compat/connections/peer_nodes.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/env/network.h"
#include "store/replication/replication.h"

namespace cloakroom {

/// Owns all client connections, accepts up to maxclients of them, and closes idle ones. Iteration
/// executes their requests.
///
/// A few connections are accepted above maxclients, because the peer may be a replica. Such a
/// connection is closed unless its first request comes from a replica.
class Clients final : public ClientControl {
 public:
  /// `replication` is nullptr if the server has none.
  Clients(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
          const Settings& settings, Accounts& accounts, Replication* replication);
  ~Clients() override;
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  /// Accepts or refuses a new connection. It counts for maxclients even during its TLS handshake.
  ///   cluster_aware  see ClientState::Origin
  void Accept(StreamPtr stream, TlsMode tls_mode, bool cluster_aware);
  /// Creates the client for a channel from a forwarding node. It is never refused.
  ClientState& AcceptForwarded(StreamPtr stream, const ClientGreeting& greeting);
  /// Accepts another node of the cluster, which will send REPLICATE. It is never refused.
  void AcceptNode(StreamPtr stream);
  /// Closes all forwarded clients, when this node stops or is no longer the primary. The forwarding
  /// nodes learn which requests were executed.
  void EndForwarded();
  /// Destroys a closed connection. Called by Iteration.
  void Destroy(Connection& connection);
  /// Called ten times a second to check a tenth of the clients. Closes those that exceed an output
  /// limit or a timeout, or do not read their last replies. Also closes connections above
  /// maxclients that have not become replicas in time.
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

  /// The number of connections, including those above maxclients.
  [[nodiscard]] size_t size() const { return connections_.size(); }
  /// The number of clients forwarded by other nodes. They do not count for maxclients.
  [[nodiscard]] size_t forwarded() const { return forwarded_; }
  /// The number of connections above maxclients.
  [[nodiscard]] size_t over_limit() const { return over_limit_.size(); }
  /// The total size of unsent replies and unanswered forwarded requests.
  [[nodiscard]] size_t UnsentBytes() const;
  /// How many clients have a command that is blocked or postponed. O(clients).
  [[nodiscard]] size_t CountWaiting() const;

 private:
  Connection& Add(StreamPtr stream);
  void Secured(uint64_t id, const TlsPeer& peer);
  void VisitSome();
  void Visit(Connection& connection, TimeMs now);
  void RefuseOverLimit();

  Iteration& iteration_;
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
