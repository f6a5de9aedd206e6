#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "store/keyspace/collection_edit.h"
#include "store/keyspace/detached.h"
#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/keyspace.h"
#include "store/op/op_reader.h"
#include "store/sessions/change_observer.h"
#include "store/sessions/event_observer.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// The parts of a Keyspace. keyspace.cc reads them, keyspace_apply.cc applies ops to them, and
/// keyspace_sweep.cc frees them. keyspace_fields.cc keeps the deadlines of hash fields.
/// IdleCompressor, KeyspaceCapture, KeyspaceLoader and RoomPlan have access too.
struct Keyspace::Impl {
  struct Database {
    std::unique_ptr<Table> table;  // made by the first write, so an unused one costs 64 bytes
    Table::Memory inside;          // of all collections that its entries point to
    /// The key of each hash whose fields have deadlines, with the earliest of them. Made with the
    /// first one.
    std::unique_ptr<Table> field_timers;
  };

  Impl(uint32_t database_count, uint64_t seed);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  [[nodiscard]] const Table* TableAt(uint32_t db) const {
    CHECK(db < databases.size());
    return databases[db].table.get();
  }
  [[nodiscard]] Position Locate(std::string_view key) const;

  // The ops.
  class Positions;
  void ApplyToKey(const Op& op, const KeyRef& key);
  void PutString(const Op& op, const KeyRef& key, Encoding encoding);
  void AppendString(const Op& op, const KeyRef& key);
  void WriteString(const Op& op, const KeyRef& key);
  void SetDeadline(const Op& op, const KeyRef& key);
  void Delete(const Op& op, const KeyRef& key);
  void Rename(const Op& op, const KeyRef& key, const KeyRef& key2);
  void Copy(const Op& op, const KeyRef& key, const KeyRef& key2);
  void GrowCollection(const Op& op, const KeyRef& key);    // kHashSet, kSetAdd
  void ShrinkCollection(const Op& op, const KeyRef& key);  // kHashDelete, kSetRemove
  void SetFieldDeadlines(const Op& op, const KeyRef& key);
  void FlushDb(uint32_t db);
  void FlushAll();
  void SwapDb(uint32_t db, uint32_t db2);

  // Steps of several ops.
  Database& Writable(uint32_t db);
  [[nodiscard]] std::unique_ptr<Table> NewTable(bool count_slots);
  [[nodiscard]] uint32_t NumberOf(const Database& database) const {
    return static_cast<uint32_t>(&database - databases.data());
  }
  /// The entry of `key` that lives at time_ms, or nullptr. Erases a dead one first.
  Entry* Live(Database& database, const KeyRef& key);
  /// As Live, for an op that changes a part of the value. Expands a compressed one.
  Entry* LivePlain(Database& database, const KeyRef& key);
  void Erase(Database& database, const KeyRef& key, Entry* entry);
  /// Erases the entry of `key`, if there is one.
  void Vacate(Database& database, const KeyRef& key);
  /// Counts and reports an expiry. The entry does not live at `now`, and is about to be erased or
  /// replaced.
  void ReportExpired(const Database& database, const Entry& entry, TimeMs now);
  void ReportExpiredFields(const Database& database, std::string_view key, size_t count,
                           bool key_ends);
  /// Makes the timer of `key` fit `entry`, whose fields may have changed.
  void UpdateFieldTimer(Database& database, const KeyRef& key, const Entry& entry);
  static void DropFieldTimer(Database& database, const KeyRef& key);
  void UseChangeObservers() {
    change_observer = change_observers.empty() ? nullptr : &change_observers;
    sessions.set_change_observer(change_observer);
  }
  /// Sets aside the collection that `entry` points to, and drops the timer of its fields.
  void ReleaseValue(Database& database, const KeyRef& key, const Entry& entry);
  void Detach(Database& database);
  [[nodiscard]] CollectionEdit::Context EditContext(Database& database, TimeMs now);
  /// Sets the access clock of an entry that an op has changed. CommandContext sets it for reads.
  void UpdateClock(const Entry& entry) const {
    entry.set_clock(access.Overwritten(entry, time_ms));
  }
  /// Sets the access clock of a new entry.
  void InitClock(const Entry& entry) const { entry.set_clock(access.Fresh(time_ms)); }
  void ReportTouched(uint32_t db, std::string_view key) {
    if (observer != nullptr) observer->KeyTouched(db, key);
  }

  /// See Keyspace::Plain.
  [[nodiscard]] const Entry& Plain(const Entry& entry) const {
    return entry.compressed() ? compressed.PlainCopy(entry) : entry;
  }
  /// The entry of `key`, dead or alive, or nullptr.
  [[nodiscard]] const Entry* At(uint32_t db, const KeyRef& key) const {
    const Table* const table = TableAt(db);
    return table == nullptr ? nullptr : table->Find(key);
  }

  // Freeing. Each takes a budget and returns what is left of it.
  size_t SweepDue(TimeMs now, size_t budget, bool& done);
  size_t FireDatabase(Database& database, TimeMs now, size_t budget, bool& done);
  size_t Compact(size_t budget, bool& done);
  // Freeing hash fields. Each returns how much work it has done.
  size_t FireFieldTimers(Database& database, TimeMs now, size_t slice, bool& done);
  size_t FreeDeadFields(Database& database, const KeyRef& key, TimeMs now, size_t budget);

  const uint64_t hash_seed;
  mutable CompressedValues compressed;  // outlives all tables
  std::vector<Database> databases;
  std::vector<uint32_t> used;  // the numbers of the databases that have a table
  SessionSpace sessions;
  DetachedTables detached;
  PackedLimits limits;
  AccessClock access;
  std::string origin;
  const SlotSet* own_slots = nullptr;
  const SlotSet* held_slots = nullptr;
  KeyObserver* observer = nullptr;
  EventObserver* event_observer = nullptr;
  ChangeObservers change_observers;
  ChangeObserver* change_observer = nullptr;  // change_observers, or nullptr if there are none
  IdleCompressor compressor{*this, compressed};
  uint64_t changes = 0;  // grows whenever a value may have come that could be compressed
  Counters counters;
  std::string scratch;
  TimeMs time_ms = 0;        // of the record being applied; what is dead by then is gone
  uint32_t sweep_first = 0;  // index in `used` where the next sweep begins
};

/// The positions of the keys in a record. On a primary they come with the batch. Otherwise they are
/// computed here.
class Keyspace::Impl::Positions {
 public:
  Positions(const Impl& impl, std::span<const Position> known)
      : impl_(impl), known_(known), hash_(known.empty()) {}

  KeyRef Of(std::string_view key) {
    const KeyRef ref{key, hash_ ? impl_.Locate(key) : Take()};
    DCHECK(ref.position == impl_.Locate(key));
    return ref;
  }
  /// Skips the position of an op that names no key of a database.
  void Skip() {
    if (!hash_) (void)Take();
  }

 private:
  Position Take() {
    CHECK(!known_.empty());
    const Position position = known_.front();
    known_ = known_.subspan(1);
    return position;
  }

  const Impl& impl_;
  std::span<const Position> known_;
  const bool hash_;
};

}  // namespace cloakroom
