#pragma once

#include <cstdint>

#include "store/base/result.h"
#include "store/replication/protocol/messages.h"
#include "store/replication/replica_link.h"

namespace cloakroom {

/// The role of a node in its shard.
enum class Role : uint8_t {
  kPrimary,      // takes writes
  kHandingOver,  // is the primary, and holds writes back until a replica takes over
  kInDoubt,      // has asked a replica to take over and has no answer: refuses writes
  kReplica,      // follows a primary
};

/// What Replication asks of the part that gives the node its role: StandaloneRole or
/// ClusterReplica. The defaults are those of a node that has neither yet.
class RoleDirector {
 public:
  virtual ~RoleDirector() = default;

  [[nodiscard]] virtual Role role() const { return Role::kPrimary; }
  /// Whether replicas may connect to this node.
  [[nodiscard]] virtual bool FeedsReplicas() const { return true; }

  // The connection to a primary.

  virtual void AdjustLink(ReplicaLink::Options& /*options*/) const {}
  virtual void CompleteGreeting(Hello& /*hello*/) const {}
  /// Whether the node acknowledges only records that it still has if its process is killed.
  [[nodiscard]] virtual bool AcksLoggedOnly() const { return false; }
  /// Refuses a peer that must not be followed.
  [[nodiscard]] virtual Result<void> CheckPrimary(const Welcome& /*welcome*/) const { return {}; }
  /// Called before an image of the primary replaces the state.
  ///   returns  whether records that the primary lacks are to be kept for a person
  ///   errors   the state must stay for now, and the link tries again
  [[nodiscard]] virtual Result<bool> PrepareFullSync(const Welcome& /*welcome*/) { return true; }

  // A planned failover.

  /// The connection to the replica that is asked to take over, or nullptr.
  [[nodiscard]] virtual ReplicaLink* successor_link() const { return nullptr; }
  /// The peer of successor_link() has taken over.
  virtual void TakenOver() {}
  /// Makes this node the primary in place of `primary`, whose records it has.
  ///   errors  this node denies that it has taken over or will
  [[nodiscard]] virtual Result<void> TakeOverFrom(const Hello& /*primary*/) { return {}; }

  // The turn.

  /// Called in each turn, before records are received.
  virtual void BeforeReceiving() {}
  /// Called in each turn, before records are sent. Returns whether there is more to do at once.
  virtual bool BeforeSending() { return false; }
  /// Ends the director's own connections, because the node stops.
  virtual void Stop() {}
};

}  // namespace cloakroom
