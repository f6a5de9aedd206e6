#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "store/op/session_op.h"
#include "store/sessions/change_observer.h"
#include "store/sessions/event_observer.h"
#include "store/sessions/many_sessions.h"
#include "store/sessions/session_draft.h"
#include "store/sessions/session_space.h"
#include "store/sessions/spent_token.h"
#include "store/sessions/visitor_order.h"

namespace cloakroom {

/// How a session has ended. It may still be in memory.
struct SessionEnding {
  SessionEnd reason = SessionEnd::kExpired;
  TimeMs tombstone_until = 0;
};

/// How the session in `entry` has ended by `now`. Without a value, it is live. Ignores revocations
/// with a serial above `serial_max`. So for an entry that has not changed since an earlier moment,
/// this says how it had ended then. `namespaces` are those of the entry's space.
[[nodiscard]] std::optional<SessionEnding> EndingOf(const Namespaces& namespaces,
                                                    const Entry& entry, const SessionView& session,
                                                    TimeMs now, uint64_t serial_max);

class SessionCapture;

/// The parts of a SessionSpace. The functions are in session_space.cc (reading), session_apply.cc
/// and session_marks.cc (ops), session_sweep.cc (ending and freeing sessions), and
/// session_quota.cc.
struct SessionSpace::Impl {
  Impl(uint64_t hash_seed, CompressedValues* compressed_values);

  // Reading.
  [[nodiscard]] SessionView View(const Entry& entry) const {
    return ViewSession(entry, namespaces.shapes(), compressed);
  }
  /// How the session in `entry` has ended by `now`. Without a value, it is live.
  [[nodiscard]] std::optional<SessionEnding> EndOf(const Entry& entry, const SessionView& session,
                                                   TimeMs now) const {
    return EndingOf(namespaces, entry, session, now, UINT64_MAX);
  }
  [[nodiscard]] bool Covered(const SessionView& session) const {
    return namespaces.At(session.ns).Covering(session.user, session.order()) != nullptr;
  }
  /// What the index has of a user, without ordered sessions that a revocation of the namespace
  /// covers.
  [[nodiscard]] UserIndex::User UserOf(const Namespace& ns, std::string_view user) const;
  /// Visits the sessions of a user who has few, including dead and covered ones. `visit` must not
  /// change anything.
  void ForEachFew(const Namespace& ns, std::string_view user,
                  FunctionRef<void(Entry&, const SessionView&)> visit) const;
  [[nodiscard]] bool Owns(uint32_t slot) const {
    return own_slots == nullptr || (*own_slots)[slot];
  }
  /// Visits the live sessions in slots of other shards: those that arrive, or have left.
  void ForEachForeign(TimeMs now, FunctionRef<void(const Entry&, const SessionView&)> visit) const;
  /// The live sessions of a user who has few, in the shard's own slots.
  [[nodiscard]] std::vector<LiveSession> LiveFew(const Namespace& ns, std::string_view user,
                                                 TimeMs now) const;
  /// The live session at `key`, or nullptr. Slots of other shards have none.
  [[nodiscard]] const Entry* FindLive(const SessionKey& key, TimeMs now) const;
  /// Visits the sessions that have expired by `now`, are not freed, and are not covered by a
  /// revocation.
  void ForEachUnswept(TimeMs now, FunctionRef<void(const Entry&, const SessionView&)> visit) const;

  /// The users of all sessions in memory, with their namespaces. O(all).
  [[nodiscard]] std::set<std::pair<uint32_t, std::string>> Owners() const;

