#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/turn.h"
#include "redis_compat/forwarding/gathering.h"
#include "redis_compat/forwarding/primaries.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/tracking/tracking.h"
#include "store/env/clock.h"

namespace cloakroom {

class PrimaryChannel;

/// How long a request waits for a primary.
inline constexpr TimeMs kPrimaryWaitMs = 5000;

/// What all channels of a node share. ClientRoutes owns it.
struct ChannelContext {
  struct Counters {
    uint64_t forwarded = 0;  // requests
    uint64_t uncertain = 0;  // requests that may or may not have been executed
    uint64_t refused = 0;    // requests that have waited for a primary in vain
  };

  Clock& clock;
  const Shard& shard;
  Turn& turn;
  const SlotRouter& router;
  Primaries& primaries;
  Tracking& tracking;

  /// Has the channel opened when there is a primary.
  std::function<void(PrimaryChannel& channel)> await_primary;
  /// The client's channel to the primary of `shard`, which is made if there is none.
  std::function<PrimaryChannel&(Connection& connection, ShardId shard)> channel_to;
  /// Called when all replies of a Gathering have come. Returns the client's reply, or no value if
  /// shards are asked again.
  std::function<std::optional<std::string>(Connection& connection, const Gathering& last)> conclude;

  std::vector<PrimaryChannel*> flushing{};  // have something to send at the end of the turn
  std::vector<PrimaryChannel*> held_up{};   // do not read, because their clients do not
  // Clients that gather a large read, the oldest first. If memory is short, only that one goes on.
  std::vector<Connection*> large_reads{};
  bool lacks_broadcasts = false;  // a client with BCAST may have no channel to some shard
  Counters counters{};
  std::array<char, size_t{64} << 10> read_space{};
};

}  // namespace cloakroom
