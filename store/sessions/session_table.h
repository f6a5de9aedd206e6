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
#include "store/sessions/session_history.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_value.h"
#include "store/sessions/value/spent_token.h"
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

/// How the session in `entry` has ended by `now`. Without a value, it is live. Ignores revocations
/// with a serial above `serial_max`. So for an entry that has not changed since an earlier moment,
/// this says how it had ended then. `namespaces` are those of the entry's table.
[[nodiscard]] std::optional<SessionEnding> EndingOf(const Namespaces& namespaces,
                                                    const Entry& entry, const SessionView& session,
                                                    TimeMs now, uint64_t serial_max);

/// What each token leads to: a session, a spent token or a tombstone. Also has the namespaces, with
/// which sessions are read. Readers pass the time as `now` and never see a session that has expired
/// or was revoked, whether or not its memory is freed. Pointers and views are valid until the next
/// mutation.
class SessionTable {
 public:
  using VisitSession = FunctionRef<void(const Entry&, const SessionView&)>;

  /// `compressed` outlives the table. nullptr: no session is ever compressed.
  SessionTable(uint64_t hash_seed, CompressedValues* compressed);
  SessionTable(const SessionTable&) = delete;
  SessionTable& operator=(const SessionTable&) = delete;

  // Tokens.

  enum class TokenState : uint8_t {
    kUnknown,  // the token was never seen, or its tombstone has expired
    kEnded,    // its session has ended, and a tombstone keeps anybody from reusing the token
    kSpent,    // the session has a newer token, and the grace of this one is over
    kLive,     // the token gives access to its session
  };
  struct Found {
    TokenState state = TokenState::kUnknown;
    bool old_token = false;        // kLive: the session has a newer token, and this one has grace
    SessionKey key;                // kLive, kSpent: the session's present key
    const Entry* entry = nullptr;  // kLive, kSpent: the session's entry
    SessionView view;              // kLive, kSpent: its contents
    SessionNonce nonce;            // old_token: from which the newer token is computed
    /// kEnded: the token is spent, and its session was here last. It may be in another shard.
    std::optional<SessionKey> elsewhere{};
    bool reused_elsewhere = false;  // `elsewhere` is set, and the grace of the token is over
  };
  /// Finds the session of a token. O(1): one lookup, or two for an old token.
  [[nodiscard]] Found Find(const SessionKey& token, TimeMs now) const;
  /// What a rotation has left at `key`, whether or not the session is in this shard.
  [[nodiscard]] std::optional<SpentToken> SpentAt(const SessionKey& key, TimeMs now) const;
  /// The live session at `key`, or nullptr. Slots of other shards have none.
  [[nodiscard]] const Entry* FindLive(const SessionKey& key, TimeMs now) const;
  /// The session at `key`, dead or alive. Precondition: there is one.
  [[nodiscard]] Entry* At(const SessionKey& key) const {
    Entry* const entry = table_->Find(key.ref());
    CHECK(entry != nullptr && entry->type() == ValueType::kSession);
    return entry;
  }
  /// Prefetch in two steps, as Table does.
  void PrefetchBucket(const SessionKey& token) const { table_->PrefetchBucket(token.position()); }
  void PrefetchEntry(const SessionKey& token) const { table_->PrefetchEntry(token.position()); }

  /// The use of a spent token whose session is in another shard: see Found::elsewhere.
  struct Reuse {
    SessionKey session;
    std::string only_ns;  // it counts only if the session is of this namespace; empty: of any
    friend bool operator<(const Reuse& a, const Reuse& b) {
      return a.session == b.session ? a.only_ns < b.only_ns : a.session < b.session;
    }
  };
  void NoteReuseElsewhere(const SessionKey& session, std::string_view only_ns) const;
  /// The uses that were noted, each once. The shards of their sessions are to be told.
  [[nodiscard]] std::set<Reuse> TakeReusedElsewhere() const;

  // The entry of a session.

