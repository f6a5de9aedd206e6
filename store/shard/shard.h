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

/// The state of one shard and the path on which it changes: store time, the log, the keyspace. One
/// record holds the changes of one command, or of one EXEC.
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

  /// Reads the machine's clocks. The functions below return that reading until the next call.
  void BeginTurn();
  /// Store time, the clock of records and deadlines. Never less than the newest record's time.
  [[nodiscard]] TimeMs now() const { return clock_.now(); }
  /// Wall clock less store time. Clients send and receive wall clock times.
  [[nodiscard]] TimeMs wall_offset_ms() const { return clock_.offsets().newest(); }
  /// The largest value that wall_offset_ms() has had within the last minute.
  [[nodiscard]] TimeMs largest_wall_offset_ms() const;
  /// The wall clock.
  [[nodiscard]] TimeMs wall() const { return clock_.wall(); }
  /// A monotonic clock in milliseconds, for timeouts and ages.
  [[nodiscard]] TimeMs steady() const { return clock_.steady(); }
  [[nodiscard]] StoreClock& clock() { return clock_; }
  [[nodiscard]] const StoreClock& clock() const { return clock_; }
  /// While time is held, records get the time of the newest one. So no deadline passes in the log,
  /// and nothing is evicted. Reads still hide what is dead at now(). A shard that follows a Redis
  /// needs this, because a Redis sends a command for each key that expires.
  void set_time_held(bool held) { time_held_ = held; }
  [[nodiscard]] bool time_held() const { return time_held_; }

  // Changes.

  /// Applies `batch`, appends it to the log and clears it. While a record is open, the ops are
  /// logged when it closes.
  ///   returns  the record's sequence number; for an empty batch that of the newest record, open
  ///            or not
  uint64_t Commit(WriteBatch& batch);
  /// OpenRecord and CloseRecord enclose the commits of one EXEC, which become one record. Without
  /// any commit there is no record. They do not nest, and no turn begins and no sweep runs between
  /// them.
  void OpenRecord();
  void CloseRecord();
  /// Drops the open record, because the process ends. The log never gets it.
  void AbandonRecord();
  /// The header of the newest record. Its sequence number is 0 if there is none.
  [[nodiscard]] RecordHeader newest() const { return {log_.last(), epoch_, log_.last_time()}; }
  /// The newest record that has ops, or the open one if it has any. A read depends on it.
  [[nodiscard]] uint64_t last_change() const {
    return open_ops_.empty() ? last_change_ : log_.last() + 1;
  }
  /// How many changes were made since the process started. A commit counts the keys that it writes,
  /// or one if it writes none. On a replica, each record with ops counts as one.
  [[nodiscard]] uint64_t changes() const { return changes_; }

  // The state as a whole.

  /// Says that a cluster keeps Keyspace::origin true from now on. Otherwise the first change after
  /// loading removes it, because the state is then no longer that of the shard.
  void KeepOrigin() { keeps_origin_ = true; }
  /// Applies a record from the log on disk. Recovery calls this for each record in order.
  ///   precondition  header.sequence follows the newest, no record is open
  void Replay(const RecordHeader& header, std::string_view ops);
  /// Applies the next record of the primary, and logs it.
  void Follow(const RecordHeader& header, std::string_view ops);
  /// Sets the newest record after an image was loaded into the keyspace.
  void Continue(const RecordHeader& newest);
  /// Sets the newest record after the keyspace was replaced by another state.
  ///   precondition  no record is open, and there is no journal
  void Restart(const RecordHeader& newest);
  /// Begins an empty state. Its `default` policy is NewDefaultPolicy(), which the first record
  /// logs.
  ///   precondition  there is no record
  void BeginState();
  /// Whether the shard has had neither a record nor an image.
  [[nodiscard]] bool blank() const { return log_.last() == 0 && !has_image_; }
  /// Begins `epoch`, which is later than the newest record's, by a record without ops.
  void BeginEpoch(uint64_t epoch);
  /// While the state is loading it is incomplete, so no client may read or change it.
  void set_loading(bool loading) { loading_ = loading; }
  [[nodiscard]] bool loading() const { return loading_; }

  // Replication.

  /// A shard that follows a primary makes no records of its own and evicts nothing.
  void BeginFollowing() { following_ = true; }
  /// The shard's own clocks continue the time, and no replica counts as having any record yet.
  void EndFollowing();
  [[nodiscard]] bool following() const { return following_; }
  [[nodiscard]] ReplicaAcks& replica_acks() { return replica_acks_; }
  [[nodiscard]] const ReplicaAcks& replica_acks() const { return replica_acks_; }
  /// Notes that an image for a replica, or a digest, is being taken. The keyspace allows one
  /// capture at a time. `interrupt` ends this one at once. nullptr: it has ended.
  void SetInterruptibleCapture(std::function<void()> interrupt);
  [[nodiscard]] bool has_interruptible_capture() const { return interrupt_capture_ != nullptr; }
  void InterruptCapture();

  // The log on disk.

  /// From now on each record also goes to `journal`. nullptr: the log is kept in memory only.
  ///   journal       continues after the newest record, and outlives the shard or the next call
  ///   promised      the level that replies wait for, unless a policy says otherwise
  void SetJournal(GroupCommit* journal, AckLevel promised);
  [[nodiscard]] Durability& durability() { return durability_; }
  [[nodiscard]] const Durability& durability() const { return durability_; }
  /// Hands the turn's records to the disk. Costs a few microseconds if there are any.
  void EndTurn();
  /// The newest record that has reached `level`. Without a journal, records reach kMemory only.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;
  /// Whether a reply that waits for record `sequence` to reach `level` may leave.
  [[nodiscard]] bool HasReached(AckLevel level, uint64_t sequence) const;
  /// Tells disk and replicas that somebody waits for record `sequence` to reach AckLevel::kSafe.
  void HurryToSafe(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Lets all replies leave that wait for the log on disk, because that log has ended for good.
  void ReleaseReplies() { released_ = log_.last(); }
  /// Whether the log has space for `bytes` of ops beside those of the open record, so that they
  /// need not wait. An open record may use the reserve that is kept for ops that cannot be refused.
  /// O(1).
  [[nodiscard]] bool HasLogRoom(uint64_t bytes) const;

  // Memory.

  struct MemoryOptions {
    uint64_t limit_bytes = 0;  // 0: no limit
    Evictor::Options eviction;
    AccessClock::Options access;
    CompressOptions compress;
  };
  void SetMemoryOptions(const MemoryOptions& options);
  /// Sets how much memory the process has allocated outside the tables.
  void SetOutsideBytes(size_t bytes) { budget_.set_outside(bytes); }
  [[nodiscard]] MemoryBudget& budget() { return budget_; }
  [[nodiscard]] const MemoryBudget& budget() const { return budget_; }
  [[nodiscard]] Evictor& evictor() { return evictor_; }
  [[nodiscard]] const Evictor& evictor() const { return evictor_; }
  /// How long the sweep has worked at compressing and expanding values.
  [[nodiscard]] int64_t compressing_us() const { return compressing_us_; }
  /// Reads how much memory the tables use, and returns the budget.
  const MemoryBudget& Measure();

  /// Evicts until memory is within its limit, as far as the turn's time allows. Called before a
  /// command that may need memory. False: the command must be refused.
  [[nodiscard]] bool MakeRoom();

  enum class Room {
    kYes,    // commit the batch
    kAgain,  // entries were evicted that the handler may have read: run it again
    kLater,  // eviction needs more turns: run the handler again in the next turn
    kNo,     // the batch cannot fit
  };
  /// Makes room for a batch that budget().Fits has refused. Called before its commit.
  ///   credit    bytes outside the tables that are freed when the command ends: its own words
  ///   reserved  0 for the first call of a command; later calls get back what the last one has set
  [[nodiscard]] Room Reserve(const WriteBatch& batch, size_t credit, size_t& reserved);
  /// Makes room for batches that need `bytes`. The keys at `positions` are not evicted.
  [[nodiscard]] Room Reserve(size_t bytes, std::span<const Position> positions, size_t credit,
                             size_t& reserved);
  /// Continues evicting for a command that got kLater and had reserved `bytes`. True: the command
  /// must wait for another turn. False: run it.
  [[nodiscard]] bool ContinueEvictingFor(size_t bytes);

  // Expiry.

  /// Frees what is dead by the log's time, compresses what is idle, and evicts while the turn's
  /// time lasts. Logs a record without ops if a deadline has passed since the newest record, or a
  /// second.
  ///   budget   about how many units of work this may take
  ///   returns  false if more is left to do
  bool Sweep(size_t budget);
  /// Ends what is due at now(), so that its expiry is told before a command finds it gone. Called
  /// before commands read. Costs next to nothing if nothing is due.
  void EndDue(size_t budget);

  [[nodiscard]] Keyspace& keys() { return keys_; }
  [[nodiscard]] const Keyspace& keys() const { return keys_; }
  [[nodiscard]] OpLog& log() { return log_; }

 private:
  [[nodiscard]] RecordHeader NextHeader() const;
  void Append(const RecordHeader& header, std::string_view ops);
  [[nodiscard]] std::string Beginning() const;
  void Write(const RecordHeader& header, std::string_view ops);
  [[nodiscard]] Evictor::Outcome EvictFor(size_t bytes);
  [[nodiscard]] Evictor::Outcome RunEvictor(size_t bytes);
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
  uint64_t released_ = 0;  // no reply waits for a record up to this one
  bool open_ = false;
  std::string open_ops_;  // ops of the open record, which are applied and not logged yet

  bool has_image_ = false;  // the state was loaded from an image at some time
  bool loading_ = false;
  bool following_ = false;
  bool time_held_ = false;
  bool keeps_origin_ = false;
  std::function<void()> interrupt_capture_;  // of an image or digest; empty: none is being taken

  MemoryBudget budget_;
  Evictor evictor_;
  TimeMs promised_until_ = 0;  // when memory that is kept for a waiting command is given back
  int64_t compressing_us_ = 0;
};

}  // namespace cloakroom
