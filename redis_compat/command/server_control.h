#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/copy_status.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/command/warning_kind.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/persistence/persistence_status.h"
#include "store/replication/replication_status.h"

namespace cloakroom {

class SlowLog;
class ClusterControl;
class BackupControl;

/// Event-loop metrics since startup or CONFIG RESETSTAT. An iteration is all work between two
/// network polls: reading, executing, writing and background work ("upkeep").
struct LoopMetrics {
  /// Upper bounds of the histogram of iteration durations. One more bucket holds longer ones.
  static constexpr std::array<int64_t, 11> kIterationBoundsUs = {
      100, 250, 500, 1000, 2500, 5000, 10'000, 25'000, 100'000, 500'000, 2'500'000};

  uint64_t iterations = 0;
  std::array<uint64_t, kIterationBoundsUs.size() + 1> iterations_by_bound{};
  int64_t iteration_sum_us = 0;
  int64_t iteration_max_us = 0;
  /// The maximum CPU time of this thread in one iteration, accurate to about 50 us.
  int64_t iteration_max_cpu_us = 0;
  uint32_t iteration_max_commands = 0;  // requests in the longest iteration
  int64_t iteration_max_upkeep_us = 0;  // upkeep in the longest iteration
  int64_t upkeep_sum_us = 0;            // freeing, compacting and housekeeping
  int64_t upkeep_max_us = 0;            // the longest slice of upkeep
  int64_t sweep_sum_us = 0;  // the part of upkeep that freed expired and detached entries
  uint64_t sweeps_cut = 0;   // sweep slices that ended with work left
};

/// Process-wide counters for INFO. Commands and the keyspace have their own.
struct ServerMetrics {
  TimeMs started_ms = 0;
  uint64_t connections_received = 0;
  uint64_t connections_rejected = 0;
  uint64_t commands_processed = 0;
  uint64_t reads = 0;   // reads from clients, ends of input included
  uint64_t writes = 0;  // writes to clients
  uint64_t net_input_bytes = 0;
  uint64_t net_output_bytes = 0;
  uint64_t error_replies = 0;
  uint64_t query_buffer_limit_disconnections = 0;
  uint64_t output_buffer_limit_disconnections = 0;
  uint64_t ops_per_sec = 0;
  uint64_t iterations_per_sec = 0;
  uint64_t iteration_us_per_sec = 0;
  double input_kbps = 0;
  double output_kbps = 0;
  uint64_t connected_clients = 0;
  uint64_t blocked_clients = 0;      // with a suspended command, such as during CLIENT PAUSE
  uint64_t input_buffer_max = 0;     // the largest among the clients with over 32 KiB of buffers
  uint64_t output_buffer_max = 0;    // likewise
  uint64_t blocking_keys = 0;        // keys that blocked clients wait for
  uint64_t blocking_group_keys = 0;  // those of them that XREADGROUP waits for
  uint64_t max_clients = 0;
  uint64_t evicted_clients = 0;
  uint64_t audit_dropped_lines = 0;
  bool stopping = false;  // no new clients, and no more requests
  LoopMetrics loop;
};

/// The memory use of the process. The keyspace reports the sizes of its own tables.
struct MemoryMetrics {
  uint64_t used = 0;     // tables, other allocations and `io_buffers`
  uint64_t peak = 0;     // the largest `used`, measured ten times a second
  uint64_t startup = 0;  // `used` when the server had started
  uint64_t allocator_allocated = 0;
  uint64_t allocator_active = 0;
  uint64_t allocator_resident = 0;
  uint64_t resident = 0;
  uint64_t clients = 0;            // connections with their buffers and queues
  uint64_t shared_buffers = 0;     // buffers for reads and replies, which connections share
  uint64_t log = 0;                // the backlog of records
  uint64_t io_buffers = 0;         // for the log, snapshots and replicas; exempt from memory limits
  uint64_t replicas = 0;           // the part of `io_buffers` that is for replicas
  uint64_t uncounted_clients = 0;  // client buffers that maxmemory does not count
  uint64_t system = 0;
  uint64_t cgroup_limit = 0;  // 0: none
};

/// Selects the clients that CLIENT KILL closes. A client must match every field that is set.
struct ClientFilter {
  std::optional<uint64_t> id;
  std::optional<std::string> address;
  std::optional<std::string> local_address;
  std::optional<std::string> user;
  std::optional<std::string> type;  // normal, pubsub, master, replica
  std::optional<int64_t> max_age_s;
  std::optional<uint64_t> skip_id;