  // Counts and quotas.
  [[nodiscard]] SessionCounts CountsOf(const Entry& entry, const SessionView& session) const {
    return SessionCounts::OfOne(
        session.anonymous(),
        CountedBytes(session, entry, namespaces.shapes(), *namespaces.At(session.ns).names));
  }
  /// Add a session to the counts of its namespace, or take it out. Return its bytes, or 0 if a
  /// revocation covers it: such a session is not counted.
  uint64_t Count(const Entry& entry, const SessionView& session);
  uint64_t Uncount(const Entry& entry, const SessionView& session);
  /// Counts the sessions in slots of other shards anew, if the shard's slots have changed.
  void NoteSlots();
  /// Counts the sessions of `ns` that have expired and are not freed yet.
  void NoteDue(const Namespace& ns, TimeMs now) const;
  /// Keep `visitors` up to date. The session is anonymous.
  void AddVisitor(const SessionView& session);
  void RemoveVisitor(const SessionView& session);
  /// Looks for visitors that are older than the quota of their namespace. False: more is left.
  bool FindVisitors(size_t& budget);

  // Ops.
  void SetPolicy(const SessionPolicyOp& op, TimeMs time);
  void Put(const RecordHeader& header, const SessionPutOp& op);
  /// Ends the grace of all earlier tokens of the session at `key`, as each login does.
  void EndGraces(const SessionKey& key, const SessionView& session, TimeMs now);
  void Slide(const SessionSlideOp& op);
  void Merge(const SessionMergeOp& op);
  void Rotate(const RecordHeader& header, const SessionRotateOp& op);
  void RevokeUser(const RecordHeader& header, const SessionMarkUserOp& op);
  void TrimUser(const RecordHeader& header, const SessionTrimUserOp& op);
  void RevokeNamespace(const RecordHeader& header, const SessionMarkNamespaceOp& op);

  void Place(TimeMs time, const SessionPlaceOp& op);
  void PlaceSession(TimeMs time, const SessionPlaceOp& op);
  /// Erases what is at `key`, without a trace. Spent tokens of a session stay until `until`.
  void Vacate(const SessionKey& key, TimeMs time, TimeMs until);
  void RemoveSpent(const SessionKey& token, const SessionKey& session);
  /// Erases the sessions that `op` describes and that are still here under an older token.
  void VacateTwins(TimeMs time, const SessionPlaceOp& op);

  /// The live session at `key`. Precondition: there is one.
  [[nodiscard]] Entry* Live(const SessionKey& key) const;
  /// Frees what is dead at `key`. Returns the live session there, or nullptr.
  [[nodiscard]] Entry* ClearPlace(const SessionKey& key, TimeMs now);
  /// Writes `draft` into `entry`, or into a new entry if that is nullptr, and sets its deadline.
  Entry* Store(const SessionKey& key, Entry* entry);
  /// Writes `value`, whose head has `head_bytes`, into a compressed entry. Values that are the same
  /// stay compressed.
  Entry* OverwriteCompressed(const SessionKey& key, Entry* entry, size_t kept, size_t head_bytes);
  /// Writes `value` into `entry`.
  Entry* Overwrite(const SessionKey& key, Entry* entry);
  /// Counts a session again after a change. `bytes_before` is what Uncount has returned.
  void Recount(const Entry& entry, uint64_t bytes_before);
  /// Gives the newest serial to a session that a revocation spares.
  void Renumber(const SessionKey& key);
  /// Adds a session to its user's index. False: the user has a session with the same handle or
  /// order. Ops never lead to that.
  [[nodiscard]] bool AddToIndex(const SessionKey& key, Entry* entry);
  /// Puts the sessions of a user in order if they are no longer few. False: two have the same
  /// handle or order.
  [[nodiscard]] bool OrderMany(const Namespace& ns, std::string_view user);
  /// Takes a session out of the counts and the indexes. False: a revocation covers it.
  bool Withdraw(const SessionKey& key, const Entry& entry, const SessionView& session);

  /// Reports a change of a session to the observer. Call it before the change: the view must be
  /// valid.
  void Report(const SessionView& session, SessionChange change) const {
    if (observer == nullptr) [[likely]]
      return;
    observer->SessionChanged(namespaces.At(session.ns).name, session.handle(), change);
  }

