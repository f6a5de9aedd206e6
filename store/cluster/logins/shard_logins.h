#pragma once

#include "store/base/slot_set.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/login_arrivals.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/cluster/logins/user_answers.h"
#include "store/cluster/logins/user_checks.h"
#include "store/cluster/slots/slot_moves.h"
#include "store/env/random.h"

namespace cloakroom {

/// Logins from one shard to another, as the rest of the server sees them.
class ShardLogins {
 public:
  /// All arguments outlive this object.
  ShardLogins(ShardRpc& rpc, Random& random, ClusterMember& member, const SlotMoves& moves);

  [[nodiscard]] CrossShardLogins& cross_shard() { return cross_shard_; }
  /// nullptr: some node has a build that cannot answer.
  [[nodiscard]] UserChecks* checks() { return all_answer_ ? &checks_ : nullptr; }
  /// Called when the topology has changed, and when this node begins to serve.
  void OnTopologyChanged();
  /// Adds to `next` what all nodes must know: see ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next);
  /// Called when this node ceases to serve.
  void Stop();
  /// Does what is due. Called in each turn in which this node serves and no command is under way.
  ///   returns  whether there is more to do at once
  bool Step();
  /// See CrossShardLogins::IsUnderWay.
  [[nodiscard]] bool IsUnderWay(const SlotSet& slots) const {
    return cross_shard_.IsUnderWay(slots);
  }
  /// Whether nothing is under way.
  [[nodiscard]] bool idle() const { return cross_shard_.idle() && answers_.idle(); }

 private:
  [[nodiscard]] bool Admit(std::string_view ns);

  ShardRpc& rpc_;
  ClusterMember& member_;
  const SlotMoves& moves_;
  ScatteredNamespaces scattered_;
  CrossShardLogins cross_shard_;
  LoginArrivals arrivals_{rpc_, cross_shard_};
  UserChecks checks_{rpc_};
  UserAnswers answers_{rpc_, cross_shard_, checks_};
  bool all_answer_ = false;
  SlotSet searched_;  // where cross_shard_ has looked for sessions that wait
};

}  // namespace cloakroom
