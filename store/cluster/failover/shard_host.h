#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/time.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// The local replica of a shard, as controlled by a ClusterMember. It never chooses its own role.
class ShardHost {
 public:
  virtual ~ShardHost() = default;

  struct Position {
    uint64_t epoch = 0;
    uint64_t sequence = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };
  [[nodiscard]] virtual Position newest() const = 0;

  /// The encoded topology of the cluster from which the data came. Empty: unknown.
  [[nodiscard]] virtual std::string_view origin() const { return {}; }

  /// Whether this process has started from a backup or another state that the operator chose.
  [[nodiscard]] virtual bool IsRestored() const { return false; }

  /// Whether a long command is running and has yielded to the event loop. Until it ends, the role
  /// cannot change, and newest() may lack the command's writes.
  [[nodiscard]] virtual bool IsBusy() const { return false; }

  /// Whether this process has ever been caught up with a primary.
  [[nodiscard]] virtual bool WasCurrent() const { return true; }

  [[nodiscard]] virtual Rollback rollback() const { return Rollback::kNone; }

  /// Whether the replica can write records. If not, elections prefer another replica.
  [[nodiscard]] virtual bool CanWrite() const { return true; }

  /// Whether no reply is still waiting for its record to become durable or replicated.
  [[nodiscard]] virtual bool HasAnswered() const { return true; }

  /// The time since the replica on `node` last sent an acknowledgement to this primary.
  /// INT64_MAX if it is not connected.
  [[nodiscard]] virtual TimeMs SinceAckMs(NodeId /*node*/) const { return 0; }

  /// Becomes the primary of `epoch`. Until the next role change, the replica may write records and
  /// reply to clients, but only while ClusterMember::Serves is true.
  ///   returns  false: the disk has failed, and another replica must lead
  [[nodiscard]] virtual bool Lead(uint64_t epoch) = 0;
  /// Follows the primary of `epoch`, and rejects records of earlier epochs.
  virtual void Follow(NodeId primary, const PeerAddress& address, uint64_t epoch) = 0;
  /// Stops leading and following. The data is kept, and no records are accepted.
  virtual void Rest() = 0;
  /// Requests an event-loop iteration, because ClusterMember::Serves may have changed.
  virtual void Wake() = 0;
};

}  // namespace cloakroom
