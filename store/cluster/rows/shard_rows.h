#pragma once

#include <any>
#include <cstdint>
#include <map>
#include <optional>

#include "store/cluster/renames/incoming_values.h"
#include "store/cluster/renames/outgoing_values.h"
#include "store/cluster/rows/id_skipper.h"
#include "store/cluster/rows/outbox.h"
#include "store/cluster/rows/row_inbox.h"
#include "store/cluster/rows/unique_claims.h"
#include "store/cluster/rows/user_lookups.h"
#include "store/cluster/rpc/row_calls.h"
#include "store/cluster/topology/topology.h"
#include "store/rows/ids.h"

namespace cloakroom {

/// The entry point of this folder: the runtime state with which a shard serves ids, users,
/// friendships and cross-shard renames. A standalone server has one too, because its data may come
/// from a cluster and contain outbox entries.
class ShardRows {
 public:
  /// Handlers use this object, so it must not hand out `rpc`, which can change the shard.
  explicit ShardRows(ShardRpc& rpc);
  ShardRows(const ShardRows&) = delete;
  ShardRows& operator=(const ShardRows&) = delete;

  // For commands.

  // See RpcContext.
  [[nodiscard]] bool Owns(uint32_t slot) const { return context_.Owns(slot); }
  [[nodiscard]] bool Serves(uint32_t slot) const { return context_.Serves(slot); }
  [[nodiscard]] TimeMs ReadAt() const { return context_.ReadAt(); }

  [[nodiscard]] Outbox& outbox() { return outbox_; }
  [[nodiscard]] UniqueClaims& claims() { return claims_; }
  [[nodiscard]] UserLookups& lookups() { return lookups_; }
  [[nodiscard]] OutgoingValues& outgoing() { return outgoing_; }
  [[nodiscard]] IdSkipper& skipper() { return skipper_; }
  [[nodiscard]] UuidMaker& uuids() { return uuids_; }
  /// A client's scan state, kept across iterations until EndCommand. The handler defines the type.
  [[nodiscard]] std::any& ScanOf(uint64_t client) { return scans_[client]; }
  /// Called when a client's command ends for any reason, or the client disconnects.
  void EndCommand(uint64_t client);

  // For the server.

  /// Whether a reply waits for another shard, so that this node should stay the primary.
  [[nodiscard]] bool is_awaited() const { return outbox_.is_awaited() || outgoing_.is_awaited(); }
  /// Called after RpcPeers has been updated to the slots of `newest`.
  void OnTopologyChanged(const Topology& newest);
  /// Sets whether this node is a primary that may change the state.
  void SetServing(bool serves);

  /// Runs the pending work. Called in each iteration, between commands.
  ///   may_write  false: clients are paused, and only lookups continue
  ///   returns    whether the next iteration should start at once
  bool Step(bool may_write);
  /// Whether work may be due within `span_ms` without a network or disk event to trigger it.
  [[nodiscard]] bool IsDue(TimeMs span_ms) const {
    return !outbox_.idle() || !skipper_.idle() || !claims_.idle() || !context_.transport.idle() ||
           context_.calls.IsDue(span_ms * 1000);
  }

 private:
  ShardRpc& context_;
  RowCalls calls_;
  Outbox outbox_;
  OutgoingValues outgoing_{context_, calls_};
  IncomingValues incoming_{context_, outgoing_};
  RowInbox inbox_{context_, outbox_, incoming_};
  UniqueClaims claims_{context_, calls_, outbox_};
  UserLookups lookups_{context_, calls_};
  IdSkipper skipper_{context_};
  UuidMaker uuids_;
  std::map<uint64_t, std::any> scans_;  // by client
  ClusterId cluster_ = kNoCluster;
  bool serves_ = false;
};

}  // namespace cloakroom