  [[nodiscard]] SessionView View(const Entry& session) const {
    return ViewSession(session, namespaces_.shapes(), compressed_);
  }
  /// How the session in `entry` has ended by `now`. Without a value, it is live.
  [[nodiscard]] std::optional<SessionEnding> EndOf(const Entry& entry, const SessionView& session,
                                                   TimeMs now) const {
    return EndingOf(namespaces_, entry, session, now, UINT64_MAX);
  }
  /// Whether a revocation covers a session.
  [[nodiscard]] bool Covered(const SessionView& session) const {
    return NamespaceOf(session).Covering(session.user, session.serial) != nullptr;
  }
  /// What a session counts for in its namespace. Empty if a revocation covers it.
  [[nodiscard]] CountedSession Counted(const Entry& entry, const SessionView& session) const {
    if (Covered(session)) return {};
    return {entry.deadline(),
            CountedBytes(session, entry, namespaces_.shapes(), *NamespaceOf(session).names),
            session.anonymous()};
  }
  [[nodiscard]] uint64_t BytesOf(const Entry& session) const {
    return Counted(session, View(session)).bytes;
  }
  /// When a session was last used: the later of its last recorded use, and the end of the second
  /// that its entry's access clock shows.
  [[nodiscard]] static TimeMs LastUse(const Entry& entry, const SessionView& session, TimeMs now);
  /// How much more memory the session at `key` takes when it is expanded.
  [[nodiscard]] size_t SavedBytes(const SessionKey& key) const;

  // Namespaces.

  [[nodiscard]] const Namespaces& namespaces() const { return namespaces_; }
  /// nullptr: the namespace has never had a session or policy.
  [[nodiscard]] const Namespace* FindNamespace(std::string_view name) const {
    return namespaces_.Find(name);
  }
  [[nodiscard]] const Namespace& NamespaceOf(const SessionView& session) const {
    return namespaces_.At(session.ns);
  }
  [[nodiscard]] const SessionPolicy& PolicyOf(const Namespace* ns) const {
    return namespaces_.PolicyOf(ns);
  }

  /// The records of the sessions that have been freed. See ended_sessions.h for all of them.
  [[nodiscard]] const SessionHistory& history() const { return *history_; }
  [[nodiscard]] const HistoryCuts& history_cuts() const { return history_cuts_; }

  /// The limit of the command that is running. It is not state, so readers may change it.
  [[nodiscard]] WorkLimit& work() const { return work_; }

  // Slots.

  /// See Keyspace::SetOwnSlots.
  void SetOwnSlots(const SlotSet* own, const SlotSet* held);
  /// nullptr: there is no other shard.
  [[nodiscard]] const SlotSet* own_slots() const { return own_slots_; }
  [[nodiscard]] bool OwnsAll() const { return own_slots_ == nullptr; }
  /// Whether a slot belongs to this shard.
  [[nodiscard]] bool Owns(uint32_t slot) const { return OwnsAll() || (*own_slots_)[slot]; }
  /// Whether a slot belongs to this shard, and may be used now.
  [[nodiscard]] bool IsOpen(uint32_t slot) const;
  /// A slot in which a session can be made now: `wanted`, or else a random one. No value: there is
  /// none.
  [[nodiscard]] std::optional<uint16_t> OpenSlot(uint16_t wanted, DrawBits draw) const;
  /// How many entries `slot` has, dead or alive.
  [[nodiscard]] uint32_t SlotSize(uint32_t slot) const { return table_->SlotSize(slot); }

  // Scans.

  /// Visits some live sessions and returns the next cursor. See Table::Scan.
  uint64_t Scan(uint64_t cursor, TimeMs now, VisitSession visit) const;
  /// Visits the keys of some entries of `slots`, dead or alive, and returns the next cursor.
  uint64_t ScanSlots(const SlotSet& slots, uint64_t cursor,
                     FunctionRef<void(const SessionKey& key)> visit) const;
  /// The keys of sessions that may be leaving for another shard under a chosen token.
  [[nodiscard]] const std::set<SessionKey>& departing() const { return departing_; }
  /// Visits every entry in memory, including dead ones.
  void ForEachEntry(FunctionRef<void(const Entry&)> visit) const;

  /// What another shard needs to know of one token's place, and the memory to which that points.
  struct Placed {
    SessionPlaceOp op;
    PlacedParts parts;
    std::vector<std::string> values;
  };
  /// Says what is at `key`, for a shard that gets all of `slots`.
  ///   returns  false: a live session in these slots lists the token
  [[nodiscard]] bool PlaceOf(const SessionKey& key, TimeMs now, const SlotSet& slots,
                             Placed& out) const;

  /// Until when a spent token is kept that a slot move separates from its session. Its shard does
  /// not learn when the session ends, so the token stays for a whole absolute lifetime.
  [[nodiscard]] TimeMs OrphanDeadline(const SessionView& session, TimeMs now) const {
    return now + session.abs_ms + PolicyOf(&NamespaceOf(session)).tombstone_ms;
  }

