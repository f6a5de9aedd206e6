#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/multi_queue.h"
#include "redis_compat/command/wait.h"
#include "store/base/time.h"

namespace cloakroom {

/// The modes of CLIENT REPLY. SKIP sets kSkipNext, which becomes kSkip for the next command and
/// then kOn.
enum class ReplyMode : uint8_t { kOn, kOff, kSkipNext, kSkip };

/// What a subscription is for: a channel, a pattern of channels, or a sharded channel.
enum class Topic : uint8_t { kChannel, kPattern, kShard };

class Connection;
struct AclUser;

/// Whether a failover has lost a write of a client. WAIT then counts no replica, until it has told
/// the client so and the client has written again.
enum class WriteLoss : uint8_t { kNone, kTold, kUntold };

inline constexpr std::string_view kUnblockedReply =
    "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";

inline constexpr std::string_view kDefaultUser = "default";

/// The options of CLIENT TRACKING ON.
struct TrackingMode {
  using Prefixes = std::set<std::string, std::less<>>;

  bool bcast = false;
  bool optin = false;
  bool optout = false;
  bool noloop = false;
  bool caching = false;  // CLIENT CACHING applies to the next command
  bool is_redirect_broken = false;
  uint64_t redirect = 0;  // the id of the client that gets the invalidations; 0: this one
  Prefixes prefixes;      // of BCAST
};

/// What commands know of a client. The connection owns it, and handlers may change it. It has no
/// socket and no buffers. The server refreshes the sizes that CLIENT LIST prints.
struct ClientState {
  uint64_t id = 0;
  std::string address;        // "127.0.0.1:50412", or "/path/of.sock:0"
  std::string local_address;  // "127.0.0.1:6379"
  std::string name;
  std::string lib_name;
  std::string lib_version;
  int protocol = 2;
  uint32_t db = 0;
  int fd = -1;                 // for CLIENT LIST; -1: none
  bool authenticated = false;  // from the start if no password is required
  bool unix_socket = false;
  bool no_evict = false;
  bool no_touch = false;
  std::string user{kDefaultUser};         // empty: another node, which no rule concerns
  std::shared_ptr<const AclUser> rights;  // those of the user; nullptr: it may do everything
  // Of a forwarded client: its rights at the node that forwards it, where the user may be another
  // than here. See AclUser::AsCeiling. Empty: it may do everything there.
  std::string ceiling;
  std::optional<TimeMs> lag_max_ms;    // CLIENT MAX-LAG; nullopt: replica-max-lag holds
  size_t output_bytes_max = SIZE_MAX;  // see Reply: the next reply stops beyond this size
  bool reply_is_cut = false;           // one has, so the client must be disconnected
  bool decides_expiry = false;         // a Redis that is followed: it deletes what has expired
  bool is_script = false;              // it stands for a script
  bool monitor = false;
  bool takes_end_mark = false;    // REPLCONF capa eof: a dump file may come without its size
  bool is_redis_replica = false;  // it has asked for changes as a Redis does, and was refused
  bool takes_dump = false;        // it has sent SYNC
  bool knows_nodes = false;       // it has sent CLUSTER NODES, as `redis-cli --cluster` does
  ReplyMode reply_mode = ReplyMode::kOn;

  TrackingMode* tracking = nullptr;  // owned by Tracking; nullptr: off
  /// The reply to CLIENT GETREDIR.
  [[nodiscard]] int64_t redirect() const {
    return tracking == nullptr ? -1 : static_cast<int64_t>(tracking->redirect);
  }

  // See BufferBudget.
  size_t buffer_bytes = 0;  // allocated for this client
  size_t output_budget =
      SIZE_MAX;  // beyond this size of the output, the next reply is only measured

