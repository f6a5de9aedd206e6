#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/network.h"

namespace cloakroom {

/// Tells people why this node is not among the nodes of a cluster, and what to do about it.
class Admission {
 public:
  /// Why messages do not reach the node at an address. Empty: they do, as far as is known.
  using TroubleWith = std::function<std::string(const PeerAddress& address)>;

  Admission(Clock& clock, TroubleWith trouble_with)
      : clock_(clock), trouble_with_(std::move(trouble_with)) {}

  /// This node begins to ask the nodes at `seeds` to take it in.
  void Ask(std::vector<PeerAddress> seeds);
  /// This node asks nobody, though it was told to, because it would lose its data.
  void StayOut() { stays_out_ = true; }
  /// Called with each topology that is chosen.
  void Learn(const Topology& newest, NodeId self);

  /// Whether this process has brought the node into the cluster.
  [[nodiscard]] bool is_new() const { return is_new_; }
  /// Empty: this node is in `known`. nullptr: it has heard of no topology.
  [[nodiscard]] std::string WhyOutside(const Topology* known, NodeId self) const;
  /// Names the nodes of `known` that have another secret than this one. Empty: there are none.
  [[nodiscard]] std::string WhoHasAnotherSecret(const Topology& known) const;

 private:
  [[nodiscard]] std::string WhyNotTakenIn() const;

  Clock& clock_;
  const TroubleWith trouble_with_;
  std::vector<PeerAddress> seeds_;
  int64_t asks_since_us_ = 0;
  bool stays_out_ = false;
  bool was_member_ = false;
  bool is_new_ = false;
};

}  // namespace cloakroom
