#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/collections/collection_edit.h"
#include "store/collections/compact_limits.h"
#include "store/keyspace/database.h"
#include "store/keyspace/detached.h"
#include "store/keyspace/key_observer.h"
#include "store/keyspace/key_positions.h"
#include "store/keyspace/namespace_counts.h"
#include "store/op/op_databases.h"
#include "store/op/op_reader.h"
#include "store/sessions/change_observer.h"
#include "store/sessions/event_observer.h"
#include "store/table/access_clock.h"
#include "store/table/compressed_values.h"

namespace cloakroom {

/// All keys of a Keyspace: the numbered databases, the row databases and detached tables.
/// Applies key ops, and frees expired keys and fields.
class Databases {
 public:
  /// `compressed` must outlive this.
  Databases(uint32_t count, uint64_t hash_seed, CompressedValues& compressed);
  ~Databases();
  Databases(const Databases&) = delete;
  Databases& operator=(const Databases&) = delete;

  /// Local settings, which are not part of the replicated state.
  struct Settings {
    CompactLimits limits;
    AccessClock access;
    KeyObserver* observer = nullptr;
    EventObserver* event_observer = nullptr;
    ChangeObserver* change_observer = nullptr;  // is told only of expired keys
    uint64_t resets = 0;  // how often Keyspace::Reset has replaced all data without an op
  };
  [[nodiscard]] Settings& settings() { return settings_; }

  /// The number of numbered databases, excluding row databases.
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
  [[nodiscard]] const NamespaceCounts& blocks() const { return blocks_; }
  [[nodiscard]] size_t CounterBytes() const {
    return users_.bytes() + friend_lists_.bytes() + blocks_.bytes();
  }

  /// The time of the current or last applied record. Ops treat data expired by then as absent.
  [[nodiscard]] TimeMs time() const { return time_; }
  void AdvanceTo(TimeMs time) {
    // Invariant: the log's time never goes back. Expired data may already be freed.
    CHECK(time >= time_);
    time_ = time;
  }

  /// Applies a single-key op. The other key ops have their own functions below.
  void ApplyToKey(const Op& op, const KeyRef& key);
  void Rename(const Op& op, const KeyRef& key, const KeyRef& key2);
  void Copy(const Op& op, const KeyRef& key, const KeyRef& key2);
  void FlushDb(uint32_t db);
  void SwapDb(uint32_t db, uint32_t db2);

  /// Adds a key from a snapshot. `make` inserts the entry into the given table and returns it.
  /// Precondition: `key` is absent.
  void Load(uint32_t db, const KeyRef& key, TimeMs deadline,
            FunctionRef<Entry*(Table&, const CollectionEdit::Context&)> make);

  /// The units of work rotated on one table before moving to the next.
  static constexpr size_t kSlice = 64;
  /// Frees one slice of expired data in each database. Returns the remaining budget, and clears
  /// `done` if more has expired.
  size_t FireDue(TimeMs now, size_t budget, bool& done);
  /// Compacts the databases round-robin. Returns the remaining budget. `done`: no work is left.
  size_t Compact(size_t budget, bool& done);
  void MarkStablePages();

  [[nodiscard]] uint64_t expired_keys() const { return expired_keys_; }
  [[nodiscard]] uint64_t expired_fields() const { return expired_fields_; }

 private:
  /// Returns nullptr if the entries of `db` are not counted by namespace.
  [[nodiscard]] NamespaceCounts* CountsOf(uint32_t db) {
    if (!IsRowDb(db)) return nullptr;
    return db == kUsersDb     ? &users_
           : db == kFriendsDb ? &friend_lists_
           : db == kBlocksDb  ? &blocks_
                              : nullptr;
  }
  void ApplyUncounted(const Op& op, const KeyRef& key);
  void PutString(const Op& op, const KeyRef& key, Encoding encoding);
  void AppendString(const Op& op, const KeyRef& key);
  void WriteString(const Op& op, const KeyRef& key);
  void SetDeadline(const Op& op, const KeyRef& key);
  void Delete(const Op& op, const KeyRef& key);
  void EditCollection(const Op& op, const KeyRef& key);

  // Helpers shared by several ops.
  Database& Writable(uint32_t db);
  /// The entry of `key` if it is live at time(), or nullptr. Erases an expired entry.
  Entry* Live(Database& database, const KeyRef& key);
  /// Like Live, but decompresses the value, for an op that changes part of it.
  Entry* LivePlain(Database& database, const KeyRef& key);
  /// Replaces `key2` with an uninitialized entry of the same type, encoding and size as that of
  /// `key`. Returns nullptr if the two keys are the same.
  Entry* MakeTarget(const Op& op, const KeyRef& key, const KeyRef& key2);
  [[nodiscard]] CollectionEdit::Context EditContext(TimeMs now);
  void InitClock(const Entry& entry) const { entry.set_clock(settings_.access.Fresh(time_)); }
  /// Sets the access clock of an entry that an op has changed. CommandContext sets it for reads.
  void UpdateClock(const Entry& entry) const {
    entry.set_clock(settings_.access.Overwritten(entry, time_));
  }

  void ReportTouched(uint32_t db, std::string_view key) {
    if (settings_.observer != nullptr) settings_.observer->KeyTouched(db, key);
  }
  /// Counts and reports the expiry of an entry that is about to be erased or replaced.
  void ReportExpired(const Database& database, const Entry& entry, TimeMs now);
  void ReportExpiredFields(const Database& database, std::string_view key, size_t count,
                           bool key_ends);
  /// Precondition: `database` is a numbered database.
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
  std::vector<Database> databases_;  // the row databases, then the numbered ones
  TimeMs time_ = 0;
  Settings settings_;
  const Table::Options table_options_;
  std::vector<uint32_t> used_;
  uint32_t sweep_first_ = 0;  // index in used_ where the next sweep begins
  DetachedTables detached_;
  uint64_t expired_keys_ = 0;
  uint64_t expired_fields_ = 0;
  std::string scratch_;
  NamespaceCounts users_{kUsersDb};
  NamespaceCounts friend_lists_{kFriendsDb};
  NamespaceCounts blocks_{kBlocksDb};
};

}  // namespace cloakroom
