#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/function_ref.h"
#include "store/base/random_bits.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/op/session_policy.h"
#include "store/sessions/namespaces.h"
#include "store/sessions/session_extension.h"
#include "store/sessions/session_history.h"
#include "store/sessions/value/rotated_token.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_device.h"
#include "store/sessions/value/session_value.h"
#include "store/sessions/work_limit.h"
#include "store/table/table.h"

namespace cloakroom {

/// How a session has ended. It may still be in memory.
struct SessionEnding {
  SessionEnd reason = SessionEnd::kExpired;
  TimeMs tombstone_until = 0;
  // For the history: see EndedSession.
  EndCause cause = EndCause::kIdle;
  TimeMs at = 0;
  uint64_t serial = 0;
  std::string_view by{};
};

/// How the session in `entry` has ended by `now`, or nullopt if it is live. Ignores revocations
/// with a serial above `serial_max`, so it can also evaluate an unchanged entry as of an
/// earlier time. `namespaces` must belong to the entry's table.
[[nodiscard]] std::optional<SessionEnding> EndingOf(const Namespaces& namespaces,
                                                    const Entry& entry, const SessionView& session,
                                                    TimeMs now, uint64_t serial_max);

/// Maps each token to a session, a rotated token or a tombstone, and owns the namespaces needed to
/// read sessions. Readers pass the time as `now` and never see an expired or revoked session,
/// whether or not it has been freed. Pointers and views are valid until the next mutation.
class SessionTable {
 public:
  using VisitSession = FunctionRef<void(const Entry&, const SessionView&)>;

  /// `compressed` must outlive the table. nullptr disables compression.
  SessionTable(uint64_t hash_seed, CompressedValues* compressed);
  SessionTable(const SessionTable&) = delete;
  SessionTable& operator=(const SessionTable&) = delete;

  // Tokens.

  enum class TokenState : uint8_t {
    kUnknown,  // the token was never seen, or its tombstone has expired
    kEnded,    // the session has ended, and a tombstone prevents reuse of the token
    kRotated,  // the token was rotated, and its grace period is over
    kLive,     // the token gives access to its session
  };
  struct Found {
    TokenState state = TokenState::kUnknown;
    bool old_token = false;        // kLive: the token was rotated, but is in its grace period
    SessionKey key;                // kLive, kRotated: the session's current key
    const Entry* entry = nullptr;  // kLive, kRotated: the session's entry
    SessionView view;              // kLive, kRotated: its contents
    SessionNonce nonce;            // old_token: the nonce that derives the successor token
    /// kEnded: the last known key of a rotated token's session, which may be in another shard.
    std::optional<SessionKey> elsewhere{};
    bool reused_elsewhere = false;  // `elsewhere` is set, and the grace period is over
  };
  /// Finds the session of a token. O(1): one lookup, or two for an old token.
  [[nodiscard]] Found Find(const SessionKey& token, TimeMs now) const;
  /// The rotated token at `key`, whether or not its session is in this shard.
  [[nodiscard]] std::optional<RotatedToken> RotatedTokenAt(const SessionKey& key, TimeMs now) const;
  /// The live session at `key`. Returns nullptr if there is none or another shard owns the slot.
  [[nodiscard]] const Entry* FindLive(const SessionKey& key, TimeMs now) const;
  /// The session at `key`, even if it has ended. Precondition: it is in memory.
  [[nodiscard]] Entry* At(const SessionKey& key) const {
    Entry* const entry = table_->Find(key.ref());
    CHECK(entry != nullptr && entry->type() == ValueType::kSession);
    return entry;
  }
  /// Prefetch in two steps, as Table does.
  void PrefetchBucket(const SessionKey& token) const { table_->PrefetchBucket(token.position()); }
  void PrefetchEntry(const SessionKey& token) const { table_->PrefetchEntry(token.position()); }

  /// The reuse of a rotated token whose session is in another shard: see Found::elsewhere.
  struct Reuse {
    SessionKey session;
    std::string only_ns;  // applies only to a session in this namespace; empty: any
    friend bool operator<(const Reuse& a, const Reuse& b) {
      return a.session == b.session ? a.only_ns < b.only_ns : a.session < b.session;
    }
  };
  void RecordRemoteReuse(const SessionKey& session, std::string_view only_ns) const;
  /// Returns and clears the recorded reuses. The caller reports them to the sessions' shards.
  [[nodiscard]] std::set<Reuse> TakeReusedElsewhere() const;

  // The entry of a session.

