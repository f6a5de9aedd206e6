#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/copy_in/peer.h"
#include "client/cli/copy_in/target_view.h"

namespace cloakroom::copy_in {

/// The connection to the cluster or standalone server that receives the keys. Switches to
/// another node if the current one fails, and detects when writes may have been lost.
class Target {
 public:
  Target(const Endpoint& endpoint, ReadTargetView read_view)
      : first_(endpoint), read_view_(read_view), peer_(endpoint) {}

  /// Checks that the endpoint is the main `port` of a Cloakroom server, which must not be a replica
  /// if the tool `writes`.
  [[nodiscard]] Result<void> Greet(bool writes);
  /// Reconnects after Close, to any node of the same cluster.
  [[nodiscard]] Result<void> Reconnect();
  /// Disconnects after an error. Returns whether commands may still be in flight.
  bool Close();

  /// Checks that no writes were lost since the last call.
  ///   errors  kUnavailable  a shard has failed over; see TakeLoss
  [[nodiscard]] Result<void> Verify();
  /// Whether acknowledged writes may have been lost since the last call.
  [[nodiscard]] bool TakeLoss() { return std::exchange(lost_, false); }
  /// Waits until this connection's writes would survive a failover.
  [[nodiscard]] Result<void> AwaitReplicas();
  /// Whether the node has evicted keys since Greet.
  [[nodiscard]] Result<bool> HasEvicted();
  /// Refreshes the list of the cluster's nodes.
  ///   errors  kUnavailable  another node must be used
  [[nodiscard]] Result<void> DiscoverNodes();

  /// A node that holds the keys of some slots.
  struct DataNode {
    std::string name;
    bool is_primary = true;
    std::vector<std::pair<uint32_t, uint32_t>> slots;  // the first and last of each range
    Result<std::string> memory;                        // that section of its INFO
  };
  /// Returns the primaries and their replicas. Connects to each, because INFO covers only one node.
  [[nodiscard]] Result<std::vector<DataNode>> ReadDataNodes();

  [[nodiscard]] Peer& peer() { return peer_; }

 private:
  [[nodiscard]] Endpoint EndpointOf(const TargetView::Node& node) const;
  [[nodiscard]] DataNode ReadDataNode(const TargetView::Node& node);

  const Endpoint first_;
  const ReadTargetView read_view_;
  Peer peer_;
  std::optional<TargetView> view_;  // nullopt if the target is a standalone server
  std::string epochs_;
  uint64_t evicted_keys_ = 0;  // at Greet
  bool lost_ = false;
};

}  // namespace cloakroom::copy_in
