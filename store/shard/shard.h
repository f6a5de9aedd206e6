#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/random.h"
#include "store/keyspace/compress_options.h"
#include "store/keyspace/keyspace.h"
#include "store/op/ack_level.h"
#include "store/op/op_log.h"
#include "store/op/write_batch.h"
#include "store/shard/durability.h"
#include "store/shard/evictor.h"
#include "store/shard/replica_acks.h"
#include "store/shard/store_clock.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// One shard's state (store time, log and keyspace) and its commit path. A log record holds the
/// changes of one command or one EXEC.
class Shard {
 public:
  struct Options {
    uint32_t databases = 16;
    uint64_t backlog_bytes_max = 1 << 20;
  };
  Shard(Clock& clock, Random& random, const Options& options);
  ~Shard();
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  // Time.

  /// Reads the clocks once per event-loop iteration. The accessors below return that reading.
  void BeginIteration();
  /// Store time, the clock of records and deadlines. Never less than the newest record's time.
  [[nodiscard]] TimeMs now() const { return clock_.now(); }
  /// Wall clock minus store time. Clients send and receive wall clock times.
  [[nodiscard]] TimeMs wall_offset_ms() const { return clock_.offsets().newest(); }
  /// The largest value that wall_offset_ms() has had within the last minute.
  [[nodiscard]] TimeMs largest_wall_offset_ms() const;
  [[nodiscard]] TimeMs wall() const { return clock_.wall(); }
  /// A monotonic clock in milliseconds, for timeouts and ages.
  [[nodiscard]] TimeMs steady() const { return clock_.steady(); }
  [[nodiscard]] StoreClock& clock() { return clock_; }
  [[nodiscard]] const StoreClock& clock() const { return clock_; }
  /// While time is held, new records reuse the newest record's time, so nothing expires in the log
  /// and the sweep evicts nothing. Reads still hide entries that have expired by now(). Used while
  /// replicating from Redis, which sends an explicit delete for each expired key.
  void set_time_held(bool held) { time_held_ = held; }
  [[nodiscard]] bool time_held() const { return time_held_; }

  // Changes.

  /// Applies `batch`, appends it to the log and clears it. If a record is open, the ops are logged
  /// when it closes. Returns the record's sequence number. For an empty batch, that is the number
  /// of the newest record, open or not.
  uint64_t Commit(WriteBatch& batch);
  /// A cheaper Commit for a batch of one op, whose effect is `extension`. No record may be open.
  uint64_t CommitExtension(WriteBatch& batch, const SessionExtension& extension);
  /// The commits between OpenRecord and CloseRecord (one EXEC) become one record, or none if
  /// there are no commits. The calls do not nest, and BeginIteration and Sweep must not run between
  /// them.
  void OpenRecord();
  void CloseRecord();
  /// Discards the open record without logging it. Only for use when the process exits.
  void AbandonRecord();
  /// The header of the newest record. Its sequence number is 0 if there is none.
  [[nodiscard]] RecordHeader newest() const { return {log_.last(), epoch_, log_.last_time()}; }
  /// The newest record that has ops, or the open one if it has any. Reads depend on this record.
  [[nodiscard]] uint64_t last_change() const {
    return open_ops_.empty() ? last_change_ : log_.last() + 1;
  }
  /// How many changes were made since the process started. A commit counts the keys that it writes,
  /// or one if it writes none. On a replica, each record with ops counts as one.
  [[nodiscard]] uint64_t changes() const { return changes_; }

  // The state as a whole.

  /// Declares that a cluster maintains Keyspace::origin from now on. Otherwise the first change
  /// after loading clears the origin, because the state no longer matches that cluster's shard.
  void KeepOrigin() { keeps_origin_ = true; }
  /// Applies a record from the log on disk. Recovery calls this for each record in order.
  ///   precondition  header.sequence follows the newest, no record is open
  void Replay(const RecordHeader& header, std::string_view ops);
  /// Applies and logs the next record from the primary.
  void Follow(const RecordHeader& header, std::string_view ops);
  /// Sets the newest record after a snapshot was loaded into the keyspace.
  void Continue(const RecordHeader& newest);
  /// Sets the newest record after the keyspace was replaced by another state.
  ///   precondition  no record is open, and there is no journal
  void Restart(const RecordHeader& newest);
  /// Initializes an empty state with NewDefaultPolicy(), which the first record will log.
  ///   precondition  there is no record
  void BeginState();
  /// Returns to the state and the time of a new server. The log does not record all of that.
  ///   precondition  no record is open, and there is neither a journal nor a replica
  void Reset();
  /// Whether the shard has never had a record or loaded a snapshot.
  [[nodiscard]] bool blank() const { return log_.last() == 0 && !has_snapshot_; }
  /// Starts `epoch`, which must exceed the current one, with a record of the ops in `batch`.
  void BeginEpoch(uint64_t epoch, WriteBatch batch = {});
  /// While the state is loading it is incomplete, so no client may read or change it.
  void set_loading(bool loading) { loading_ = loading; }
  /// Logs a warning if the keys exceed their limit, which loading ignores.
  void WarnOfExcessKeys();
  [[nodiscard]] bool loading() const { return loading_; }