  // Endings.
  /// Marks the ordered sessions of a user up to `last`, by the newest serial, and sets their order
  /// aside. `spared` are the sessions that the revocation does not cover. Returns how many sessions
  /// ended. O(1 + sessions that have expired and are not freed yet).
  size_t SetAsideMany(Namespace& ns, std::string_view user, TimeMs time, TimeMs tombstone_until,
                      const SeenSerial& last, const SessionCounts& spared);
  /// Ends the session at `key` as `ending` says, unless it has ended before.
  void End(const SessionKey& key, const SessionEnding& ending, TimeMs now);
  /// Frees the session in `entry`: updates counts, index and names, and leaves a tombstone until
  /// its time.
  void FreeSession(const KeyRef& key, Entry* entry, const SessionEnding& ending, TimeMs now);
  /// Erases a tombstone, because its time has come or a new session takes its place.
  void EraseTombstone(const KeyRef& key, Entry* entry);
  /// Turns the spent tokens of freed sessions into tombstones. FreeSession does not do this itself,
  /// because Table::FireDue may call it, and must not lose other entries than the due one.
  void EndSpentTokens(TimeMs now);
  bool SweepSetAside(TimeMs now, size_t& budget);
  bool SweepRevoked(TimeMs now, size_t& budget);
  bool SweepFlushed(size_t& budget);

  uint64_t seed;
  CompressedValues* compressed;
  std::unique_ptr<Table> sessions;  // sessions, tombstones, spent tokens
  std::unique_ptr<UserIndex> users;
  size_t tombstones = 0;  // in `sessions`, of ended sessions; without spent tokens of live ones
  Namespaces namespaces;
  /// The number of the newest session or revocation. Both are numbered in one sequence, and a
  /// revocation covers the sessions with smaller serials. Only ops count, so it is the same on
  /// every role.
  uint64_t serial = 0;

  /// Ordered sessions that a revocation has taken from their user. They are freed in slices.
  struct SetAside {
    uint32_t ns = 0;
    std::string user;
    uint64_t serial = 0;  // of the user's revocation; 0: a namespace's revocation covers them
    std::unique_ptr<ManySessions> sessions;
  };
  std::deque<SetAside> set_aside;

  // The walk over all sessions that frees those which revocations of namespaces cover, up to
  // walk_serial.
  bool walking = false;
  uint64_t walk_cursor = 0;
  uint64_t walk_serial = 0;

  struct Flushed {
    std::unique_ptr<Table> sessions;
    std::unique_ptr<UserIndex> users;
    std::deque<SetAside> set_aside;
    std::unique_ptr<Namespaces> namespaces;  // with which the sessions are read
    std::unique_ptr<VisitorOrder> visitors;
    [[nodiscard]] bool captured() const { return sessions->captured() || users->captured(); }
  };
  std::deque<Flushed> flushed;
  SessionCapture* capture = nullptr;    // of `sessions`, if there is one
  const SlotSet* own_slots = nullptr;   // see Keyspace::SetOwnSlots
  const SlotSet* held_slots = nullptr;  // see Keyspace::SetOwnSlots
  std::set<Reuse> reused_elsewhere;     // no state: see NoteReuseElsewhere
  EventObserver* observer = nullptr;
  ChangeObserver* changes = nullptr;

  // For quotas. None of it is state, so readers may change it.
  std::unique_ptr<VisitorOrder> visitors = std::make_unique<VisitorOrder>();
  std::optional<uint64_t> visitor_cursor;  // of FindVisitors; no value: all are found
  std::unique_ptr<SlotSet> noted_slots;    // the own slots by which QuotaNotes::foreign is counted
  uint64_t noted_slot_count = 0;
  const Namespace* crowded = nullptr;  // see NoteCrowded
  TimeMs crowded_until = 0;

  std::vector<std::pair<SessionKey, TimeMs>> ended_spent;  // key, tombstone's end

  // Buffers, kept for their memory.
  SessionDraft draft;
  std::string value;
  std::vector<std::string_view> words;
};

}  // namespace cloakroom