  /// `now` is Shard::steady().
  [[nodiscard]] bool Matches(const ClientState& client, TimeMs now) const {
    if (id && client.id != *id) return false;
    if (address && client.origin.address != *address) return false;
    if (local_address && client.origin.local_address != *local_address) return false;
    if (user && (*user != client.auth.user || !client.auth.logged_in)) return false;
    if (type && *type != client.type()) return false;
    if (max_age_s && (now - client.origin.created_ms) / 1000 < *max_age_s) return false;
    return !skip_id || client.id != *skip_id;
  }
};

class Accounts;
struct Command;
using AclUserPtr = std::shared_ptr<const AclUser>;
/// ACL accounts by name.
using AclUsers = std::map<std::string, AclUserPtr, std::less<>>;

/// When a client's permissions are checked. kTrial is a dry run without side effects.
enum class CheckedAt : uint8_t { kArrival, kExec, kScript, kTrial };

enum class PauseMode : uint8_t { kOff, kWrite, kAll };

/// Whether SHUTDOWN saves a snapshot first. kAsConfigured does if persistence is configured. No
/// snapshot is saved if the log on disk holds the whole state.
enum class ShutdownSave : uint8_t { kAsConfigured, kYes, kNo };

/// What a save writes: a snapshot, or also the dump file that dbfilename names.
enum class SaveOf : uint8_t { kSnapshot, kSnapshotAndDump };

/// Reads and changes the server's options.
class OptionControl {
 public:
  virtual ~OptionControl() = default;

  /// The value of option `name`, or nullopt if there is no such option.
  [[nodiscard]] virtual std::optional<std::string> Get(std::string_view name) const = 0;
  /// Visits all options, with their values as CONFIG GET shows them.
  virtual void ForEach(
      FunctionRef<void(std::string_view name, const std::string& value)> visit) const = 0;
  /// Sets all `values`, or none if one is invalid. Errors use Redis's messages.
  ///   returns  a job that succeeds once all nodes have the cluster-wide options among `values`,
  ///            or kNoJob if the change is already complete
  [[nodiscard]] virtual Result<JobId> Set(
      const std::vector<std::pair<std::string, std::string>>& values) = 0;
  [[nodiscard]] virtual Result<void> Rewrite() = 0;
  /// The URL of the copy-out that a restart would begin, or "".
  [[nodiscard]] virtual std::string_view SavedCopyOut() const { return {}; }
  /// How long a script may run before other clients get BUSY. 0: they never get it.
  [[nodiscard]] virtual TimeMs BusyThresholdMs() const = 0;
  /// The memory limit of scripts, in bytes.
  [[nodiscard]] virtual size_t ScriptMemoryMax() const = 0;
  /// Whether the server keeps a log or saves snapshots.
  [[nodiscard]] virtual bool IsPersistent() const { return true; }
  /// The Redis version to report: kRedisVersion or kOldRedisVersion.
  [[nodiscard]] virtual std::string_view RedisVersion() const { return kRedisVersion; }
};

/// ACL accounts and their permissions.
class UserControl {
 public:
  virtual ~UserControl() = default;

  /// Whether a client must log in before it is served.
  [[nodiscard]] virtual bool PasswordRequired() const = 0;
  [[nodiscard]] virtual Accounts& accounts() = 0;
  /// Whether this account exists and has the rule queue-worker.
  [[nodiscard]] virtual bool IsQueueWorker(std::string_view account) const = 0;
  /// See Accounts::Refusal.
  [[nodiscard]] virtual std::optional<Error> RightsRefusal(const ClientState& client,
                                                           const Command& command, Args args,
                                                           CheckedAt at) = 0;
  /// Adds, replaces and removes accounts, on all nodes of a cluster. See Accounts::Change.
  ///   returns  a job that succeeds once this node has the new accounts; kNoJob: already done
  ///   errors   kVersionConflict  (also from the job) a concurrent change: recompute `changes`
  [[nodiscard]] virtual Result<JobId> Change(const AclUsers& changes, const ClientState& self) = 0;
  /// The changes that would make the accounts match the file that aclfile names.
  [[nodiscard]] virtual Result<AclUsers> ReadFile() const = 0;
  [[nodiscard]] virtual Result<void> WriteFile() const = 0;
  /// Logs that a client has sent a wrong password or an unknown account name.
  virtual void RecordFailedLogin(const ClientState& client) = 0;
};

/// The connected clients.
class ClientControl {
 public:
  virtual ~ClientControl() = default;

