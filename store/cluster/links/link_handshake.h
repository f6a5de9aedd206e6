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
#include "store/cluster/links/link_greeting.h"
#include "store/cluster/links/namesakes.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

/// What a node says of itself to others, and how they prove that they belong together.
struct LinkIdentity {
  NodeId node = kNoNode;
  uint64_t run = 0;      // the random number of this process. By it a node recognises itself
  uint64_t cluster = 0;  // 0: none yet
  PeerAddress address{};
  std::optional<TlsContext> tls{};  // nothing: plain TCP, on this machine alone
  std::shared_ptr<Namesakes> namesakes{};
};

/// A connection whose two ends know each other.
struct NodeConnection {
  LinkUse use{};
  NodeId peer = kNoNode;
  PeerAddress address;      // where the peer can be reached
  NodeId target = kNoNode;  // for kForPrimary: where it leads in the end; kNoNode: not told
  StreamPtr stream;         // has no events yet, and does not read
  std::shared_ptr<NodeProcess> process{};
};

/// Makes one connection to another node, or accepts one: TCP, TLS, and the greetings of both ends.
class LinkHandshake final : private StreamEvents {
 public:
  struct Env {
    Scheduler& scheduler;
    Network& network;
    TlsLayer& tls;
  };
  /// Whom to connect to, and for what.
  struct Target {
    PeerAddress address{};
    NodeId expected = kNoNode;  // kNoNode: any node. For kForPrimary: see NodeConnection::target
    LinkUse use{};
  };
  /// Called once, from the loop. It may destroy the handshake.
  ///   errors  kInvalid      the address has led back to this node
  ///           kUnavailable, kDamaged  any other reason, in words for the log
  using Done = std::function<void(Result<NodeConnection> made)>;

  static constexpr TimeMs kLimitMs = 5000;  // for the whole handshake

  LinkHandshake(const Env& env, const LinkIdentity& self, Target target, Done done);
  LinkHandshake(const Env& env, const LinkIdentity& self, StreamPtr accepted, Done done);
  LinkHandshake(const LinkHandshake&) = delete;
  LinkHandshake& operator=(const LinkHandshake&) = delete;

 private:
  LinkHandshake(const Env& env, const LinkIdentity& self, TlsSide side, Done done);

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override { Lose("the peer closed the connection before it had introduced itself"); }
  void Broken() override { Lose("the connection broke before the peer had introduced itself"); }
  void Written() override;

  void Begin(StreamPtr plain);
  void SendHello();
  void Hear();
  [[nodiscard]] Result<void> CheckPeer(NodeId node, uint64_t run);
  [[nodiscard]] Result<void> CheckHello(const LinkHello& hello);
  [[nodiscard]] Result<void> CheckAnswer(const LinkAnswer& answer);
  void Answer(const Result<LinkHello>& hello);
  void Reply(const std::string& refusal);
  void Refuse(Error reason);
  void Succeed(NodeId peer);
  void Lose(std::string_view reason);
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
  std::string in_;                        // as large as what is expected next
  size_t filled_bytes_ = 0;               // of in_
  NodeId peer_ = kNoNode;                 // set when the greetings have succeeded
  std::shared_ptr<NodeProcess> process_;  // the peer's
  /// Why the handshake has failed. It ends when the peer has had time to read that.
  std::optional<Error> failure_;
};

}  // namespace cloakroom
