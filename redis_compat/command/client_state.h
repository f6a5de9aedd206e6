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

/// CLIENT REPLY modes. SKIP sets kSkipNext, which becomes kSkip for the next command, then kOn.
enum class ReplyMode : uint8_t { kOn, kOff, kSkipNext, kSkip };

/// The kind of a subscription: a channel, a channel pattern or a sharded channel.
enum class Topic : uint8_t { kChannel, kPattern, kShard };

class Connection;
struct AclUser;

/// Whether a failover has lost one of a client's writes. WAIT then counts no replicas until it has
/// reported the loss and the client has written again.
enum class WriteLoss : uint8_t { kNone, kReported, kUnreported };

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
  Prefixes prefixes;      // for BCAST
};

/// The per-client state that commands see. The connection owns it, and keeps the socket and
/// buffers to itself. Any code may read it; each group's comment names the code that maintains it.
struct ClientState {
  enum class Peer : uint8_t { kNone, kReplica, kPrimary };
  struct WatchedKey {
    uint32_t db;
    std::string key;
    bool existed;                         // at WATCH
    TimeMs field_deadline = kNoDeadline;  // when the first of its hash fields expires
  };

  uint64_t id = 0;
  int protocol = 2;
  uint32_t db = 0;
  Connection* connection = nullptr;  // where the server sends messages; unused by commands
  TrackingMode* tracking = nullptr;  // owned by Tracking; nullptr: off
  Wait wait;                         // of the command that is running or suspended
  /// The steady time at which a connection read the first byte of the running or next request. EXEC
  /// and scripts set it for each of their commands.
  TimeMs received_ms = kNoDeadline;

  /// Set once, when the client is created.
  struct Origin {
    std::string address;        // "127.0.0.1:50412", or "/path/of.sock:0"
    std::string local_address;  // "127.0.0.1:6379"
    TimeMs created_ms = 0;
    int fd = -1;
    Peer peer = Peer::kNone;  // a link to another node runs no commands; CLIENT LIST shows it
    bool unix_socket = false;
    bool has_tls = false;
    bool is_script = false;
    bool decides_expiry = false;     // an upstream Redis, which deletes expired keys itself
    bool cluster_aware = false;      // came through cluster-client-port, so it gets MOVED
    bool is_forwarded = false;       // another node forwards its requests
    bool takes_write_marks = false;  // the forwarding node wants kWriteMark before replies
    bool is_loopback = false;        // the forwarding node is this node (loopback)
    bool forwards_aware = false;     // the forwarded client came through cluster-client-port
  } origin;

  /// Maintained by Accounts.
  struct Auth {
    bool logged_in = false;                 // true from the start if no password is required
    std::string user{kDefaultUser};         // empty: another node, exempt from ACL rules
    std::shared_ptr<const AclUser> rights;  // nullptr: unrestricted
    /// A forwarded client's rights at the forwarding node (AclUser::AsCeiling). Empty: no limit.
    std::string ceiling;
  } auth;

  /// Per-connection settings, set by the handlers of the commands that change them.
  struct Options {
    static constexpr TimeMs kServerLag = -1;  // replica-max-lag applies
    std::string name;
    std::string lib_name;
    std::string lib_version;
    TimeMs lag_max_ms = kServerLag;  // CLIENT MAX-LAG
    ReplyMode reply_mode = ReplyMode::kOn;
    bool no_evict = false;
    bool no_touch = false;
    bool reads_here = false;  // READONLY: a replica may answer reads
    bool monitor = false;
    bool takes_end_mark = false;     // REPLCONF capa eof: a dump file may come without its size
    bool is_redis_replica = false;   // attempted Redis replication and was refused
    bool takes_dump = false;         // has sent SYNC
    bool knows_nodes = false;        // has sent CLUSTER NODES, as `redis-cli --cluster` does
    bool becomes_replica = false;    // REPLICATE: takes effect when the command has ended
    bool close_after_reply = false;  // QUIT, a protocol error, or CLIENT KILL of itself
  } options;

  /// MULTI and WATCH. Maintained by Transactions and its WatchTable.
  struct Multi {
    bool is_open = false;
    bool is_broken = false;    // a command was refused, so EXEC replies EXECABORT
    bool is_mixed = false;     // broken: no node can execute the whole queue
    bool is_dropped = false;   // broken: the queue did not fit into memory
    bool in_exec = false;      // inside EXEC or a script, so suspension is not allowed
    bool watch_dirty = false;  // a watched key has changed
    MultiQueue queue;
    std::vector<WatchedKey> watched;
    size_t watched_bytes = 0;  // estimated memory, here and in WatchTable
  } multi;

