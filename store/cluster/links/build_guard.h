#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/links/duplicate_node_guard.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Refuses nodes that are older than kOldestNodeBuild, because they would misread this node's ops
/// and messages. A peer that names no build in its greeting is judged by its entry in a topology.
class BuildGuard {
 public:
  explicit BuildGuard(Clock& clock) : clock_(clock) {}

  /// Records the builds of `topology`, and disconnects the peers that it shows to be too old.
  void Learn(const Topology& topology);

  /// Admits or refuses a process that has sent its greeting.
  ///   build   from the greeting; 0: it names none
  ///   errors  kUnavailable
  [[nodiscard]] Result<void> Admit(NodeId node, uint32_t build,
                                   const std::shared_ptr<NodeProcess>& process);
  /// Judges a peer by a topology that it has `sent`, unless Learn has a newer entry. That keeps an
  /// old node from joining this cluster, and this node from joining an old one.
  ///   errors  kUnavailable
  [[nodiscard]] Result<void> CheckSender(NodeId node, const Topology& sent);

  /// The reasons for the refusals of the last seconds, one for each node.
  [[nodiscard]] std::vector<std::string> Refusals() const;

 private:
  struct Entry {
    uint32_t build = 0;
    PeerAddress address{};  // for clients, as operators know the node
  };
  struct Refused {
    uint64_t run = 0;
    PeerAddress address{};
    int64_t last_us = 0;
  };
  [[nodiscard]] Result<void> CheckUnnamed(NodeId node, const Entry& entry);
  [[nodiscard]] Result<void> Refuse(NodeId node, NodeProcess& process, PeerAddress address);

  Clock& clock_;
  uint64_t version_ = 0;  // of the topology that `listed_` comes from
  std::map<NodeId, Entry> listed_;
  std::map<NodeId, std::weak_ptr<NodeProcess>> unnamed_;
  std::map<NodeId, Refused> refused_;
};

/// The warning about a node whose entry has a build before kOldestNodeBuild. Otherwise empty.
[[nodiscard]] std::string OldEntryWarning(const TopologyNode& node);

}  // namespace cloakroom