  /// Visits each client, with its CLIENT LIST statistics. Replication links count as clients.
  virtual void ForEach(FunctionRef<void(ClientState&)> visit) = 0;
  /// The client with this id. nullptr: there is none, or it is being closed.
  [[nodiscard]] virtual ClientState* Find(uint64_t id) = 0;
  /// Closes the matching clients and returns their number. `self` is closed after its reply.
  virtual size_t Kill(const ClientFilter& filter, const ClientState& self) = 0;
  /// Sends a message to a client. The client must not be the one whose command is running.
  virtual void Push(ClientState& client, std::string_view message) = 0;
  /// Ends a client's blocking command, with a timeout reply or an error. Returns false if there is
  /// no such client.
  virtual bool Unblock(uint64_t id, bool with_error) = 0;
  /// Pauses clients until `until_ms` (steady time). Never shortens or weakens an active pause.
  virtual void Pause(PauseMode mode, TimeMs until_ms) = 0;
  virtual void Unpause() = 0;
  [[nodiscard]] virtual PauseMode paused() const = 0;
  [[nodiscard]] virtual bool HasMonitors() const = 0;
  virtual void StartMonitor(ClientState& client) = 0;
  /// Sends `line`, which includes its + and CRLF, to every monitor.
  virtual void FeedMonitors(std::string_view line) = 0;
};

/// Snapshots, backups, dump files and digests of the state.
class PersistenceControl {
 public:
  virtual ~PersistenceControl() = default;

  [[nodiscard]] virtual PersistenceStatus status() const = 0;
  /// Whether a snapshot or backup is in progress. Only one runs at a time, and
  /// await::Event::kSaveEnded is signaled when it ends.
  [[nodiscard]] virtual bool IsSaving() const = 0;
  /// Begins a save.
  ///   errors   kSaving       a snapshot or backup is in progress
  ///            kUnavailable  there is no disk
  [[nodiscard]] virtual Result<JobId> BeginSave(SaveOf what) = 0;
  /// Begins a save now, or after the current one. Returns whether it began now.
  [[nodiscard]] virtual Result<bool> ScheduleSave(SaveOf what) = 0;
  /// Sends the client a dump file, and then closes its connection.
  virtual void SendDump(ClientState& client) = 0;
  /// Begins a backup in a file of backup-dir.
  ///   name     the name of the file; if `keep` is not 0, a pattern for DatedName
  ///   keep     once the backup is durable, all but the newest `keep` files of the pattern are
  ///   removed errors   kInvalid  the name is not allowed or in use; also the errors of BeginSave
  [[nodiscard]] virtual Result<JobId> BeginBackup(std::string_view name, uint32_t keep) = 0;
  /// Records the time of a complete backup, for monitoring. `cluster` may be nullptr. The job ends
  /// when that time is durable. If the job fails, the backup is still valid.
  [[nodiscard]] virtual JobId RecordBackup(ClusterControl* cluster) = 0;
  /// Begins a digest of the whole state. The digest is the text of the job's outcome.
  [[nodiscard]] virtual JobId BeginDigest() = 0;
  /// Consistent backups of all shards. nullptr: not available.
  [[nodiscard]] virtual BackupControl* backups() { return nullptr; }
};

/// The role of the server as a primary or a replica.
class ReplicationControl {
 public:
  virtual ~ReplicationControl() = default;