  /// Maintained by PubSub.
  struct Subscriptions {
    std::array<uint32_t, 3> counts{};  // by Topic
    size_t memory_bytes = 0;           // estimated, including BCAST prefixes
  } pubsub;

  /// Reply size limits and delayed replies. Maintained by the Dispatcher.
  struct Replies {
    size_t bytes_max = SIZE_MAX;  // the next reply is truncated beyond this output size
    size_t budget = SIZE_MAX;     // beyond this output size, the reply is only measured
    uint64_t written = 0;         // the record of the client's last write, which WAIT checks
    uint32_t polled = 0;          // replies held for Delivery::poll; later requests wait for them
    bool is_cut = false;          // a reply was truncated, so the client must be disconnected
    WriteLoss loss = WriteLoss::kNone;
  } reply;

  /// Maintained by Forwarding. With `queues_for_primary`, another node will execute the MULTI
  /// queue, so this node's role, disk and memory are no reason to refuse a command.
  struct Route {
    bool queues_for_primary = false;
    bool is_gathered = false;       // IsPartOfFanOut for the current command
    TimeMs confirmed_at = 0;        // see kConfirm
    uint64_t watched_at_moves = 0;  // SlotRouter::moves at the last WATCH
  } route;

  /// For CLIENT LIST and the memory limits. Maintained by the Connection and ClientMemory.
  struct Usage {
    TimeMs last_active_ms = 0;
    std::string_view last_command = "NULL";  // its name in the registry
    uint64_t commands = 0;
    size_t memory_bytes = 0;         // the total that counts toward maxmemory-clients
    size_t buffer_bytes = 0;         // charged to BufferBudget
    size_t input_memory_bytes = 0;   // input that counts toward maxmemory
    size_t queue_counted_bytes = 0;  // MULTI queue bytes that count toward maxmemory
    size_t query_buffer_bytes = 0;
    size_t query_buffer_free_bytes = 0;
    size_t output_buffer_bytes = 0;
    uint64_t net_input_bytes = 0;
    uint64_t net_output_bytes = 0;
  } usage;

  /// Whether the forwarding node has sent this client's next command to all shards, which it
  /// signals by sending CLUSTER OWNERS just before it.
  [[nodiscard]] bool IsPartOfFanOut(std::string_view command) const {
    if (!origin.takes_write_marks) return false;
    // A suspended command resumes with its own name in last_command.
    return usage.last_command == command ? route.is_gathered
                                         : usage.last_command == "cluster|owners";
  }
  void RecordCommand(std::string_view command) {
    route.is_gathered = IsPartOfFanOut(command);
    usage.last_command = command;
  }

  /// The reply to CLIENT GETREDIR.
  [[nodiscard]] int64_t redirect() const {
    return tracking == nullptr ? -1 : static_cast<int64_t>(tracking->redirect);
  }
  [[nodiscard]] uint32_t subscriptions_of(Topic topic) const {
    return pubsub.counts[static_cast<size_t>(topic)];
  }
  [[nodiscard]] bool subscribed() const {
    return (pubsub.counts[0] | pubsub.counts[1] | pubsub.counts[2]) != 0;
  }
  /// The client's type in CLIENT LIST, which also selects its output limit.
  [[nodiscard]] std::string_view type() const {
    if (origin.peer != Peer::kNone) return origin.peer == Peer::kReplica ? "replica" : "master";
    return subscribed() ? "pubsub" : "normal";
  }
  [[nodiscard]] bool is_blocked() const { return wait.pop_stage() >= Wait::Pop::kOnKeys; }
  /// Closes the connection instead of answering the current command, unless its reply is muted.
  void CloseInsteadOfReply() {
    if (options.reply_mode != ReplyMode::kOn) return;
    options.reply_mode = ReplyMode::kOff;
    options.close_after_reply = true;
  }
  /// `reply.loss`, unless the client has written again since WAIT reported it.
  [[nodiscard]] WriteLoss LossNow() const {
    return reply.loss == WriteLoss::kReported && reply.written != 0 ? WriteLoss::kNone : reply.loss;
  }
};

}  // namespace cloakroom