  [[nodiscard]] SessionView View(const Entry& session) const {
    return ViewSession(session, namespaces_.shapes(), compressed_);
  }
  /// How the session in `entry` has ended by `now`, or nullopt if it is live.
  [[nodiscard]] std::optional<SessionEnding> EndOf(const Entry& entry, const SessionView& session,
                                                   TimeMs now) const {
    return EndingOf(namespaces_, entry, session, now, UINT64_MAX);
  }
  [[nodiscard]] bool Covered(const SessionView& session) const {
    return NamespaceOf(session).Covering(session.user, session.serial) != nullptr;
  }
  /// A session's contribution to its namespace's counts. Empty if a revocation covers it.
  [[nodiscard]] CountedSession Counted(const Entry& entry, const SessionView& session) const {
    if (Covered(session)) return {};
    return {entry.deadline(),
            CountedBytes(session, entry, namespaces_.shapes(), *NamespaceOf(session).names),
            session.anonymous(), session.unused()};
  }
  [[nodiscard]] uint64_t BytesOf(const Entry& session) const {
    return Counted(session, View(session)).bytes;
  }
  /// The effect of recording a use of the live session in `entry`. It is empty if more changes
  /// than the deadline and the namespace's histogram.
  [[nodiscard]] SessionExtension ExtensionOf(const Entry& entry, const SessionView& session,
                                             TimeMs now) const {
    if (!session.SlidesInPlace(now, session.idle_ms) ||
        (session.flags & SessionView::kOrdered) != 0)
      return {};
    return {&entry, session.ns, Counted(entry, session), now + session.idle_ms};
  }
  /// Whether a logout's merge, such as a flash message, is small enough to be exempt from the
  /// memory limit and the quota. That happens once per login, and logins are subject to both.
  [[nodiscard]] bool FitsLogout(const SessionMergeOp& merge) const;
  /// When a session was last used: the later of its last recorded use, and the end of the second
  /// that its entry's access clock shows.
  [[nodiscard]] static TimeMs LastUse(const Entry& entry, const SessionView& session, TimeMs now);
  /// Whether a live session is parked for its move to another shard.
  [[nodiscard]] bool IsOutgoing(const SessionView& session, TimeMs now) const;
  /// The additional memory that the session at `key` needs when decompressed.
  [[nodiscard]] size_t SavedBytes(const SessionKey& key) const;

  // Namespaces.

  [[nodiscard]] const Namespaces& namespaces() const { return namespaces_; }
  /// Returns nullptr if the namespace has never had a session or policy.
  [[nodiscard]] const Namespace* FindNamespace(std::string_view name) const {
    return namespaces_.Find(name);
  }
  [[nodiscard]] const Namespace& NamespaceOf(const SessionView& session) const {
    return namespaces_.At(session.ns);
  }
  [[nodiscard]] const SessionPolicy& PolicyOf(const Namespace* ns) const {
    return namespaces_.PolicyOf(ns);
  }

  /// The history records of freed sessions. ended_sessions.h also includes unfreed ones.
  [[nodiscard]] const SessionHistory& history() const { return *history_; }
  [[nodiscard]] const HistoryCuts& history_cuts() const { return history_cuts_; }
  [[nodiscard]] size_t HistoryMaxOf(std::string_view ns) const {
    return PolicyOf(FindNamespace(ns)).history_max;
  }

  /// The work limit of the running command. It is local, so readers may modify it.
  [[nodiscard]] WorkLimit& work() const { return work_; }

  // Slots.

  /// See Keyspace::SetOwnSlots.
  void SetOwnSlots(const SlotSet* own, const SlotSet* held);
  /// Returns nullptr if there is no other shard.
  [[nodiscard]] const SlotSet* own_slots() const { return own_slots_; }
  [[nodiscard]] bool OwnsAll() const { return own_slots_ == nullptr; }
  [[nodiscard]] bool Owns(uint32_t slot) const { return OwnsAll() || (*own_slots_)[slot]; }
  /// Whether this shard owns `slot` and is not holding it for a migration handover.
  [[nodiscard]] bool IsOpen(uint32_t slot) const;
  /// An open slot for a new session: `wanted`, or else a random one. nullopt if none is open.
  [[nodiscard]] std::optional<uint16_t> OpenSlot(uint16_t wanted, RandomBits random) const;
  /// The number of entries in `slot`, including ended ones.
  [[nodiscard]] uint32_t SlotSize(uint32_t slot) const { return table_->SlotSize(slot); }

  // Scans.

  /// Visits some live sessions and returns the next cursor. See Table::Scan.
  uint64_t Scan(uint64_t cursor, TimeMs now, VisitSession visit) const;
  /// Visits some keys in `slots`, including ended entries, and returns the next cursor.
  uint64_t ScanSlots(const SlotSet& slots, uint64_t cursor,
                     FunctionRef<void(const SessionKey& key)> visit) const;
  /// The keys of sessions that may be moving to another shard under a client-chosen token.
  [[nodiscard]] const std::set<SessionKey>& departing() const { return departing_; }
  /// Visits every entry in memory, including ended ones.
  void ForEachEntry(FunctionRef<void(const Entry&)> visit) const;

  /// An op that recreates one token's entry on another shard, with the buffers it points to.
  struct Placed {
    SessionPlaceOp op;
    PlacedParts parts;
    std::vector<std::string> values;
  };
  /// Describes the entry at `key` for a shard that receives all of `slots`.
  ///   returns  false if `key` is a rotated token that is sent with its live session in `slots`
  [[nodiscard]] bool PlaceOf(const SessionKey& key, TimeMs now, const SlotSet& slots,
                             Placed& out) const;

