#pragma once

#include <cstdint>

#include "store/base/result.h"
#include "store/replication/protocol/messages.h"
#include "store/replication/replica_link.h"

namespace cloakroom {

/// The role of a node in its shard.
enum class Role : uint8_t {
  kPrimary,      // accepts writes
  kHandingOver,  // still the primary, but pauses writes until a replica takes over
  kInDoubt,      // a takeover request is unanswered, so writes are refused
  kReplica,      // follows a primary
};

/// The interface through which Replication consults the owner of the node's role: StandaloneRole or
/// ClusterReplica. The default implementations apply until one of them is attached.
class RoleDirector {
 public:
  virtual ~RoleDirector() = default;

  [[nodiscard]] virtual Role role() const { return Role::kPrimary; }
  /// Whether replicas may connect to this node.
  [[nodiscard]] virtual bool ServesReplicas() const { return true; }

  // The connection to a primary.

  virtual void AdjustLink(ReplicaLink::Options& /*options*/) const {}
  virtual void CompleteGreeting(Hello& /*hello*/) const {}
  /// Whether the node acknowledges only records that would survive a crash of its process.
  [[nodiscard]] virtual bool AcksLoggedOnly() const { return false; }
  /// Refuses a peer that must not be followed.
  [[nodiscard]] virtual Result<void> CheckPrimary(const Welcome& /*welcome*/) const { return {}; }
  /// Called before the primary's snapshot replaces the state.
  ///   returns  whether to save the records that the primary lacks
  ///   errors   the state must be kept for now; the link retries
  [[nodiscard]] virtual Result<bool> PrepareFullSync(const Welcome& /*welcome*/) { return true; }
  /// Whether the old files stay until the state from that snapshot is durable.
  [[nodiscard]] virtual bool KeepsLastCopy(const Welcome& /*welcome*/) const { return false; }

  // A planned failover.

  /// The connection to the replica that is asked to take over, or nullptr.
  [[nodiscard]] virtual ReplicaLink* successor_link() const { return nullptr; }
  /// Called when the peer of successor_link() has taken over.
  virtual void TakenOver() {}
  /// Makes this node the primary in place of `primary`, whose records it has. An error promises
  /// that this node has not taken over and will not.
  [[nodiscard]] virtual Result<void> TakeOverFrom(const Hello& /*primary*/) { return {}; }

  // Event loop.

  /// Called every iteration, before records are received.
  virtual void BeforeReceiving() {}
  /// Called every iteration, before records are sent. Returns whether there is more work ready.
  virtual bool BeforeSending() { return false; }
  /// Closes the director's own connections at shutdown.
  virtual void Stop() {}
};

}  // namespace cloakroom