  // Replication.

  /// A shard that follows a primary creates no records of its own and evicts only history.
  void BeginFollowing() { following_ = true; }
  /// Switches store time to the local clocks, and resets the replicas' acknowledgement counts.
  void EndFollowing();
  [[nodiscard]] bool following() const { return following_; }
  [[nodiscard]] ReplicaAcks& replica_acks() { return replica_acks_; }
  [[nodiscard]] const ReplicaAcks& replica_acks() const { return replica_acks_; }
  /// Registers a running capture that may be cancelled, such as a snapshot for a replica or a
  /// digest. The keyspace allows one capture at a time, so a more urgent one calls
  /// InterruptCapture, which runs `interrupt`. Pass nullptr when the capture ends.
  void SetInterruptibleCapture(std::function<void()> interrupt);
  [[nodiscard]] bool has_interruptible_capture() const { return interrupt_capture_ != nullptr; }
  void InterruptCapture();

  // The log on disk.

  /// Sends all further records to `journal`. With nullptr, the log is kept only in memory.
  ///   journal       continues after the newest record, and outlives the shard or the next call
  ///   promised      the level that replies wait for, unless a policy says otherwise
  void SetJournal(GroupCommit* journal, AckLevel promised);
  [[nodiscard]] Durability& durability() { return durability_; }
  [[nodiscard]] const Durability& durability() const { return durability_; }
  /// Starts writing this iteration's records. Costs a few microseconds if there are any.
  void EndIteration();
  /// The newest record that has reached `level`. Without a journal, records reach kMemory only.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;
  /// Whether a reply that waits for record `sequence` to reach `level` may be sent.
  [[nodiscard]] bool HasReached(AckLevel level, uint64_t sequence) const;
  /// Asks the disk and the replicas to bring record `sequence` to AckLevel::kSafe promptly.
  void ExpediteSafe(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Releases all replies that wait for the journal, because it has been closed permanently.
  void ReleaseReplies() { released_ = log_.last(); }
  /// Whether `bytes` of ops, plus those of the open record, fit in the space that the log has
  /// reserved for `use`. An open record counts at least as LogUse::kBegun. O(1).
  [[nodiscard]] bool HasLogSpace(uint64_t bytes, LogUse use = LogUse::kOrdinary) const;
  /// Takes log space for `bytes` more, where HasLogSpace is false. See GroupCommit::ClaimSpaceNow.
  [[nodiscard]] Result<void> ClaimLogSpaceNow(uint64_t bytes);

  // Memory.

  struct MemoryOptions {
    uint64_t limit_bytes = 0;  // 0: no limit
    Evictor::Options eviction;
    AccessClock::Options access;
    CompressOptions compress;
    uint64_t key_limit_bytes = 0;  // 0: none
    bool is_planned = true;        // see MemoryBudget::set_limit
  };
  void SetMemoryOptions(const MemoryOptions& options);
  /// Sets how much memory the process has allocated outside the tables.
  void SetOutsideBytes(size_t bytes) { budgets_.all.set_outside(bytes); }
  [[nodiscard]] MemoryBudget& budget() { return budgets_.all; }
  [[nodiscard]] const MemoryBudget& budget() const { return budgets_.all; }
  [[nodiscard]] MemoryBudgets& budgets() { return budgets_; }
  [[nodiscard]] const MemoryBudgets& budgets() const { return budgets_; }
  [[nodiscard]] Evictor& evictor() { return evictor_; }
  [[nodiscard]] const Evictor& evictor() const { return evictor_; }
  /// Total time that the sweep has spent compressing and decompressing values.
  [[nodiscard]] int64_t compressing_us() const { return compressing_us_; }
  /// Updates the budgets with the tables' current memory use, and returns budget().
  const MemoryBudget& Measure();

  /// Evicts until memory is within its limit or the iteration's time budget is used up. Call before
  /// a command that may need memory. If it returns false, the command must be refused.
  [[nodiscard]] bool FreeMemory(MemoryLimit limit = MemoryLimit::kAll);
  /// Drops records of expiries and logouts until `bytes` are free. Returns false if that takes more
  /// than `records_max`.
  bool EvictOrdinaryHistory(size_t bytes, size_t records_max);

  enum class Reservation {
    kYes,    // commit the batch
    kAgain,  // the handler may have read evicted entries: run it again
    kLater,  // eviction is unfinished: run the handler again in the next iteration
    kNo,     // the batch cannot fit
  };
  /// Frees `bytes` within `limit`, without evicting the keys at `positions`. Call it before
  /// committing a batch that has failed MemoryBudget::Fits.
  ///   credit    bytes outside the tables that are freed when the command ends (its arguments)
  ///   reserved  0 on a command's first call; on later calls, the value set by the previous one
  [[nodiscard]] Reservation Reserve(MemoryLimit limit, size_t bytes,
                                    std::span<const Position> positions, size_t credit,
                                    size_t& reserved);
  /// Evicts `bytes` for a session's write, however much is free, sparing `positions`. Returns
  /// false if there is not that much to evict.
  [[nodiscard]] bool Displace(size_t bytes, std::span<const Position> positions);
  /// Continues evicting `bytes` for a command that got kLater. Returns true if the command must
  /// wait for another iteration.
  [[nodiscard]] bool ContinueEvictingFor(MemoryLimit limit, size_t bytes);

  // Expiry.

  /// Frees entries that have expired by the log's time, compresses idle values, and evicts within
  /// the iteration's time budget. Logs an empty record if a deadline or one second has passed since
  /// the newest record. Does about `budget` units of work, and returns false if more remain.
  bool Sweep(size_t budget);
  /// Whether the shard may log changes that no client has asked for, such as evictions.
  [[nodiscard]] bool LogsEvictions() const;
  /// Expires the entries due at now(), so that their events are published before a command finds
  /// them missing. Call before commands read. Nearly free if nothing is due.
  void EndDue(size_t budget);

  [[nodiscard]] Keyspace& keys() { return keys_; }
  [[nodiscard]] const Keyspace& keys() const { return keys_; }
  [[nodiscard]] OpLog& log() { return log_; }

 private:
  [[nodiscard]] RecordHeader NextHeader() const;
  void Append(const RecordHeader& header, std::string_view ops, std::string* owner = nullptr);
  [[nodiscard]] std::string Beginning() const;
  void Write(const RecordHeader& header, std::string_view ops, std::string* owner = nullptr);
  [[nodiscard]] Evictor::Outcome EvictFor(MemoryLimit limit, size_t bytes);
  [[nodiscard]] Evictor::Outcome RunEvictor(MemoryLimit limit, size_t bytes);
  void OffsetGrowth();
  bool EvictHistoryLocally(size_t bytes_max);
  [[nodiscard]] bool EvictExcess(size_t budget);
  [[nodiscard]] bool EvictExcessKeys();
  [[nodiscard]] bool LogsTime() const;
  [[nodiscard]] bool SweepDead(size_t budget);
  [[nodiscard]] bool CompressIdle(size_t budget);

  Clock& machine_clock_;
  StoreClock clock_;
  OpLog log_;
  Keyspace keys_;
  Durability durability_;
  ReplicaAcks replica_acks_;

  uint64_t epoch_ = 1;
  uint64_t last_change_ = 0;
  uint64_t changes_ = 0;
  uint64_t released_ = 0;  // no reply waits for the disk up to this record
  bool open_ = false;
  std::string open_ops_;  // applied, but not logged yet

  bool has_snapshot_ = false;  // a snapshot was loaded at some point
  bool loading_ = false;
  bool following_ = false;
  bool time_held_ = false;
  bool keeps_origin_ = false;
  std::function<void()> interrupt_capture_;  // empty unless such a capture is running

  MemoryBudgets budgets_;
  Evictor evictor_;
  size_t counted_before_ = 0;  // the counted memory when the last iteration began
  TimeMs promised_until_ = 0;  // when memory reserved for a waiting command is released
  int64_t compressing_us_ = 0;
};

}  // namespace cloakroom