  /// The expiry time of a rotated token that slot migration separates from its session. Its shard
  /// does not learn when the session ends, so it keeps the token for a whole absolute timeout.
  [[nodiscard]] TimeMs OrphanDeadline(const SessionView& session, TimeMs now) const {
    return now + session.abs_ms + PolicyOf(&NamespaceOf(session)).tombstone_ms;
  }

  /// Estimates the memory of the tombstones of ended sessions. O(1).
  [[nodiscard]] size_t TombstoneBytes() const;
  /// Checks the rotated tokens and the tombstone count, and appends errors to `wrong`. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

  // For the other parts of a SessionSpace, and for compression.

  /// Create and erase tombstones only through the functions below, not through the table.
  [[nodiscard]] Table& table() { return *table_; }
  [[nodiscard]] const Table& table() const { return *table_; }
  [[nodiscard]] Namespaces& namespaces() { return namespaces_; }
  [[nodiscard]] SessionHistory& history() { return *history_; }
  [[nodiscard]] HistoryCuts& history_cuts() { return history_cuts_; }
  [[nodiscard]] CompressedValues* compressed() const { return compressed_; }
  [[nodiscard]] uint64_t hash_seed() const { return seed_; }

  /// The number of the newest session or revocation. Both are numbered in one sequence, and a
  /// revocation covers the sessions with smaller serials. Only ops advance it, so the primary
  /// and replicas agree on it.
  [[nodiscard]] uint64_t serial() const { return serial_; }
  uint64_t NextSerial() { return ++serial_; }
  void set_serial(uint64_t serial) { serial_ = serial; }

  /// Whether a client-chosen token, a logged-out session or a history has existed since
  /// startup.
  [[nodiscard]] bool used_store_features() const { return used_store_features_; }
  void RecordStoreFeature() { used_store_features_ = true; }
  /// Whether a session since startup has had a SessionDevice that needs_remembering().
  [[nodiscard]] bool used_remembering() const { return used_remembering_; }
  void RecordDevice(std::string_view bytes) {
    if (!bytes.empty() && SessionDevice::Read(bytes).needs_remembering()) used_remembering_ = true;
  }

  /// Adds a record to the history, within its namespace's limit.
  void AddEnded(std::string_view record);

  /// Call this for each rotated token that its session lists, unless AddRotated added it.
  void RecordRotated(const RotatedToken& rotated);
  /// Call this when the session at `key` is removed from memory or changes its key.
  void RecordRemoved(const SessionKey& key) {
    if (!departing_.empty()) departing_.erase(key);
    if (!history_cuts_.empty()) history_cuts_.RecordRemoved(key);
  }

  /// Adds a rotated token that its session lists. Precondition: `key` is absent.
  void AddRotated(const SessionKey& key, const RotatedToken& rotated);
  /// Adds a tombstone, which may point to a session in another shard. Precondition: `key` is
  /// absent.
  void AddTombstone(const SessionKey& key, TimeMs until, const RotatedToken* rotated = nullptr);
  /// Replaces the session in `entry` by a tombstone, or erases it if `until` has passed.
  void LeaveTombstone(const SessionKey& key, Entry* entry, TimeMs until, TimeMs now);
  /// Keeps a rotated token until `until`, because its session has moved to another shard.
  void OrphanRotated(const SessionKey& key, TimeMs until, TimeMs now);
  /// Erases a tombstone that has expired or is being replaced by a new session.
  void EraseTombstone(const KeyRef& key, Entry* entry);
  /// Queues a rotated token for EndRotatedTokens to turn into a tombstone. This is deferred
  /// because sessions are freed inside Table::FireDue, where only the due entry may be erased.
  void EndRotatedLater(const SessionKey& key, TimeMs until) {
    ended_rotated_.emplace_back(key, until);
  }
  void EndRotatedTokens(TimeMs now);

 protected:
  struct Flushed {
    std::unique_ptr<Table> table;
    std::unique_ptr<Namespaces> namespaces;  // needed to read the sessions
    std::unique_ptr<SessionHistory> history;
  };
  /// Detaches and returns all entries, leaving the table empty. Keeps policies. O(namespaces).
  [[nodiscard]] Flushed Flush();

 private:
  void FollowRotated(const Entry& entry, TimeMs now, Found& found) const;
  void PlaceOfSession(const SessionView& view, const SlotSet& slots, Placed& out) const;

  const uint64_t seed_;
  CompressedValues* const compressed_;
  std::unique_ptr<Table> table_;
  size_t tombstones_ = 0;  // excludes rotated tokens of live sessions
  uint64_t serial_ = 0;
  bool used_store_features_ = false;
  bool used_remembering_ = false;
  const SlotSet* own_slots_ = nullptr;
  const SlotSet* held_slots_ = nullptr;
  std::vector<std::pair<SessionKey, TimeMs>> ended_rotated_;  // key, tombstone's end
  Namespaces namespaces_;
  std::unique_ptr<SessionHistory> history_ = std::make_unique<SessionHistory>(seed_);
  HistoryCuts history_cuts_;
  std::set<SessionKey> departing_;
  mutable WorkLimit work_;
  mutable std::set<Reuse> reused_elsewhere_;  // local, so readers may modify it
};

}  // namespace cloakroom
