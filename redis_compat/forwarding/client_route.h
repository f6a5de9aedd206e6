#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/dispatch/footprint_set.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/primary_channel.h"
#include "redis_compat/forwarding/reply_order.h"

namespace cloakroom {

/// One client's channels, at most one per shard.
class ClientRoute {
 public:
  ClientRoute(ChannelContext& context, Connection& connection)
      : context_(context), connection_(connection), order_(context, connection) {}
  ClientRoute(const ClientRoute&) = delete;
  ClientRoute& operator=(const ClientRoute&) = delete;

  /// The channel to the primary of `shard`, which is created if necessary.
  [[nodiscard]] PrimaryChannel& To(ShardId shard);
  /// The channel to the primary of `shard`, or nullptr.
  [[nodiscard]] PrimaryChannel* Find(ShardId shard) const;
  [[nodiscard]] const std::vector<std::unique_ptr<PrimaryChannel>>& channels() const {
    return channels_;
  }
  /// The channel whose primary watches keys for the client, or nullptr.
  [[nodiscard]] PrimaryChannel* watching() const;
  [[nodiscard]] ReplyOrder& order() { return order_; }

  /// Whether a request may be sent while earlier ones are in flight. It must not conflict with
  /// any that has effects to come, nor overtake one that is following its slot to another shard.
  [[nodiscard]] bool MayOverlap(const Footprint& footprint) const;
  /// Called before a request is added to a channel.
  void RecordRequest(const Footprint& footprint);
  /// Records whether this replica could have answered a request locally.
  void RecordLocality(bool is_local);
  /// Whether about 8 in 9 recent requests could be answered locally. If not, local reads would cost
  /// a pipeline a round trip every few requests, because they wait for earlier replies.
  [[nodiscard]] bool is_mostly_local() const { return forwarded_score_ < kScoreLimit; }
  /// Records that the client has sent a write to any shard.
  void RecordWrite() { has_written_ = true; }
  /// Called before WAIT, to pass the client's lost writes to the nodes that will answer it. A loss
  /// that was already reported is cleared if the client has written since.
  ///   is_here  whether this node is the primary of its shard
  ///   returns  false if WAIT must first wait for the replies to earlier requests
  [[nodiscard]] bool BeforeWait(bool is_here);
  /// Changes the client's database. The primaries learn of it with the next requests.
  void Select(uint32_t db) { connection_.client.db = db; }
  /// Unlinks this route from its connection, before the route is destroyed.
  void Detach() { connection_.route = nullptr; }

 private:
  static constexpr int kScoreLimit = 128;

  [[nodiscard]] bool HaveTakenEffect() const;

  ChannelContext& context_;
  Connection& connection_;
  ReplyOrder order_;
  std::vector<std::unique_ptr<PrimaryChannel>> channels_;
  FootprintSet in_flight_;    // all requests since HaveTakenEffect last held
  uint64_t moves_ = 0;        // SlotRouter::moves when the route was last idle
  int forwarded_score_ = 0;   // rises with forwarded requests, and falls with local ones
  bool has_written_ = false;  // since the last WAIT
};

}  // namespace cloakroom
