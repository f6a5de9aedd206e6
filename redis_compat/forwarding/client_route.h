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

/// The channels of one client to the primaries of the shards.
class ClientRoute {
 public:
  ClientRoute(ChannelContext& context, Connection& connection)
      : context_(context), connection_(connection), order_(context, connection) {}
  ClientRoute(const ClientRoute&) = delete;
  ClientRoute& operator=(const ClientRoute&) = delete;

  /// The channel to the primary of `shard`, which is made if there is none.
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
  /// them, nor overtake one that is following its slot to another shard.
  [[nodiscard]] bool MayOverlap(const Footprint& footprint) const;
  /// Called before a request is added to a channel.
  void NoteRequest(const Footprint& footprint);
  /// Notes whether a replica could have answered a request itself.
  void NoteLocality(bool is_local);
  /// Whether that held for about 8 in 9 recent requests. If not, local reads that wait for earlier
  /// replies would cost a pipeline a round trip every few requests.
  [[nodiscard]] bool is_mostly_local() const { return forwarded_score_ < kScoreLimit; }
  /// Notes that the client writes, to whichever shard.
  void NoteWrite() { has_written_ = true; }
  /// Called before WAIT. Has those who will answer it know what the client has lost. If it has
  /// written since the last WAIT, it is not told again.
  ///   is_here  this node is the primary of its shard
  ///   returns  false: the replies to earlier requests must come first
  [[nodiscard]] bool BeforeWait(bool is_here);
  /// Gives the client another database, of which the primaries are told with its next requests.
  void Select(uint32_t db) { connection_.client.db = db; }
  /// The connection will have another route, or none.
  void Detach() { connection_.route = nullptr; }

 private:
  static constexpr int kScoreLimit = 128;

  ChannelContext& context_;
  Connection& connection_;
  ReplyOrder order_;
  std::vector<std::unique_ptr<PrimaryChannel>> channels_;
  FootprintSet in_flight_;    // all requests since the route was last idle
  uint64_t moves_ = 0;        // SlotRouter::moves at that time
  int forwarded_score_ = 0;   // rises with forwarded requests, and falls with local ones
  bool has_written_ = false;  // since the last WAIT
};

}  // namespace cloakroom
