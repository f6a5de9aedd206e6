#pragma once

#include <any>
#include <cstdint>
#include <map>
#include <optional>

#include "store/cluster/renames/arriving_values.h"
#include "store/cluster/renames/leaving_values.h"
#include "store/cluster/rows/id_skipper.h"
#include "store/cluster/rows/outbox.h"
#include "store/cluster/rows/row_inbox.h"
#include "store/cluster/rows/unique_claims.h"
#include "store/cluster/rows/user_lookups.h"
#include "store/cluster/rpc/row_calls.h"
#include "store/cluster/topology/topology.h"
#include "store/rows/ids.h"

namespace cloakroom {

/// What a shard needs besides its state to serve ids, users and friendships, and to exchange values
/// with other shards. A server without a cluster has one, too: its state may come from a cluster,
/// with entries in the outboxes.
class ShardRows {
 public:
  /// Handlers use this object, so it must not hand out `rpc`, which can change the shard.
  explicit ShardRows(ShardRpc& rpc);
  ShardRows(const ShardRows&) = delete;
  ShardRows& operator=(const ShardRows&) = delete;

  // For commands.

  /// Why no command may use rows, if that is so: a node of the cluster does not know them.
  [[nodiscard]] const std::optional<Error>& refusal() const { return refusal_; }
  // See RpcContext.
  [[nodiscard]] bool Owns(uint32_t slot) const { return context_.Owns(slot); }
  [[nodiscard]] bool Serves(uint32_t slot) const { return context_.Serves(slot); }
  [[nodiscard]] TimeMs ReadAt() const { return context_.ReadAt(); }

  [[nodiscard]] Outbox& outbox() { return outbox_; }
  [[nodiscard]] UniqueClaims& claims() { return claims_; }
  [[nodiscard]] UserLookups& lookups() { return lookups_; }
  [[nodiscard]] LeavingValues& leaving() { return leaving_; }
  [[nodiscard]] IdSkipper& skipper() { return skipper_; }
  [[nodiscard]] UuidMaker& uuids() { return uuids_; }
  /// What a client's scan keeps from turn to turn, until EndCommand. Its handler defines the type.
  [[nodiscard]] std::any& ScanOf(uint64_t client) { return scans_[client]; }
  /// Called when a client's command has ended in any way, or the client has gone.
  void EndCommand(uint64_t client);

  // For the server.

  /// Whether a reply waits for another shard, so that this node should stay the primary.
  [[nodiscard]] bool is_awaited() const { return outbox_.is_awaited() || leaving_.is_awaited(); }
  /// Called when the RpcPeers have the slots of `newest`.
  void OnTopologyChanged(const Topology& newest);
  /// Says whether this node is a primary that may change the state.
  void SetServing(bool serves);

  /// Does what is due. Called in each turn, between commands.
  ///   may_write  false: clients are paused, and only lookups go on
  ///   returns    whether the next turn should begin at once
  bool Step(bool may_write);
  /// Whether something will be due within `span_ms` that no message or disk announces.
  [[nodiscard]] bool IsDue(TimeMs span_ms) const {
    return !outbox_.idle() || !skipper_.idle() || !claims_.idle() || !context_.transport.idle() ||
           context_.calls.IsDue(span_ms * 1000);
  }

 private:
  ShardRpc& context_;
  RowCalls calls_;
  Outbox outbox_;
  LeavingValues leaving_{context_, calls_};
  ArrivingValues arriving_{context_, leaving_};
  RowInbox inbox_{context_, outbox_, arriving_};
  UniqueClaims claims_{context_, calls_, outbox_};
  UserLookups lookups_{context_, calls_};
  IdSkipper skipper_{context_};
  UuidMaker uuids_;
  std::map<uint64_t, std::any> scans_;  // by client
  std::optional<Error> refusal_;
  ClusterId cluster_ = kNoCluster;
  bool serves_ = false;
};

}  // namespace cloakroom
