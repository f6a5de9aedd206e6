#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/iteration.h"
#include "redis_compat/forwarding/gathering.h"
#include "redis_compat/forwarding/primaries.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/tracking/tracking.h"
#include "store/env/clock.h"

namespace cloakroom {

class PrimaryChannel;

/// How long a request waits for a primary.
inline constexpr TimeMs kPrimaryWaitMs = 5000;

/// State and callbacks shared by all channels of a node. Owned by ClientRoutes.
struct ChannelContext {
  struct Counters {
    uint64_t forwarded = 0;  // requests
    uint64_t uncertain = 0;  // requests that may or may not have been executed
    uint64_t refused = 0;    // requests that timed out waiting for a primary
  };

  Clock& clock;
  const Shard& shard;
  Iteration& iteration;
  CommandMeter& meter;  // counts the errors that no primary has made, and so none has counted
  const SlotRouter& router;
  Primaries& primaries;
  Tracking& tracking;

  /// Schedules the channel to be opened once its shard has a primary.
  std::function<void(PrimaryChannel& channel)> await_primary;
  /// The client's channel to the primary of `shard`, which is created if necessary.
  std::function<PrimaryChannel&(Connection& connection, ShardId shard)> channel_to;
  /// Called when a Gathering is complete. Returns the client's reply, or no value if another round
  /// was sent to the shards.
  std::function<std::optional<std::string>(Connection& connection, const Gathering& last)> conclude;

  std::vector<PrimaryChannel*> flushing{};  // have data to send at the end of the iteration
  std::vector<PrimaryChannel*> held_up{};   // not reading until their clients catch up
  // Clients gathering a large read, oldest first. If memory is short, only the oldest continues.
  std::vector<Connection*> large_reads{};
  bool lacks_broadcasts = false;  // a client with BCAST may have no channel to some shard
  Counters counters{};
  std::array<char, size_t{64} << 10> read_space{};
};

}  // namespace cloakroom
