#pragma once

#include <cstdint>
#include <string_view>

#include "store/cluster/failover/shard_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// This node's replica of a shard, as a ClusterMember directs it. It does what it is told, and
/// decides nothing about its role by itself.
class ShardHost {
 public:
  virtual ~ShardHost() = default;

  struct Position {
    uint64_t epoch = 0;
    uint64_t sequence = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };
  /// The newest record that this replica has.
  [[nodiscard]] virtual Position newest() const = 0;

  /// The topology of the cluster from which the state comes, encoded. Empty: it is not known.
  [[nodiscard]] virtual std::string_view origin() const { return {}; }

  /// Whether a command is under way that pauses for the events of the loop. Until it has ended, the
  /// replica cannot change its role, and newest() may lack what the command has written.
  [[nodiscard]] virtual bool IsBusy() const { return false; }

  /// Whether this process has had all that a primary had, at some moment.
  [[nodiscard]] virtual bool WasCurrent() const { return true; }

  [[nodiscard]] virtual Rollback rollback() const { return Rollback::kNone; }

  /// Whether the replica could make records. If it cannot, another one should lead.
  [[nodiscard]] virtual bool CanWrite() const { return true; }

  /// Whether no reply waits any more until a record is kept as promised.
  [[nodiscard]] virtual bool HasAnswered() const { return true; }

  /// Leads the shard in `epoch`. Until the next call it may make records and answer clients, but
  /// only while ClusterMember::Serves says so.
  ///   returns  false: the disk has failed, and another replica must lead
  [[nodiscard]] virtual bool Lead(uint64_t epoch) = 0;
  /// Follows the primary of `epoch`, and takes no records of earlier epochs.
  virtual void Follow(NodeId primary, const PeerAddress& address, uint64_t epoch) = 0;
  /// Neither leads nor follows. The state stays as it is, and takes no records.
  virtual void Rest() = 0;
  /// The member may serve again, or has confirmed more: replies and commands may go on.
  virtual void Wake() = 0;
};

}  // namespace cloakroom