  /// Estimates the memory of the tombstones of ended sessions. O(1).
  [[nodiscard]] size_t TombstoneBytes() const;
  /// Adds to `wrong` what is wrong with spent tokens and the count of tombstones. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

  // For the other parts of a SessionSpace, and for compressing.

  /// The entries. Tombstones are made and erased by the functions below only.
  [[nodiscard]] Table& table() { return *table_; }
  [[nodiscard]] const Table& table() const { return *table_; }
  [[nodiscard]] Namespaces& namespaces() { return namespaces_; }
  [[nodiscard]] SessionHistory& history() { return *history_; }
  [[nodiscard]] HistoryCuts& history_cuts() { return history_cuts_; }
  [[nodiscard]] CompressedValues* compressed() const { return compressed_; }
  [[nodiscard]] uint64_t hash_seed() const { return seed_; }

  /// The number of the newest session or revocation. Both are numbered in one sequence, and a
  /// revocation covers the sessions with smaller serials. Only ops count, so it is the same on
  /// every role.
  [[nodiscard]] uint64_t serial() const { return serial_; }
  uint64_t NextSerial() { return ++serial_; }
  void set_serial(uint64_t serial) { serial_ = serial; }

  /// Whether there was a chosen token, a logged-out session or a history since the start. Builds
  /// without kSessionStores cannot read those.
  [[nodiscard]] bool had_store_forms() const { return had_store_forms_; }
  void NoteStoreForm() { had_store_forms_ = true; }

  /// Call this for each spent token that its session lists, unless AddSpent has made it.
  void NoteSpent(const SpentToken& spent);
  /// Call this when the session at `key` leaves memory, or gets another key.
  void NoteRemoved(const SessionKey& key) {
    if (!departing_.empty()) departing_.erase(key);
    if (!history_cuts_.empty()) history_cuts_.NoteRemoved(key);
  }

  /// Adds a spent token that its session lists. Precondition: `key` is absent.
  void AddSpent(const SessionKey& key, const SpentToken& spent);
  /// Adds a tombstone, which may name a session elsewhere. Precondition: `key` is absent.
  void AddTombstone(const SessionKey& key, TimeMs until, const SpentToken* spent = nullptr);
  /// Replaces the session in `entry` by a tombstone, or erases it if `until` has come.
  void LeaveTombstone(const SessionKey& key, Entry* entry, TimeMs until, TimeMs now);
  /// Keeps a spent token until `until`, because its session has gone to another shard.
  void OrphanSpent(const SessionKey& key, TimeMs until, TimeMs now);
  /// Erases a tombstone, because its time has come or a new session takes its place.
  void EraseTombstone(const KeyRef& key, Entry* entry);
  /// Has EndSpentTokens turn a spent token into a tombstone. That takes two steps, because sessions
  /// are freed within Table::FireDue, which must not lose other entries than the due one.
  void EndSpentLater(const SessionKey& key, TimeMs until) { ended_spent_.emplace_back(key, until); }
  void EndSpentTokens(TimeMs now);

 protected:
  struct Flushed {
    std::unique_ptr<Table> table;
    std::unique_ptr<Namespaces> namespaces;  // with which the sessions are read
    std::unique_ptr<SessionHistory> history;
  };
  /// Hands over all entries, and goes on with none. Policies stay. O(namespaces).
  [[nodiscard]] Flushed Flush();

 private:
  void FollowSpent(const Entry& entry, TimeMs now, Found& found) const;
  void PlaceOfSession(const SessionView& view, const SlotSet& slots, Placed& out) const;

  const uint64_t seed_;
  CompressedValues* const compressed_;
  std::unique_ptr<Table> table_;
  size_t tombstones_ = 0;  // of ended sessions; without spent tokens of live ones
  uint64_t serial_ = 0;
  bool had_store_forms_ = false;
  const SlotSet* own_slots_ = nullptr;
  const SlotSet* held_slots_ = nullptr;
  std::vector<std::pair<SessionKey, TimeMs>> ended_spent_;  // key, tombstone's end
  Namespaces namespaces_;
  std::unique_ptr<SessionHistory> history_ = std::make_unique<SessionHistory>();
  HistoryCuts history_cuts_;
  std::set<SessionKey> departing_;
  mutable WorkLimit work_;
  mutable std::set<Reuse> reused_elsewhere_;  // no state, so that readers may change it
};

}  // namespace cloakroom