  // In a cluster
  bool is_forwarded = false;   // connected to another node, which forwards its requests
  bool cluster_aware = false;  // has connected to cluster-client-port, and is redirected by MOVED
  bool has_tls = false;        // decides which ports it is told
  bool reads_here = false;     // READONLY: this node answers reads, even if it is not the primary
  // Whether the primary will execute what the client queues. The role and the state of this node do
  // not matter then.
  bool queues_for_primary = false;
  bool takes_write_marks = false;  // the node that forwards it is told of its writes
  bool also_writes_here = false;   // it is forwarded by this node, which executes its writes itself
  bool is_gathered = false;        // the node that forwards it has sent this command to all shards
  uint32_t polled_replies = 0;     // held for Delivery::poll; later requests wait for them
  WriteLoss loss = WriteLoss::kNone;
  TimeMs confirmed_at = 0;  // see kConfirm

  // MULTI
  bool in_multi = false;
  bool multi_broken = false;   // a command was refused while queueing, so EXEC answers EXECABORT
  bool multi_mixed = false;    // it is broken because nobody can execute the whole queue
  bool multi_dropped = false;  // it is broken because the queue did not fit into memory
  bool in_exec = false;
  bool watch_dirty = false;
  MultiQueue queue;
  size_t queue_counted_bytes = 0;  // the part of its memory that maxmemory counts

  // WATCH. WatchTable maintains these, and marks the client dirty when a watched key changes.
  struct WatchedKey {
    uint32_t db;
    std::string key;
    bool existed;                         // whether the key existed at WATCH
    TimeMs field_deadline = kNoDeadline;  // when the first of its hash fields expires
  };
  std::vector<WatchedKey> watched;
  size_t watched_memory_bytes = 0;  // about how much the watches take, here and in WatchTable
  uint64_t watched_at_moves = 0;    // SlotRouter::moves at the last WATCH

  // SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. PubSub maintains these.
  std::array<uint32_t, 3> subscriptions{};  // number of subscriptions by Topic
  size_t subscription_memory_bytes = 0;     // about how much they and BCAST prefixes take
  [[nodiscard]] uint32_t subscriptions_of(Topic topic) const {
    return subscriptions[static_cast<size_t>(topic)];
  }
  [[nodiscard]] bool subscribed() const {
    return (subscriptions[0] | subscriptions[1] | subscriptions[2]) != 0;
  }
  /// Marks a connection to another node. Such a connection runs no commands, and only CLIENT LIST
  /// and CLIENT KILL see it.
  enum class Peer : uint8_t { kNone, kReplica, kPrimary };
  Peer peer = Peer::kNone;
  /// The client's type in CLIENT LIST, which also selects its output limit.
  [[nodiscard]] std::string_view type() const {
    if (peer != Peer::kNone) return peer == Peer::kReplica ? "replica" : "master";
    return subscribed() ? "pubsub" : "normal";
  }
  Connection* connection = nullptr;  // where the server sends messages; unused by commands

  Wait wait;  // of the command that is running or suspended
  [[nodiscard]] bool is_blocked() const { return wait.pop_stage() >= Wait::Pop::kOnKeys; }

  uint64_t written = 0;  // the record of the client's last write, which WAIT checks
  /// `loss`, unless the client has written again since it was told.
  [[nodiscard]] WriteLoss LossNow() const {
    return loss == WriteLoss::kTold && written != 0 ? WriteLoss::kNone : loss;
  }

  // Requests to the server, for when the command has ended.
  bool becomes_replica = false;    // REPLICATE: the connection becomes a replica's
  bool close_after_reply = false;  // QUIT, protocol errors, CLIENT KILL of the own connection

  // CLIENT LIST and CLIENT INFO
  TimeMs created_ms = 0;
  TimeMs last_active_ms = 0;
  std::string_view last_command = "NULL";  // name in the registry
  uint64_t commands = 0;
  size_t memory_bytes = 0;        // the client's whole memory, as maxmemory-clients counts it
  size_t input_memory_bytes = 0;  // the part of its input that maxmemory counts
  size_t query_buffer_bytes = 0;
  size_t query_buffer_free_bytes = 0;
  size_t output_buffer_bytes = 0;
  size_t output_buffer_max_bytes = 0;
  uint64_t net_input_bytes = 0;
  uint64_t net_output_bytes = 0;
};

}  // namespace cloakroom
