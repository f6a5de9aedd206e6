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
#include "store/collections/packed_limits.h"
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

/// The whole state of one shard: the databases and the sessions. Apply is the only function that
/// changes it. Readers pass the time as `now`, and never get an entry whose deadline has passed,
/// or a hash whose fields have all expired.
class Keyspace {
 public:
  Keyspace(uint32_t databases, uint64_t hash_seed);
  ~Keyspace();
  Keyspace(const Keyspace&) = delete;
  Keyspace& operator=(const Keyspace&) = delete;

  /// Empties the keyspace, as if nothing had ever been applied. Its settings stay: the limits, the
  /// options of access clock and compressor, and the observers. A loader that must start over calls
  /// this. O(all).
  void Reset();

  [[nodiscard]] uint32_t databases() const;
  [[nodiscard]] uint64_t hash_seed() const;
  /// `key` with its position, which is its slot and a keyed hash. Takes about 25 ns.
  [[nodiscard]] KeyRef Ref(std::string_view key) const;

  /// The live entry of `key`, or nullptr.
  [[nodiscard]] const Entry* Find(uint32_t db, const KeyRef& key, TimeMs now) const;
  /// `entry` if it is not compressed. Otherwise a copy with the plain value, which is valid until
  /// two more copies are made. Whoever reads the value of a string or hash needs this.
  [[nodiscard]] const Entry& Plain(const Entry& entry) const {
    return entry.compressed() ? PlainCopy(entry) : entry;
  }
  /// See IdleCompressor::NoteRead.
  void NoteRead(uint32_t db, const Entry& entry) const;
  /// How many keys the database has, as DBSIZE counts them, including expired ones in memory.
  [[nodiscard]] size_t Size(uint32_t db) const;
  [[nodiscard]] size_t SizeWithDeadline(uint32_t db) const;
  /// How many hashes have a field with a deadline, including expired ones in memory.
  [[nodiscard]] size_t SizeWithFieldDeadlines(uint32_t db) const;
  /// Whether any field that lives at `now` has a deadline. O(hashes with dead fields).
  [[nodiscard]] bool AnyFieldHasDeadline(TimeMs now) const;
  /// Whether there was a list or a sorted set since the start. O(1).
  [[nodiscard]] bool HadSequences() const;
  /// The mean deadline of the keys that have one. 0: no key has one.
  [[nodiscard]] TimeMs MeanDeadline(uint32_t db) const;
  /// Whether any database of rows has an entry.
  [[nodiscard]] bool HasRows() const;
  /// How many keys of `slot` the database has. Slots are counted as by SlotIn, here and in the sets
  /// below.
  [[nodiscard]] uint32_t SlotSize(uint32_t db, uint32_t slot) const;
  /// How many keys, rows and sessions `slot` has.
  [[nodiscard]] uint64_t EntriesIn(uint32_t slot) const;
  /// The slots that belong to this shard. What others have in memory here is on its way, and the
  /// functions below that visit many keys leave it out. nullptr: all slots belong to it.
  ///   held  those of them that nobody may use now, because they are on their way elsewhere
  void SetOwnSlots(const SlotSet* own, const SlotSet* held);
  /// How many keys of its own slots the shard has. O(slots) if it does not own all.
  [[nodiscard]] size_t OwnSize(uint32_t db) const;
  /// How many users of `ns` its own slots have. The cost is that of OwnSize.
  [[nodiscard]] uint64_t OwnUsers(std::string_view ns) const;
  /// Visits the namespaces with users in its own slots, and then those with friendships.
  void ForEachRowNamespace(FunctionRef<void(std::string_view)> visit) const;
  /// As Scan, but stops before a slot that belongs to another shard. The cursor leads there.
  uint64_t ScanOwnRun(uint32_t db, uint64_t cursor, TimeMs now,
                      FunctionRef<void(const Entry&)> visit) const;
  /// Visits some live entries and returns the next cursor. See Table::Scan.
  uint64_t Scan(uint32_t db, uint64_t cursor, TimeMs now,
                FunctionRef<void(const Entry&)> visit) const;
  uint64_t ScanSlot(uint32_t db, uint32_t slot, uint64_t cursor, TimeMs now,
                    FunctionRef<void(const Entry&)> visit) const;
  /// Scans the live keys of `slots`, whoever owns them. See Table::ScanSlots.
  uint64_t ScanSlots(uint32_t db, const SlotSet& slots, uint64_t cursor, TimeMs now,
                     FunctionRef<void(const Entry&)> visit) const;
  /// A random live entry, or nullptr when there is none.
  [[nodiscard]] const Entry* Pick(uint32_t db, TimeMs now, DrawBits draw) const;
  /// A random entry for eviction, dead or alive. With `expiring`, one that has a deadline. nullptr:
  /// there is none. O(1), however few have a deadline.
  [[nodiscard]] const Entry* Sample(uint32_t db, bool expiring, DrawBits draw);
  /// The entry of `key`, dead or alive.
  [[nodiscard]] const Entry* FindStored(uint32_t db, const KeyRef& key) const;
  /// Visits the numbered databases that have held a key since they were last flushed.
  void ForEachDatabase(FunctionRef<void(uint32_t db)> visit) const;
  /// As ForEachDatabase, but visits the databases of rows, too.
  void ForEachStored(FunctionRef<void(uint32_t db)> visit) const;
  void PrefetchBucket(uint32_t db, const Position& position) const;
  void PrefetchEntry(uint32_t db, const Position& position) const;

