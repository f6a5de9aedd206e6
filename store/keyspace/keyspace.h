#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/random_bits.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/collections/compact_limits.h"
#include "store/keyspace/key_observer.h"
#include "store/op/op.h"
#include "store/op/op_databases.h"
#include "store/op/write_batch.h"
#include "store/table/access_clock.h"
#include "store/table/entry.h"
#include "store/table/memory_budget.h"
#include "store/table/table.h"

namespace cloakroom {

class ChangeObserver;
class Databases;
class EventObserver;
class IdleCompressor;
class SessionSpace;
struct SessionExtension;

/// The whole state of one shard: the databases and the sessions. Apply is the only function that
/// changes it. Readers pass the time as `now`, and never get an entry whose deadline has passed,
/// or a hash whose fields have all expired.
class Keyspace {
 public:
  Keyspace(uint32_t databases, uint64_t hash_seed);
  ~Keyspace();
  Keyspace(const Keyspace&) = delete;
  Keyspace& operator=(const Keyspace&) = delete;

  /// Restores the empty initial state, for a loader that must start over. Keeps the limits, the
  /// access clock and compressor options, and the observers. O(all).
  void Reset();

  [[nodiscard]] uint32_t databases() const;
  [[nodiscard]] uint64_t hash_seed() const;
  /// `key` with its position, which is its slot and a keyed hash. Takes about 25 ns.
  [[nodiscard]] KeyRef Ref(std::string_view key) const;

  /// The live entry of `key`, or nullptr.
  [[nodiscard]] const Entry* Find(uint32_t db, const KeyRef& key, TimeMs now) const;
  /// Returns `entry`, or a decompressed copy if it is compressed. A copy is valid until two
  /// more are made. Call this before reading the value of a string or hash.
  [[nodiscard]] const Entry& Plain(const Entry& entry) const {
    return entry.compressed() ? PlainCopy(entry) : entry;
  }
  /// See IdleCompressor::RecordRead.
  void RecordRead(uint32_t db, const Entry& entry) const;
  /// The number of keys, as DBSIZE counts them, including expired ones in memory.
  [[nodiscard]] size_t Size(uint32_t db) const;
  [[nodiscard]] size_t SizeWithDeadline(uint32_t db) const;
  /// How many hashes have a field with a deadline, including expired ones in memory.
  [[nodiscard]] size_t SizeWithFieldDeadlines(uint32_t db) const;
  /// Whether any field that is live at `now` has a deadline. O(hashes with expired fields).
  [[nodiscard]] bool AnyFieldHasDeadline(TimeMs now) const;
  /// The mean deadline of the keys that have one. 0: no key has one.
  [[nodiscard]] TimeMs MeanDeadline(uint32_t db) const;
  [[nodiscard]] bool HasRows() const;
  /// Whether any block is stored, even an expired one or one of another shard's slot.
  [[nodiscard]] bool HasBlocks() const { return Size(kBlocksDb) > 0; }
  /// Visits the namespaces of those blocks.
  void ForEachBlockNamespace(FunctionRef<void(std::string_view)> visit) const;
  /// The number of keys in `slot`. Here and below, slots are numbered as by SlotIn.
  [[nodiscard]] uint32_t SlotSize(uint32_t db, uint32_t slot) const;
  /// How many keys, rows and sessions `slot` has.
  [[nodiscard]] uint64_t EntriesIn(uint32_t slot) const;
  /// Sets the slots that this shard owns (nullptr: all). Data in other slots is migrating, and
  /// the functions below that visit many keys skip it.
  ///   held  the owned slots that are temporarily unusable while they are handed over
  void SetOwnSlots(const SlotSet* own, const SlotSet* held);
  /// The number of keys in owned slots. O(slots) unless the shard owns all slots.
  [[nodiscard]] size_t OwnSize(uint32_t db) const;
  /// The number of user records of `ns` in owned slots. Costs the same as OwnSize.
  [[nodiscard]] uint64_t OwnUsers(std::string_view ns) const;
  /// Visits the namespaces with user records in owned slots, and then those with friendships.
  void ForEachRowNamespace(FunctionRef<void(std::string_view)> visit) const;
  /// Like Scan, but stops at the first slot of another shard and returns a cursor to that slot.
  uint64_t ScanOwnRun(uint32_t db, uint64_t cursor, TimeMs now,
                      FunctionRef<void(const Entry&)> visit) const;
  /// Visits what a whole Scan would, but faster.
  void ForEach(uint32_t db, TimeMs now, FunctionRef<void(const Entry&)> visit) const;
  /// Visits some live entries and returns the next cursor. See Table::Scan.
  uint64_t Scan(uint32_t db, uint64_t cursor, TimeMs now,
                FunctionRef<void(const Entry&)> visit) const;
  uint64_t ScanSlot(uint32_t db, uint32_t slot, uint64_t cursor, TimeMs now,
                    FunctionRef<void(const Entry&)> visit) const;
  /// Scans the live keys of `slots`, regardless of ownership. See Table::ScanSlots.
  uint64_t ScanSlots(uint32_t db, const SlotSet& slots, uint64_t cursor, TimeMs now,
                     FunctionRef<void(const Entry&)> visit) const;
  /// A random live entry, or nullptr when there is none.
  [[nodiscard]] const Entry* Pick(uint32_t db, TimeMs now, RandomBits random) const;
  /// Fills `samples` with random entries for eviction, possibly expired. With `expiring`, picks
  /// only entries with a deadline. Returns false if there is none. O(samples), however few there
  /// are.
  [[nodiscard]] bool Sample(uint32_t db, bool expiring, RandomBits random,
                            std::span<const Entry*> samples);
  /// The entry of `key`, even if it has expired.
  [[nodiscard]] const Entry* FindStored(uint32_t db, const KeyRef& key) const;
  /// Visits the numbered databases that have held a key since they were last flushed.
  void ForEachDatabase(FunctionRef<void(uint32_t db)> visit) const;
  /// Like ForEachDatabase, but includes the row databases.
  void ForEachStored(FunctionRef<void(uint32_t db)> visit) const;
  void PrefetchBucket(uint32_t db, const Position& position) const;
  void PrefetchEntry(uint32_t db, const Position& position) const;

