#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "store/cluster/topology/topology.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Whether `change`, an edited copy of `base`, may share a version with other such changes. This
/// covers what many nodes do at once, each to its own entry: a node joins or updates itself, or a
/// primary changes its replicas or transfers slots. None of these changes an epoch, a voter, a
/// placement or a setting, so none invalidates another.
[[nodiscard]] bool IsMergeable(const Topology& base, const Topology& change);

/// Collects changes of one version for a few milliseconds, and merges them into one proposal.
class ChangeBatch {
 public:
  /// `propose` is called from the loop, at most once between two calls of Reset.
  ChangeBatch(Scheduler& scheduler, std::function<void(Topology merged)> propose);

  /// Adds the `change` of node `from`. `base` must stay the same until Reset. Drops a change that
  /// is late, is not mergeable, or touches the same node or shard as an earlier one.
  void Add(const Topology& base, NodeId from, const Topology& change);
  /// Called when the base has been replaced. Returns the nodes that submitted changes to it.
  [[nodiscard]] std::set<NodeId> Reset();

 private:
  std::unique_ptr<Timer> window_;
  std::optional<Topology> merged_;
  bool is_proposed_ = false;
  std::set<NodeId> senders_;
};

}  // namespace cloakroom
