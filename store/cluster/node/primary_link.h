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

/// This node's connection to the primary of a shard, which carries a channel for each forwarded
/// client. It is made when it is first needed, and again whenever it ends.
class PrimaryLink {
 public:
  struct Events {
    /// Channels can be opened after a time without a connection.
    std::function<void()> up;
    /// The detour has ended. Its channels stay open for a moment, for their last replies.
    std::function<void()> returned;
  };
  PrimaryLink(Scheduler& scheduler, NodeLinks& links, Events events);

  /// Connects to another primary. Channels to the last one stay open for a moment, for its last
  /// replies. kNoNode: there is no other node that is the primary.
  void SetPrimary(NodeId node, const PeerAddress& address);
  /// Labels the connections from now on, so that the primary can fence the abandoned ones.
  void SetEpoch(ShardId shard, uint64_t epoch);
  /// Connects through another node, at `via`, because the direct way is cut. When that connection
  /// ends, the direct way is tried again.
  void SetDetour(const PeerAddress& via);
  /// Tries the direct way, because the primary is heard there. The detour stays until that works.
  void TryDirect();
  /// The node through which clients are forwarded. No value: they take the direct way.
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
  bool is_needed_ = false;
  NodeId node_ = kNoNode;
  PeerAddress address_;
  std::optional<PeerAddress> detour_;  // the node through which the primary is reached
  ConnectingPtr connecting_;
  ConnectingPtr returning_;  // to the primary itself, during a detour
  StreamMultiplexerPtr channels_;
  uint64_t made_ = 0;               // counts the connections that were in channels_
  StreamMultiplexerPtr former_;     // to the last primary
  uint64_t former_number_ = 0;      // made_ when former_ was in channels_
  std::optional<LinkLabel> label_;  // no value: some node does not know labels
  std::string last_error_;          // so that it is logged once
};

}  // namespace cloakroom
