#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/links/stream_multiplexer.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// This node's connection to the primary of a shard, with one channel per forwarded client. It
/// connects on first use, and reconnects automatically.
class PrimaryLink {
 public:
  struct Events {
    /// Called when a connection is established, so that channels can be opened.
    std::function<void()> up;
    /// Called when a detour ends. Its channels stay open briefly for their last replies.
    std::function<void()> returned;
  };
  PrimaryLink(Scheduler& scheduler, NodeLinks& links, Events events);

  /// Switches to another primary. Channels to the previous one stay open briefly for their last
  /// replies. kNoNode: the shard has no primary, or it is this node.
  void SetPrimary(NodeId node, const PeerAddress& address);
  /// Labels the connections from now on, so that the primary can fence the abandoned ones.
  void SetEpoch(ShardId shard, uint64_t epoch);
  /// Connects through the node at `via`. When that connection ends, a direct one is tried again.
  void SetDetour(const PeerAddress& via);
  /// Tries to connect directly again. The detour stays in use until that succeeds.
  void TryDirect();
  /// Closes a direct connection to a primary that has fallen silent, so that its requests fail
  /// instead of waiting for TCP to give up. Does so only once until TryDirect is called.
  void Abandon();
  /// The node through which clients are forwarded. No value: the connection is direct.
  [[nodiscard]] const std::optional<PeerAddress>& detour() const { return detour_; }
  /// Keeps a connection from now on. Open implies it.
  void KeepConnected();
  /// Whether there is a connection, or none was needed yet.
  [[nodiscard]] bool is_up() const { return channels_ != nullptr || !is_needed_; }
  /// Whether clients have sent requests since the last call, or lack a connection.
  [[nodiscard]] bool TakeUsed();
  /// Opens a channel. nullptr: there is no connection now.
  [[nodiscard]] StreamPtr Open(std::string_view greeting);

 private:
  void Retire();
  void SendLabel();
  void Connect();
  void Connected(Result<StreamPtr> stream);
  void Lost(const std::string& reason);
  [[nodiscard]] StreamMultiplexerPtr Over(StreamPtr stream);

  Scheduler& scheduler_;
  NodeLinks& links_;
  const Events events_;
  std::unique_ptr<Timer> retry_;
  std::unique_ptr<Timer> farewell_;
  std::unique_ptr<Timer> aging_;
  bool is_new_ = false;  // the handshake is so recent that it proves the primary reachable
  bool is_needed_ = false;
  bool is_abandoned_ = false;
  NodeId node_ = kNoNode;
  PeerAddress address_;
  std::optional<PeerAddress> detour_;
  ConnectingPtr connecting_;
  ConnectingPtr returning_;  // an attempt to reach the primary directly during a detour
  StreamMultiplexerPtr channels_;
  uint64_t made_ = 0;               // numbers the connections in `channels_`
  StreamMultiplexerPtr former_;     // the connection to the previous primary
  uint64_t former_number_ = 0;      // the number of `former_`
  std::optional<LinkLabel> label_;  // no value: some node does not know labels
  std::string last_error_;          // remembered so that each error is logged once
};

}  // namespace cloakroom