  [[nodiscard]] const SessionSpace& sessions() const;
  [[nodiscard]] SessionSpace& sessions();
  /// The databases as they are stored, for KeyspaceCapture and KeyspaceLoader.
  [[nodiscard]] Databases& stored();

  /// Opaque bytes that identify the state's cluster and the slots it holds completely: see
  /// store/cluster/slots/PROTOCOL.md. Empty if unknown.
  [[nodiscard]] std::string_view origin() const;
  /// For KeyspaceLoader. All other code applies the op kSetOrigin.
  void LoadOrigin(std::string_view origin);

  /// Applies the ops of one record, or of one command whose record is still open. Cannot fail:
  /// each op's preconditions are CHECKed.
  ///   header     the record's header, or the one that the open record will get
  ///   positions  those of the WriteBatch; empty: the keys are hashed here
  void Apply(const RecordHeader& header, std::string_view ops,
             std::span<const Position> positions = {});
  /// Like Apply, if `ops` is the one op whose effect is `extension`.
  void Extend(const RecordHeader& header, std::string_view ops, const SessionExtension& extension);

  /// The time of the record that is being applied, or was applied last.
  [[nodiscard]] TimeMs applied_time() const;

  /// Frees expired and detached data and compacts the tables, doing about `budget` units of
  /// work. `now` is the time of the newest record. Returns false if work remains.
  bool Sweep(TimeMs now, size_t budget);
  /// Call this after loading each piece of a state. See IdleCompressor::CompressWhileLoading.
  bool RelieveLoading(bool is_complete = false);
  /// Marks pages that rarely change, for denser compaction. Call it about ten times a second.
  void MarkStablePages();
  /// The earliest deadline of a key, field or session, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const;

  /// Frees all detached databases now, for FLUSHALL SYNC. Flushed sessions are left to Sweep.
  void SweepDetached();
  /// Frees about `budget` entries of detached tables, and nothing else.
  void DrainDetached(size_t budget);
  [[nodiscard]] size_t Detached() const;  // entries in detached tables

  /// Observers are called synchronously on each change. nullptr: none, which costs nothing.
  void set_observer(KeyObserver* observer);
  void set_event_observer(EventObserver* observer);
  [[nodiscard]] EventObserver* event_observer() const;
  void AddChangeObserver(ChangeObserver& observer);
  void RemoveChangeObserver(ChangeObserver& observer);
  CompactLimits& compact_limits();
  [[nodiscard]] const CompactLimits& compact_limits() const;
  IdleCompressor& compressor();
  [[nodiscard]] const IdleCompressor& compressor() const;
  /// Defines how entries record their use.
  AccessClock& access_clock();
  [[nodiscard]] const AccessClock& access_clock() const;

  struct Counters {
    uint64_t expired_keys = 0;
    uint64_t expired_fields = 0;
    uint64_t freed_detached = 0;
  };
  [[nodiscard]] Counters counters() const;
  /// Memory of the databases, of the sessions, and of detached tables. O(databases).
  [[nodiscard]] Table::Memory memory() const;
  [[nodiscard]] Table::Memory memory(uint32_t db) const;
  /// The memory that counts against a limit: the tables of databases and sessions. O(databases in
  /// use), with a few additions each.
  [[nodiscard]] MemoryUse Use() const;
  /// Computes the memory of all blocks, for tests: the sum of Table::CountBlockBytes over the
  /// databases and the collections in them. O(all).
  [[nodiscard]] size_t CountBlockBytes() const;
  /// Memory of one entry for MEMORY USAGE: its block, all that it points to, and its share of
  /// the index. Exact and not sampled, because a large collection tracks its memory. O(1).
  [[nodiscard]] size_t EntryBytes(const Entry& entry) const;

 private:
  [[nodiscard]] const Entry& PlainCopy(const Entry& entry) const;

  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
