#pragma once

#include "store/base/slot_set.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/logins/binding_agreement.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/login_arrivals.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/cluster/logins/user_answers.h"
#include "store/cluster/logins/user_checks.h"
#include "store/cluster/slots/slot_moves.h"
#include "store/env/random.h"

namespace cloakroom {

/// The entry point of this folder: owns and drives a shard's part in cross-shard logins.
class ShardLogins {
 public:
  /// All arguments outlive this object.
  ShardLogins(ShardRpc& rpc, Random& random, ClusterMember& member, const SlotMoves& moves);

  [[nodiscard]] CrossShardLogins& cross_shard() { return cross_shard_; }
  [[nodiscard]] UserChecks& checks() { return checks_; }
  [[nodiscard]] BindingAgreement& bindings() { return bindings_; }
  /// Called when the topology has changed, and when this node begins to serve.
  void OnTopologyChanged();
  /// Applies the pending setting changes to `next`: see ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next);
  /// Called when this node stops serving.
  void Stop();
  /// Advances all jobs. Called between commands, in each iteration in which this node serves.
  /// Returns whether more work is ready.
  bool Step();
  /// Whether a cross-shard login keeps `slots` from migrating.
  [[nodiscard]] bool IsUnderWay(const SlotSet& slots) const {
    return cross_shard_.IsUnderWay(slots);
  }
  [[nodiscard]] bool idle() const {
    return cross_shard_.idle() && answers_.idle() && bindings_.idle();
  }

 private:
  [[nodiscard]] bool Admit(const std::string& setting);

  ShardRpc& rpc_;
  ClusterMember& member_;
  const SlotMoves& moves_;
  ScatteredNamespaces scattered_;
  BindingAgreement bindings_{rpc_};
  CrossShardLogins cross_shard_;
  LoginArrivals arrivals_{rpc_, cross_shard_};
  UserChecks checks_{rpc_};
  UserAnswers answers_{rpc_, cross_shard_, checks_};
  SlotSet searched_;  // the slots that cross_shard_ has scanned for parked sessions
};

}  // namespace cloakroom
