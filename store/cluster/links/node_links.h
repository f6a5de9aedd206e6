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
#include "store/cluster/links/link_greeting.h"
#include "store/cluster/links/link_handshake.h"
#include "store/cluster/links/link_troubles.h"
#include "store/cluster/links/message_peer.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

/// The connections between this node and the others of its cluster. They all go to one port of each
/// node. With a secret they use TLS. Without one they stay on this machine.
///
/// It must not be destroyed within one of its events. What Open has returned, and the streams that
/// it has given away, may outlive it.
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
    /// Where others reach this node. Without a host: where its connections come from. Without a
    /// port: port().
    PeerAddress address{};
    std::vector<ListenAddress> listen{};
    std::optional<TlsContext> tls{};  // made of the cluster's secret
  };
  struct Events {
    /// A message has arrived. `from` can be given to Send for an answer, whoever it is.
    std::function<void(const PeerAddress& from, std::string_view message)> received{};
    /// A node has connected for another use than messages. The stream's events must be set at once.
    std::function<void(NodeConnection connection)> accepted{};
  };
  /// A connection for messages.
  struct Link {
    NodeId peer = kNoNode;
    PeerAddress address;
    bool outgoing = false;    // made by this node
    TimeMs made_ms = 0;       // by the wall clock
    size_t queued_bytes = 0;  // not sent yet
  };

  static constexpr size_t kMessageBytesMax = MessageLink::kMessageBytesMax;

  NodeLinks(const Env& env, Options options, Events events);
  ~NodeLinks();
  NodeLinks(const NodeLinks&) = delete;
  NodeLinks& operator=(const NodeLinks&) = delete;

  /// Listens at all addresses.
  ///   errors  kInvalid  there is no secret, and an address can be reached from other machines
  ///           those of Network::Listen
  [[nodiscard]] Result<void> Start();
  /// The port of the first listener. 0: there is none.
  [[nodiscard]] uint16_t port() const;

  /// Sends a message as soon as possible: in this call, if there is a connection. It may be lost.
  /// While there is no connection, messages wait for some seconds, and new ones displace old ones.
  ///   message  at most kMessageBytesMax. A longer one is dropped and logged
  void Send(const PeerAddress& to, std::string message);

  /// Connects to a node, with the promises of Network::Connect. An attempt takes at most
  /// LinkHandshake::kLimitMs.
  ///   expected  whom to accept; kNoNode: any node but this one
  ///   errors    kInvalid      the address has led back to this node
  ///             kUnavailable, kDamaged  any other reason, in words for the log
  [[nodiscard]] ConnectingPtr Open(const PeerAddress& to, NodeId expected, LinkUse use,
                                   std::function<void(Result<StreamPtr>)> done);

  /// Tells in which cluster this node is.
  void SetCluster(uint64_t cluster) { shared_.self.cluster = cluster; }
  /// Changes where others reach this node.
  void SetAddress(const PeerAddress& address) {
    if (address != shared_.self.address)
      vacant_home_ = std::exchange(shared_.self.address, address);
  }
  /// Whether another process is this node, or may be: the topology has the node at another address,
  /// and it is not known yet that nobody answers there.
  [[nodiscard]] bool MayBeSecond() const;
  [[nodiscard]] const LinkIdentity& identity() const { return shared_.self; }
  [[nodiscard]] Namesakes& namesakes() const { return *shared_.self.namesakes; }
  /// Replaces the secret. Connections that exist keep the old one.
  void SetTls(TlsContext tls) { shared_.self.tls = std::move(tls); }

  [[nodiscard]] std::vector<Link> links() const;
  /// Why messages do not reach the node at `to`. Empty: they do, as far as is known.
  [[nodiscard]] std::string TroubleWith(const PeerAddress& to) const;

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
  void CallHome(int64_t now_us);

  Env env_;
  std::vector<ListenAddress> listen_;
  Events events_;
  std::array<char, size_t{64} << 10> space_;
  MessagePeer::Shared shared_;
  LinkTroubles refusals_;  // of peers that have connected
  std::vector<ListenerPtr> listeners_;
  std::list<std::unique_ptr<LinkHandshake>> handshakes_;  // of peers that have connected
  std::map<PeerAddress, std::unique_ptr<MessagePeer>, ByAddress> peers_;
  std::map<NodeId, std::unique_ptr<NoticeReceiver>> notices_;
  std::unique_ptr<Timer> timer_;
  int64_t maintained_us_ = 0;
  ConnectingPtr calling_home_;
  PeerAddress called_home_;
  int64_t called_home_us_ = 0;
  PeerAddress vacant_home_;  // the call there has ended
  bool in_event_ = false;
};

}  // namespace cloakroom
