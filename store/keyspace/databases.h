#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/collections/collection_edit.h"
#include "store/collections/packed_limits.h"
#include "store/keyspace/database.h"
#include "store/keyspace/detached.h"
#include "store/keyspace/key_observer.h"
#include "store/keyspace/key_positions.h"
#include "store/keyspace/namespace_counts.h"
#include "store/op/op_databases.h"
#include "store/op/op_reader.h"
#include "store/sessions/event_observer.h"
#include "store/table/access_clock.h"
#include "store/table/compressed_values.h"

namespace cloakroom {

/// All keys of a Keyspace: its numbered databases, those of rows, and what they have set aside.
/// Applies the ops of keys, and frees the keys and fields that are dead.
class Databases {
 public:
  /// `compressed` must outlive this.
  Databases(uint32_t count, uint64_t hash_seed, CompressedValues& compressed);
  ~Databases();
  Databases(const Databases&) = delete;
  Databases& operator=(const Databases&) = delete;

  /// What is no part of the state.
  struct Settings {
    PackedLimits limits;
    AccessClock access;
    KeyObserver* observer = nullptr;
    EventObserver* event_observer = nullptr;
    uint64_t resets = 0;  // how often Keyspace::Reset has replaced all data without an op
  };
  [[nodiscard]] Settings& settings() { return settings_; }

  /// How many numbered databases there are.
  [[nodiscard]] uint32_t size() const { return count_; }
  [[nodiscard]] uint64_t hash_seed() const { return hash_seed_; }
  [[nodiscard]] KeyRef Ref(std::string_view key) const { return {key, LocateKey(key, hash_seed_)}; }
  [[nodiscard]] const Database& operator[](uint32_t db) const {
    CHECK(HasDatabase(db, count_));
    return databases_[IndexOf(db)];
  }
  /// The numbers of the databases that have a table.
  [[nodiscard]] std::span<const uint32_t> used() const { return used_; }
  [[nodiscard]] DetachedTables& detached() { return detached_; }
  [[nodiscard]] const NamespaceCounts& users() const { return users_; }
  [[nodiscard]] const NamespaceCounts& friend_lists() const { return friend_lists_; }
  [[nodiscard]] size_t CounterBytes() const { return users_.bytes() + friend_lists_.bytes(); }

  /// The time of the record that is being applied, or was applied last. What is dead by then is
  /// gone for ops.
  [[nodiscard]] TimeMs time() const { return time_; }
  /// Whether there ever was a list or a sorted set.
  [[nodiscard]] bool had_sequences() const { return had_sequences_; }
  void AdvanceTo(TimeMs time) {
    // Invariant: the log's time never goes back. What was dead earlier is freed for good.
    CHECK(time >= time_);
    time_ = time;
  }

  /// Applies an op that names one key. The other ops of keys have the functions below.
  void ApplyToKey(const Op& op, const KeyRef& key);
  void Rename(const Op& op, const KeyRef& key, const KeyRef& key2);
  void Copy(const Op& op, const KeyRef& key, const KeyRef& key2);
  void FlushDb(uint32_t db);
  void SwapDb(uint32_t db, uint32_t db2);

  /// Adds a key of an image. `make` inserts its entry into the table that it gets, and returns it.
  /// Precondition: `key` is absent.
  void Load(uint32_t db, const KeyRef& key, TimeMs deadline,
            FunctionRef<Entry*(Table&, const CollectionEdit::Context&)> make);

  /// The units of work for one table before the next one's turn.
  static constexpr size_t kSlice = 64;
  /// Frees a slice of what is dead at `now` in each database. Returns what is left of `budget`, and
  /// clears `done` if more is dead.
  size_t FireDue(TimeMs now, size_t budget, bool& done);
  /// Compacts the databases in turns. Returns what is left of `budget`. `done`: no work is left.
  size_t Compact(size_t budget, bool& done);
  void MarkStablePages();

  [[nodiscard]] uint64_t expired_keys() const { return expired_keys_; }
  [[nodiscard]] uint64_t expired_fields() const { return expired_fields_; }

 private:
  /// nullptr: the entries of `db` are not counted by namespace.
  [[nodiscard]] NamespaceCounts* CountsOf(uint32_t db) {
    return db == kUsersDb ? &users_ : db == kFriendsDb ? &friend_lists_ : nullptr;
  }
  void ApplyUncounted(const Op& op, const KeyRef& key);
  void PutString(const Op& op, const KeyRef& key, Encoding encoding);
  void AppendString(const Op& op, const KeyRef& key);
  void WriteString(const Op& op, const KeyRef& key);
  void SetDeadline(const Op& op, const KeyRef& key);
  void Delete(const Op& op, const KeyRef& key);
  void EditCollection(const Op& op, const KeyRef& key);

  // Steps of several ops.
  Database& Writable(uint32_t db);
  /// The entry of `key` that lives at time(), or nullptr. Erases a dead one first.
  Entry* Live(Database& database, const KeyRef& key);
  /// As Live, for an op that changes a part of the value. Expands a compressed one.
  Entry* LivePlain(Database& database, const KeyRef& key);
  /// Replaces `key2` of the op by a new entry in the shape of `key`'s, without its value. nullptr:
  /// the two keys are the same.
  Entry* MakeTarget(const Op& op, const KeyRef& key, const KeyRef& key2);
  [[nodiscard]] CollectionEdit::Context EditContext(TimeMs now);
  /// Sets the access clock of a new entry.
  void InitClock(const Entry& entry) const { entry.set_clock(settings_.access.Fresh(time_)); }
  /// Sets the access clock of an entry that an op has changed. CommandContext sets it for reads.
  void UpdateClock(const Entry& entry) const {
    entry.set_clock(settings_.access.Overwritten(entry, time_));
  }

  void ReportTouched(uint32_t db, std::string_view key) {
    if (settings_.observer != nullptr) settings_.observer->KeyTouched(db, key);
  }
  /// Counts and reports an expiry. The entry does not live at `now`, and is about to be erased or
  /// replaced.
  void ReportExpired(const Database& database, const Entry& entry, TimeMs now);
  void ReportExpiredFields(const Database& database, std::string_view key, size_t count,
                           bool key_ends);
  /// Precondition: it is a numbered database. Nothing expires in the others.
  [[nodiscard]] uint32_t NumberOf(const Database& database) const {
    return static_cast<uint32_t>(&database - databases_.data()) - kRowDatabases;
  }
  [[nodiscard]] static size_t IndexOf(uint32_t db) {
    return db < kUsersDb ? db + kRowDatabases : db - kUsersDb;
  }
  [[nodiscard]] Database& At(uint32_t db) { return databases_[IndexOf(db)]; }

  // Each of these returns how much work it has done.
  size_t FireKeys(Database& database, TimeMs now, size_t slice, bool& done);
  size_t FireFields(Database& database, TimeMs now, size_t slice, bool& done);
  size_t FreeDeadFields(Database& database, const KeyRef& key, TimeMs now, size_t budget);

  const uint64_t hash_seed_;
  const uint32_t count_;
  std::vector<Database> databases_;  // those of rows, then the numbered ones
  TimeMs time_ = 0;
  Settings settings_;
  const Table::Options table_options_;
  std::vector<uint32_t> used_;
  uint32_t sweep_first_ = 0;  // index in used_ where the next sweep begins
  DetachedTables detached_;
  uint64_t expired_keys_ = 0;
  uint64_t expired_fields_ = 0;
  std::string scratch_;
  bool had_sequences_ = false;
  NamespaceCounts users_{kUsersDb};
  NamespaceCounts friend_lists_{kFriendsDb};
};

}  // namespace cloakroom
