#pragma once

#include <optional>
#include <string>
#include <utility>

#include "client/cli/copy_in/peer.h"
#include "client/cli/copy_in/target_view.h"

namespace cloakroom::copy_in {

/// The connection to the cluster, or the single server, that gets the keys. It goes on through
/// another node if its own fails, and notices when writes may have been lost.
class Target {
 public:
  Target(const Endpoint& endpoint, ReadTargetView read_view)
      : first_(endpoint), read_view_(read_view), peer_(endpoint) {}

  /// Checks that it is the `port` of a Cloakroom that takes writes.
  [[nodiscard]] Result<void> Greet();
  /// Connects again after Close, to any node of the same cluster.
  [[nodiscard]] Result<void> Reconnect();
  /// Disconnects after an error. Returns whether commands may still be under way.
  bool Close();

  /// Checks that nothing was lost since the last call.
  ///   errors  kUnavailable  a shard has failed over; see TakeLoss
  [[nodiscard]] Result<void> Verify();
  /// Whether confirmed writes may have been lost since the last call.
  [[nodiscard]] bool TakeLoss() { return std::exchange(lost_, false); }
  /// Waits until no failover can lose what this connection has written.
  [[nodiscard]] Result<void> AwaitReplicas();
  /// Learns the nodes of the cluster.
  ///   errors  kUnavailable  another node must be used
  [[nodiscard]] Result<void> Survey();

  [[nodiscard]] Peer& peer() { return peer_; }

 private:
  const Endpoint first_;
  const ReadTargetView read_view_;
  Peer peer_;
  std::optional<TargetView> view_;  // nothing: it is no cluster
  std::string epochs_;
  bool lost_ = false;
};

}  // namespace cloakroom::copy_in
