#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/links/node_links.h"
#include "store/links/stream_multiplexer.h"
#include "store/topology/topology.h"

namespace cloakroom {

/// This node's connection to the primary of a shard, which carries a channel for each forwarded
/// client. When it ends, a new one is made.
class PrimaryLink {
 public:
  /// `up` is called when channels can be opened after a time without a connection.
  PrimaryLink(Scheduler& scheduler, NodeLinks& links, std::function<void()> up);

  /// Connects to another primary. Channels to the last one stay open for a moment, for its last
  /// replies. kNoNode: there is no other node that is the primary.
  void SetPrimary(NodeId node, const PeerAddress& address);
  /// Connects through another node, at `via`, because the direct way is cut. When that connection
  /// ends, the direct way is tried again.
  ///   is_told  whether that node is told whom to reach. Otherwise it knows only one primary
  void SetDetour(const PeerAddress& via, bool is_told);
  [[nodiscard]] bool is_up() const { return channels_ != nullptr; }
  /// Opens a channel. nullptr: there is no connection now.
  [[nodiscard]] StreamPtr Open(std::string_view greeting);

 private:
  void Connect();
  void Connected(Result<StreamPtr> stream);
  void Lost(const std::string& reason);
  [[nodiscard]] StreamMultiplexerPtr Over(StreamPtr stream);

  Scheduler& scheduler_;
  NodeLinks& links_;
  const std::function<void()> up_;
  std::unique_ptr<Timer> retry_;
  std::unique_ptr<Timer> farewell_;
  NodeId node_ = kNoNode;
  PeerAddress address_;
  std::optional<PeerAddress> detour_;  // the node through which the primary is reached
  bool is_told_ = false;               // see SetDetour
  ConnectingPtr connecting_;
  StreamMultiplexerPtr channels_;
  uint64_t made_ = 0;            // counts the connections that were in channels_
  StreamMultiplexerPtr former_;  // to the last primary
  std::string last_error_;       // so that it is logged once
};

}  // namespace cloakroom