  [[nodiscard]] virtual ReplicationStatus status() const = 0;
  /// Makes this server a replica of the primary at `host`, or a primary if `host` is empty.
  ///   errors  kUnavailable  this server has no replication
  ///           kInvalid      this replica has delayed records: use Promote
  ///           any disk error
  [[nodiscard]] virtual Result<void> ReplicaOf(std::string_view host, uint16_t port) = 0;
  /// Promotes this replica after it has applied its delayed records up to `point`.
  ///   returns  false if still in progress; await::Event::kPromotionEnded follows
  ///   errors   kOutOfRange  `point` is before the last applied record, or beyond the last received
  ///            the errors of ReplicaOf
  [[nodiscard]] virtual Result<bool> Promote(const PromotionPoint& point) = 0;
  /// Begins to hand the primary's role over to a replica. Returns at once.
  ///   precondition  this server is a primary, and no failover is in progress
  virtual void BeginFailover(const FailoverRequest& request) = 0;
  /// Aborts the failover. This server stays the primary.
  ///   errors  kInvalid  no failover is in progress
  ///           disk errors
  [[nodiscard]] virtual Result<void> AbortFailover() = 0;
  /// How many replicas have applied record `sequence`, or have it on disk if `on_disk` is set.
  [[nodiscard]] virtual size_t ReplicasAt(uint64_t sequence, bool on_disk) const = 0;
};

/// COPYOUT: copies the data to a Redis server.
class CopyOutControl {
 public:
  virtual ~CopyOutControl() = default;

  /// Begins to copy the data, and then all changes, to the Redis at `url`.
  /// await::Event::kCopyChanged is signaled whenever status().state changes.
  ///   replace  whether the Redis may hold other data, which is deleted
  ///   returns  the id of the copy: see CopyStatus::job
  ///   errors   kInvalid  `url` is invalid, a copy is in progress, or this server is a replica
  [[nodiscard]] virtual Result<uint64_t> Begin(std::string_view url, bool replace) = 0;
  /// Ends the copying: at once if `now` is set, otherwise when all changes so far have arrived.
  virtual void Stop(bool now) = 0;
  /// The status of the newest copy.
  [[nodiscard]] virtual CopyStatus status() const = 0;
};

/// Metrics, memory and shutdown of the process.
class ProcessControl {
 public:
  virtual ~ProcessControl() = default;

  /// Stops the server gracefully, as SIGTERM does. Saves a snapshot first if `save` requires it.
  ///   force   whether to stop even if the snapshot cannot be saved
  ///   errors  kUnavailable  the snapshot could not be saved
  [[nodiscard]] virtual Result<void> Shutdown(ShutdownSave save, bool force) = 0;
  [[nodiscard]] virtual const ServerMetrics& metrics() const = 0;
  virtual void ResetStats() = 0;
  /// Visits the INFO fields of the process, such as process_id, tcp_port and config_file.
  virtual void ForEachInfoField(
      FunctionRef<void(std::string_view name, std::string value)> visit) const = 0;
  /// Measures the memory of the process. Takes about 50 us.
  [[nodiscard]] virtual MemoryMetrics Memory() = 0;
  /// Frees all detached data and returns unused memory to the system at once.
  virtual void PurgeMemory() = 0;
  [[nodiscard]] virtual std::string AllocatorReport() const = 0;
};

/// A problem that rejects clients now or will cause a failure later, although the server is ready.
struct ServerWarning {
  WarningKind kind;
  std::string problem;  // a printable sentence without a full stop, as is the remedy
  std::string remedy;
};

class WarningControl {
 public:
  virtual ~WarningControl() = default;

  [[nodiscard]] virtual std::vector<ServerWarning> Own() = 0;
  /// The kinds of Own, and of the warnings about the cluster that CLUSTER STATUS shows here.
  [[nodiscard]] virtual std::set<std::string_view> Kinds() = 0;
  /// The warnings of all nodes, as texts that begin with "On " and the nodes' addresses.
  [[nodiscard]] virtual std::vector<std::string> OfCluster() = 0;
  /// Forgets past refusals and the certificates of clients, for CONFIG RESETSTAT.
  virtual void Reset() = 0;
};

/// The server's interfaces for commands, by subject. Each is implemented by the part of Server
/// that does the work, and by FakeServerControl in tests.
struct ServerControl {
  OptionControl& options;
  UserControl& users;
  ClientControl& clients;
  PersistenceControl& persistence;
  ReplicationControl& replication;
  CopyOutControl& copy_out;
  ProcessControl& process;
  JobTable& jobs;
  SlowLog& slow_log;
  ClusterControl* cluster = nullptr;   // nullptr: cluster-enabled is no
  WarningControl* warnings = nullptr;  // nullptr in tests
};

}  // namespace cloakroom
