#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/links/build_guard.h"
#include "store/cluster/links/duplicate_node_guard.h"
#include "store/cluster/links/link_greeting.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

/// The identity that a node presents to its peers, and its means of authenticating them.
struct LinkIdentity {
  NodeId node = kNoNode;
  uint64_t run = 0;      // the random id of this process; detects connections to itself
  uint64_t cluster = 0;  // 0: none yet
  PeerAddress address{};
  std::optional<TlsContext> tls{};  // no value: plain TCP, within this machine only
  std::shared_ptr<DuplicateNodeGuard> namesakes{};
  std::shared_ptr<BuildGuard> builds{};  // nullptr: any build is admitted
};

/// A connection that has completed its handshake.
struct NodeConnection {
  LinkUse use{};
  NodeId peer = kNoNode;
  PeerAddress address;      // where the peer can be reached
  NodeId target = kNoNode;  // kForPrimary: the final destination; kNoNode: unspecified
  StreamPtr stream;         // has no event handler yet, and is not reading
  std::shared_ptr<NodeProcess> process{};
};

/// Establishes one outgoing or incoming connection: TCP, TLS, and the exchange of greetings.
class LinkHandshake final : private StreamEvents {
 public:
  struct Env {
    Scheduler& scheduler;
    Network& network;
    TlsLayer& tls;
  };
  struct Target {
    PeerAddress address{};
    NodeId expected = kNoNode;  // kNoNode: any node. For kForPrimary: see NodeConnection::target
    LinkUse use{};
  };
  /// Called once, from the event loop. It may destroy the handshake.
  ///   errors  kInvalid      the node has connected to itself
  ///           kWrongPass    the two nodes seem to have no cluster secret in common
  ///           other codes   any other failure, with a message for the log
  using Done = std::function<void(Result<NodeConnection> made)>;

  static constexpr TimeMs kLimitMs = 5000;  // the timeout for the whole handshake

  LinkHandshake(const Env& env, const LinkIdentity& self, Target target, Done done);
  LinkHandshake(const Env& env, const LinkIdentity& self, StreamPtr accepted, Done done);
  LinkHandshake(const LinkHandshake&) = delete;
  LinkHandshake& operator=(const LinkHandshake&) = delete;

 private:
  LinkHandshake(const Env& env, const LinkIdentity& self, TlsSide side, Done done);

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override {
    Lose("the peer closed the connection before it had introduced itself", Code::kWrongPass);
  }
  void Broken() override { Lose("the connection broke before the peer had introduced itself"); }
  void Written() override;

  void Begin(StreamPtr plain);
  void SendHello();
  void Receive();
  [[nodiscard]] Result<void> CheckPeer(NodeId node, uint64_t run, uint32_t build);
  [[nodiscard]] Result<void> CheckHello(const LinkHello& hello);
  [[nodiscard]] Result<void> CheckAnswer(const LinkAnswer& answer);
  void Answer(const Result<LinkHello>& hello);
  void Reply(const std::string& refusal);
  void Refuse(Error reason);
  void Succeed(NodeId peer);
  void Lose(std::string_view reason, Code code = Code::kUnavailable);
  void End(Result<NodeConnection> result);

  Env env_;
  LinkIdentity self_;
  TlsSide side_;
  Target target_;
  Done done_;
  std::unique_ptr<Timer> timer_;
  ConnectingPtr connecting_;
  StreamPtr stream_;
  std::string out_;
  std::string in_;                        // sized to the bytes expected next
  size_t filled_bytes_ = 0;               // how much of in_ has been received
  NodeId peer_ = kNoNode;                 // set when the greetings have succeeded
  std::shared_ptr<NodeProcess> process_;  // the peer's
  /// Why the handshake failed. Completion is delayed so that the peer can read the reason.
  std::optional<Error> failure_;
};

}  // namespace cloakroom
