#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// The people who run a cluster. They remove nodes, drain and reweigh shards, and stop the moves.
class SlotsOperator {
 public:
  explicit SlotsOperator(SlotsCluster& cluster) : cluster_(cluster) {}

  /// Makes a new wish now and then. Called in each millisecond until the faults are over.
  void Step();
  void Remove(NodeId node) { removed_.insert(node); }
  [[nodiscard]] size_t removed() const { return removed_.size(); }
  void Resume() { stops_ = false; }
  /// Adds the wishes to a topology. Returns whether `next` has changed.
  [[nodiscard]] bool Change(Topology& next) const;
  /// Counts what has happened from one topology to a newer one.
  void Watch(const Topology& before, const Topology& after);

 private:
  SlotsCluster& cluster_;
  std::set<NodeId> removed_;
  std::map<ShardId, Weight> weights_;
  bool stops_ = false;
};

}  // namespace cloakroom