  [[nodiscard]] const SessionSpace& sessions() const;
  [[nodiscard]] SessionSpace& sessions();
  /// The databases as they are stored, for KeyspaceCapture and KeyspaceLoader.
  [[nodiscard]] Databases& stored();

  /// Tells of which cluster the state is a part, and which of its slots it has whole: see
  /// store/cluster/slots/PROTOCOL.md. Empty: that is not known. The keyspace only keeps these
  /// bytes.
  [[nodiscard]] std::string_view origin() const;
  /// For KeyspaceLoader. Everybody else applies the op kSetOrigin.
  void LoadOrigin(std::string_view origin);

  /// Applies the ops of one record, or of one command whose record is still open. Cannot fail: what
  /// an op relies on is CHECKed.
  ///   header     the record's header, or the one that the open record will get
  ///   positions  those of the WriteBatch; empty: the keys are hashed here
  void Apply(const RecordHeader& header, std::string_view ops,
             std::span<const Position> positions = {});

  /// The time of the record that is being applied, or was applied last.
  [[nodiscard]] TimeMs applied_time() const;

  /// Frees what is dead at `now`, and what was set aside, and compacts the tables. `now` is the
  /// time of the newest record. Takes about `budget` units of work. False: more is left to do.
  bool Sweep(TimeMs now, size_t budget);
  /// Call this after each piece of a state that is loaded. See IdleCompressor::Relieve.
  bool RelieveLoading(bool is_complete = false);
  /// Marks pages that hardly change, so that later sweeps pack them more densely. Call it about ten
  /// times a second.
  void MarkStablePages();
  /// The earliest deadline of a key, field or session, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const;

  /// Frees at once what was set aside of the databases, for FLUSHALL SYNC. Sweep frees the sessions
  /// that were flushed.
  void SweepDetached();
  /// Frees about `budget` entries of the tables that were set aside, and nothing else.
  void DrainDetached(size_t budget);
  [[nodiscard]] size_t Detached() const;  // entries in tables that were set aside

  /// Each observer gets what changes as it changes. nullptr: none, which costs nothing.
  void set_observer(KeyObserver* observer);
  void set_event_observer(EventObserver* observer);
  [[nodiscard]] EventObserver* event_observer() const;
  void AddChangeObserver(ChangeObserver& observer);
  void RemoveChangeObserver(ChangeObserver& observer);
  PackedLimits& packed_limits();
  [[nodiscard]] const PackedLimits& packed_limits() const;
  /// Compresses idle values.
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
  /// Memory of the databases, of the sessions, and of what was set aside. O(databases).
  [[nodiscard]] Table::Memory memory() const;
  [[nodiscard]] Table::Memory memory(uint32_t db) const;
  /// The memory that counts against a limit: the tables of databases and sessions. O(databases in
  /// use), with a few additions each.
  [[nodiscard]] MemoryUse Use() const;
  /// Computes the memory of all blocks, for tests: the sum of Table::CountBlockBytes over the
  /// databases and the collections in them. O(all).
  [[nodiscard]] size_t CountBlockBytes() const;
  /// Memory of one entry for MEMORY USAGE: its block, all that it points to, and its share of the
  /// index. Exact and not sampled, because a large collection knows its memory. O(1).
  [[nodiscard]] size_t EntryBytes(const Entry& entry) const;

 private:
  [[nodiscard]] const Entry& PlainCopy(const Entry& entry) const;

  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
