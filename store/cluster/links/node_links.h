#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/links/link_failure_log.h"
#include "store/cluster/links/link_greeting.h"
#include "store/cluster/links/link_handshake.h"
#include "store/cluster/links/message_peer.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

/// The connections between this node and the rest of its cluster, all through the cluster port.
/// They use TLS if the cluster has a secret, and are limited to this machine otherwise.
///
/// Must not be destroyed from one of its own events. The results of Open, and the streams that it
/// has handed out, may outlive it.
class NodeLinks {
 public:
  /// Must outlive this object and its streams.
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
    TlsLayer& tls;
    Random& random;
  };
  struct Options {
    NodeId node = kNoNode;
    /// The advertised address. The host defaults to a connection's source, the port to `port()`.
    PeerAddress address{};
    std::vector<ListenAddress> listen{};
    std::optional<TlsContext> tls{};  // derived from the cluster's secret
  };
  struct Events {
    /// A message has arrived. `from` is always valid as the address for a reply.
    std::function<void(const PeerAddress& from, std::string_view message)> received{};
    /// A node has connected for replication or commands. Set the stream's events immediately.
    std::function<void(NodeConnection connection)> accepted{};
  };
  /// A connection for messages.
  struct Link {
    NodeId peer = kNoNode;
    PeerAddress address;
    bool outgoing = false;    // opened by this node
    TimeMs made_ms = 0;       // the wall-clock time when the link was made
    size_t queued_bytes = 0;  // bytes waiting to be sent
  };

  static constexpr size_t kMessageBytesMax = MessageLink::kMessageBytesMax;

  NodeLinks(const Env& env, Options options, Events events);
  ~NodeLinks();
  NodeLinks(const NodeLinks&) = delete;
  NodeLinks& operator=(const NodeLinks&) = delete;

  /// Listens on all configured addresses.
  ///   errors  kInvalid  there is no secret, and an address can be reached from other machines
  ///           those of Network::Listen
  [[nodiscard]] Result<void> Start();
  /// The port of the first listener. 0: there is none.
  [[nodiscard]] uint16_t port() const;

  /// Sends a message, immediately if there is a connection. Delivery is not guaranteed. Without a
  /// connection, messages are queued for a few seconds, and the oldest are dropped on overflow.
  ///   message  at most kMessageBytesMax. A longer one is dropped and logged
  void Send(const PeerAddress& to, std::string message);

  /// Connects to a node like Network::Connect, with a timeout of LinkHandshake::kLimitMs.
  ///   expected  the required peer; kNoNode: any node but this one
  ///   errors    kInvalid      the node has connected to itself
  ///             kUnavailable, kDamaged  any other failure, with a message for the log
  [[nodiscard]] ConnectingPtr Open(const PeerAddress& to, NodeId expected, LinkUse use,
                                   std::function<void(Result<StreamPtr>)> done);

  void SetCluster(uint64_t cluster) { shared_.self.cluster = cluster; }
  /// Changes the advertised address.
  void SetAddress(const PeerAddress& address) {
    if (address != shared_.self.address)
      vacant_address_ = std::exchange(shared_.self.address, address);
  }
  /// Whether another process may have this node's id: one was detected, or the topology lists the
  /// node at a different address that has not been probed yet.
  [[nodiscard]] bool MayBeDuplicate() const;
  [[nodiscard]] const LinkIdentity& identity() const { return shared_.self; }
  [[nodiscard]] DuplicateNodeGuard& namesakes() const { return *shared_.self.namesakes; }
  [[nodiscard]] BuildGuard& builds() const { return *shared_.self.builds; }
  /// Tells both guards the newest topology.
  void Learn(const Topology& topology) const {
    namesakes().Learn(topology);
    builds().Learn(topology);
  }
  /// Replaces the secret. Existing connections keep the old one.
  void SetTls(TlsContext tls) { shared_.self.tls = std::move(tls); }

  [[nodiscard]] std::vector<Link> links() const;
  /// The memory of what waits to be sent to all nodes, with or without a connection.
  [[nodiscard]] size_t QueuedBytes() const;
  /// Why messages do not reach the node at `to`. The message is empty if no failure is known.
  [[nodiscard]] Error TroubleWith(const PeerAddress& to) const;

 private:
  class NoticeReceiver;
  struct ByAddress {
    bool operator()(const PeerAddress& a, const PeerAddress& b) const {
      return a.port != b.port ? a.port < b.port : a.host < b.host;
    }
  };

  void Accept(StreamPtr stream);
  void Accepted(const std::string& host, Result<NodeConnection> made);
  [[nodiscard]] MessagePeer& PeerAt(const PeerAddress& address);
  void Maintain();
  void CallOwnAddress(int64_t now_us);

  Env env_;
  std::vector<ListenAddress> listen_;
  Events events_;
  std::array<char, size_t{64} << 10> space_;
  MessagePeer::Shared shared_;
  LinkFailureLog refusals_;  // logs refused incoming connections
  std::vector<ListenerPtr> listeners_;
  std::list<std::unique_ptr<LinkHandshake>> handshakes_;  // incoming
  std::map<PeerAddress, std::unique_ptr<MessagePeer>, ByAddress> peers_;
  std::map<NodeId, std::unique_ptr<NoticeReceiver>> notices_;
  std::unique_ptr<Timer> timer_;
  int64_t maintained_us_ = 0;
  ConnectingPtr self_call_;
  PeerAddress called_address_;
  int64_t self_call_us_ = 0;
  PeerAddress vacant_address_;  // an address of this node that needs no further probe
  bool in_event_ = false;
};

}  // namespace cloakroom
