#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/env/network.h"

namespace cloakroom {

/// A request that the primary hand its role over to a replica.
struct FailoverRequest {
  std::optional<PeerAddress> target;  // where the replica serves clients; no value: any replica
  TimeMs timeout_ms = 0;  // how long to wait until the replica has everything; 0: no limit
  /// Whether the replica takes over after the timeout even if it lacks records. Needs `target` and
  /// `timeout_ms`.
  bool forced = false;
};
enum class FailoverState : uint8_t { kNone, kWaitingForSync, kInProgress };

/// Which of its delayed records (replica-apply-delay) a replica still applies before it becomes a
/// primary. By default all.
struct PromotionPoint {
  std::optional<uint64_t> sequence;  // the last record
  std::optional<TimeMs> time_ms;     // no record with a later time
  /// Whether it stops before the first record that empties a database or a namespace.
  bool before_flush = false;
};

/// The state of a node's replication, as ROLE and INFO replication show it. Offsets are sequence
/// numbers of records.
struct ReplicationStatus {
  struct Replica {
    std::string host;
    uint16_t port = 0;  // where it serves clients
    bool online = false;
    bool waits = false;  // for its image to begin
    uint64_t applied = 0;
    int64_t silent_s = 0;
    bool can_take_over = false;     // it is new enough to know FAILOVER
    std::string_view turns_away{};  // why this node could not log in there; empty: it could
  };

  bool is_replica = false;
  std::string history;          // hex
  std::string earlier_history;  // the one before; empty: none
  uint64_t earlier_last = 0;    // its last record here
  uint64_t newest = 0;
  uint64_t epoch = 0;
  uint64_t backlog_first = 0;  // the oldest record in memory
  uint64_t backlog_bytes = 0;
  std::vector<Replica> replicas;
  FailoverState failover = FailoverState::kNone;
  int64_t good_replicas = -1;  // as min-replicas-to-write counts them; -1: it is off
  uint64_t full_syncs = 0;
  uint64_t partial_syncs = 0;
  uint64_t partial_refused = 0;

  // Of a replica.
  std::string primary_host;
  uint16_t primary_port = 0;
  enum class Link : uint8_t { kConnect, kConnecting, kHandshake, kSync, kConnected };
  Link link = Link::kConnect;
  int64_t heard_s = -1;     // since the primary has last sent something; -1: no link
  int64_t down_s = -1;      // since the link went down; -1: it is up
  uint64_t sync_bytes = 0;  // of the image under way
  uint64_t primary_newest = 0;
  uint64_t redis_offset = 0;  // in the stream of a Redis; 0: the primary is not a Redis
  std::string error;          // why the last connection ended
  bool stopped = false;       // until the next REPLICAOF
  int64_t lag_ms = -1;        // how old the state may be that clients read; -1: not a replica
  TimeMs apply_delay_ms = 0;
  uint64_t received = 0;   // the newest record that is here, applied or held back
  bool promoting = false;  // it applies delayed records, and then becomes a primary
};

}  // namespace cloakroom
