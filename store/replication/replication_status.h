#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/env/network.h"

namespace cloakroom {

/// The arguments of FAILOVER.
struct FailoverRequest {
  std::optional<PeerAddress> target;  // the replica's client address; no value: any replica
  TimeMs timeout_ms = 0;              // how long to wait for the replica to catch up; 0: no limit
  /// Whether the replica takes over after the timeout even if it lacks records. Needs `target` and
  /// `timeout_ms`.
  bool forced = false;
};
enum class FailoverState : uint8_t { kNone, kWaitingForSync, kInProgress };

/// Which delayed records (replica-apply-delay) to apply before a promotion. By default, all.
struct PromotionPoint {
  std::optional<uint64_t> sequence;  // the last record to apply
  std::optional<TimeMs> time_ms;     // skip records after this time
  /// Stop before the first record that empties a database or a namespace.
  bool before_flush = false;
};

/// The state of a node's replication, as ROLE and INFO replication show it. Offsets are sequence
/// numbers of records.
struct ReplicationStatus {
  struct Replica {
    std::string host;
    uint16_t port = 0;  // for clients
    bool online = false;
    bool waits = false;  // waiting for its snapshot to start
    uint64_t applied = 0;
    int64_t since_contact_s = 0;
    std::string_view login_refusal{};  // why authenticating there would fail; empty: it would not
  };

  bool is_replica = false;
  std::string history;          // hex
  std::string earlier_history;  // the previous history; empty: none
  uint64_t earlier_last = 0;    // the last record of the previous history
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

  // Only on a replica.
  std::string primary_host;
  uint16_t primary_port = 0;
  enum class Link : uint8_t { kConnect, kConnecting, kHandshake, kSync, kConnected };
  Link link = Link::kConnect;
  int64_t since_contact_s = -1;  // since the last contact; -1: no link
  int64_t down_s = -1;           // since the link went down; -1: it is up
  uint64_t sync_bytes = 0;       // snapshot bytes received so far
  uint64_t primary_newest = 0;
  std::optional<uint64_t> redis_offset;  // in the replication stream of a primary that is a Redis
  std::string error;                     // why the last connection ended
  bool stopped = false;                  // until the next REPLICAOF
  int64_t lag_ms = -1;                   // staleness of reads; -1: not a replica
  bool is_starved = false;               // see Starvation
  TimeMs apply_delay_ms = 0;
  uint64_t received = 0;   // the newest record received, applied or delayed
  bool promoting = false;  // applying delayed records before becoming a primary
};

}  // namespace cloakroom
