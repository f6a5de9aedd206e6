#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/network.h"

namespace cloakroom {

/// Explains to operators why this node is not in a cluster, and what to do about it.
class Admission {
 public:
  /// Returns why the node at `address` is unreachable. The message is empty if no failure is known.
  using TroubleWith = std::function<Error(const PeerAddress& address)>;

  Admission(Clock& clock, TroubleWith trouble_with)
      : clock_(clock), trouble_with_(std::move(trouble_with)) {}

  /// Records that this node has started to join through `seeds`.
  void Ask(std::vector<PeerAddress> seeds);
  /// Records that this node ignores its seeds, because joining would discard its data.
  void StayOut() { stays_out_ = true; }
  /// Called with each topology that is chosen.
  void Learn(const Topology& newest, NodeId self);

  /// Whether the node joined the cluster during the life of this process.
  [[nodiscard]] bool is_new() const { return is_new_; }
  /// The explanation, or empty if `known` lists this node. `known` is nullptr without a topology.
  [[nodiscard]] std::string WhyOutside(const Topology* known, NodeId self) const;
  /// A warning that lists the nodes with a different cluster secret. Empty: there are none.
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
