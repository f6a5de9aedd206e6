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

#include "store/base/function_ref.h"
#include "store/base/random_bits.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/op.h"
#include "store/op/op_reader.h"
#include "store/op/session_key.h"
#include "store/op/session_place_op.h"
#include "store/op/session_policy.h"
#include "store/sessions/namespaces.h"
#include "store/sessions/session_value.h"
#include "store/sessions/user_index.h"
#include "store/table/memory_budget.h"
#include "store/table/table.h"

namespace cloakroom {

class ChangeObserver;
class EventObserver;

/// The sessions of a shard. Only Keyspace::Apply calls the mutators. Readers pass the time as `now`
/// and never see a session that has expired or was revoked, whether or not its memory is freed.
/// Pointers and views are valid until the next mutation.
class SessionSpace {
 public:
  /// `compressed` outlives the space. nullptr: no session is ever compressed.
  explicit SessionSpace(uint64_t hash_seed, CompressedValues* compressed = nullptr);
  ~SessionSpace();
  SessionSpace(const SessionSpace&) = delete;
  SessionSpace& operator=(const SessionSpace&) = delete;

  /// Applies one op of a kind from kSessionFirst up.
  void Apply(const RecordHeader& header, const Op& op);
  /// Ends every session. Policies stay. O(namespaces): Sweep frees the memory.
  void FlushAll();

  /// Frees what is dead at `now`, in about `budget` units of work. False: more is left.
  bool Sweep(TimeMs now, size_t budget);
  /// See Keyspace::MarkStablePages.
  void MarkStablePages();
  /// The earliest deadline, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const;
  [[nodiscard]] Table::Memory memory() const;
  /// The parts of that memory, without flushed sessions that are not freed yet.
  struct Parts {
    Table::Memory sessions;
    Table::Memory user_index;
    size_t dictionary_bytes = 0;  // namespaces, names of fields, shapes
  };
  [[nodiscard]] Parts MemoryParts() const;
  /// Memory of the tables, without the dictionaries of namespaces. O(1 + flushed spaces and revoked
  /// users whose sessions are not freed yet).
  [[nodiscard]] MemoryUse Use() const;

  /// Sets the observer of session events. nullptr: none, which costs nothing.
  void set_observer(EventObserver* observer);
  /// Sets the observer of changed sessions. nullptr: none, which costs nothing.
  void set_change_observer(ChangeObserver* observer);
  /// Whether a revocation of many sessions has left some that are not freed yet.
  [[nodiscard]] bool IsFreeingRevoked() const;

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
  };
  /// Finds the session of a token. O(1): one lookup, or two for an old token.
  [[nodiscard]] Found Find(const SessionKey& token, TimeMs now) const;
  /// The contents of a session's entry.
  [[nodiscard]] SessionView View(const Entry& session) const;
  /// Prefetch in two steps, as Table does: for a session, and for the index of the users of `slot`.
  void PrefetchBucket(const SessionKey& token) const;
  void PrefetchEntry(const SessionKey& token) const;
  void PrefetchUserBucket(uint16_t slot) const;
  void PrefetchUserEntry(uint16_t slot) const;

  /// nullptr: the namespace has never had a session or policy.
  [[nodiscard]] const Namespace* FindNamespace(std::string_view name) const;
  [[nodiscard]] const Namespace& NamespaceOf(const SessionView& session) const;
  [[nodiscard]] const SessionPolicy& PolicyOf(const Namespace* ns) const;
  /// Whether any policy sets `ack`. If not, all replies wait for what the server promises.
  [[nodiscard]] bool HasAcks() const;
  /// The policy that waits for the most replicas. O(namespaces).
  [[nodiscard]] const SessionPolicy& MostReplicas() const;

  // A user's live sessions in the shard's own slots. Each call costs O(results + log n).
  // CountOfUser costs O(sessions that have expired and are not freed yet, or are on their way
  // between shards).

  [[nodiscard]] size_t CountOfUser(const Namespace& ns, std::string_view user, TimeMs now) const;
  struct LiveSession : UserSession {
    const Entry* entry = nullptr;
  };
  /// Up to `limit` sessions, last seen first, beginning after `after` (nullptr: from the first).
  [[nodiscard]] std::vector<LiveSession> NewestOfUser(const Namespace& ns, std::string_view user,
                                                      TimeMs now, const SeenSerial* after,
                                                      size_t limit) const;
  /// Up to `limit` sessions, least recently seen first, without `except`.
  [[nodiscard]] std::vector<LiveSession> OldestOfUser(const Namespace& ns, std::string_view user,
                                                      TimeMs now, const SessionKey* except,
                                                      size_t limit) const;
  [[nodiscard]] std::optional<SessionKey> FindHandle(const Namespace& ns, std::string_view user,
                                                     const SessionHandle& handle, TimeMs now) const;
  /// When all sessions of the user were last revoked. 0: never, or longer ago than is kept.
  [[nodiscard]] TimeMs RevokedAt(const Namespace& ns, std::string_view user, TimeMs now) const;

  /// About how much memory these times take for all users of a namespace.
  [[nodiscard]] uint64_t RevocationBytes(const Namespace& ns) const;

  /// See Keyspace::SetOwnSlots.
  void SetOwnSlots(const SlotSet* own, const SlotSet* held);
  /// Whether a slot belongs to this shard.
  [[nodiscard]] bool Owns(uint32_t slot) const;
  /// Whether there is no other shard.
  [[nodiscard]] bool OwnsAll() const;
  /// Whether a slot belongs to this shard, and may be used now.
  [[nodiscard]] bool IsOpen(uint32_t slot) const;
  /// A slot in which a session can be made now: `wanted`, or else a random one. No value: there is
  /// none.
  [[nodiscard]] std::optional<uint16_t> OpenSlot(uint16_t wanted, DrawBits draw) const;
  /// As Scan, but stops before a slot that belongs to another shard. The cursor leads there.
  uint64_t ScanOwnRun(uint64_t cursor, TimeMs now,
                      FunctionRef<void(const Entry&, const SessionView&)> visit) const;
  /// The cursor that leads to where ScanOwnRun stops. 0: the scan ends there.
  [[nodiscard]] uint64_t AfterOwnRun(uint64_t cursor) const;
  /// Visits some live sessions and returns the next cursor. See Table::Scan.
  uint64_t Scan(uint64_t cursor, TimeMs now,
                FunctionRef<void(const Entry&, const SessionView&)> visit) const;

  // For compressing.

  /// The table of sessions and tombstones.
  [[nodiscard]] Table& table();
  /// How much more memory the session at `key` takes when it is expanded.
  [[nodiscard]] size_t SavedBytes(const SessionKey& key) const;

  // Anonymous sessions, those without a user, for eviction.

  /// How many are in memory, including some that are dead. O(namespaces).
  [[nodiscard]] size_t StoredAnonymous() const;
  /// When a session was last used: the later of its last recorded use, and the end of the second
  /// that its entry's access clock shows.
  [[nodiscard]] static TimeMs LastUse(const Entry& entry, const SessionView& session, TimeMs now);
  using VisitAnonymous = FunctionRef<void(const Entry&, TimeMs last_use)>;
  /// Visits about `count` random live anonymous sessions. False: there are too few to find so many.
  bool DrawAnonymous(TimeMs now, size_t count, DrawBits draw, VisitAnonymous visit) const;
  /// Visits the live anonymous sessions in the next buckets after `cursor` and advances it. A walk
  /// begins and ends at 0.
  ///   steps    how many buckets at most
  ///   returns  how many buckets were visited
  size_t WalkAnonymous(TimeMs now, size_t steps, uint64_t& cursor, VisitAnonymous visit) const;
  /// Estimates the memory of the tombstones of ended sessions. O(1).
  [[nodiscard]] size_t TombstoneBytes() const;

  using Counts = SessionCounts;
  /// The sessions of one namespace, or of all (nullptr). O(namespaces + sessions that have expired
  /// and are not freed yet).
  [[nodiscard]] Counts CountsOf(const Namespace* ns, TimeMs now) const;
  /// As CountsOf, without the sessions that are on their way between shards and belong to the
  /// other.
  [[nodiscard]] Counts OwnCountsOf(const Namespace* ns, TimeMs now) const;
  /// The counters of one namespace, or of all (nullptr).
  [[nodiscard]] SessionCounters CountersOf(const Namespace* ns) const;
  struct CountedNamespace {
    const Namespace* ns = nullptr;
    Counts counts;
  };
  /// The first `limit` namespaces by name, including those that have no session any more.
  /// O(limit + sessions that have expired and are not freed yet).
  [[nodiscard]] std::vector<CountedNamespace> CountByName(TimeMs now, size_t limit) const;
  [[nodiscard]] size_t NamespaceCount() const;
  /// Counts the use of a spent token. Counters are no state, so that readers may change them.
  void CountReuse(const Namespace& ns) const { ++ns.counters.reuse; }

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

  // For quotas; in session_quota.cc. The first call after the shard's slots have changed costs
  // O(namespaces + sessions that are on their way between shards).

  /// Whether any policy has a quota. O(namespaces).
  [[nodiscard]] bool HasQuotas() const;
  /// The part of a quota that this shard keeps: that of its slots, rounded up.
  [[nodiscard]] SessionQuota PartOf(const SessionQuota& quota) const;
  /// The bytes that the entry of a session counts for.
  [[nodiscard]] uint64_t BytesOf(const Entry& session) const;
  /// The sessions in the shard's own slots, with those that have expired and are not freed. O(1).
  [[nodiscard]] Counts StoredCountsOf(const Namespace& ns) const;
  /// As OwnCountsOf, in O(1 + entries that have expired and are not freed yet). If there are
  /// thousands of those, it pays for them once a second, and counts what has expired since.
  [[nodiscard]] Counts QuotaCountsOf(const Namespace& ns, TimeMs now) const;
  /// Visits the live anonymous sessions in open slots while `visit` returns true, least recently
  /// used first. O(log n) each. Precondition: the namespace has a quota.
  void OldestVisitors(const Namespace& ns, TimeMs now,
                      FunctionRef<bool(const SessionKey&)> visit) const;
  /// Notes that a namespace wants more than its quota.
  void NoteCrowded(const Namespace& ns, TimeMs now) const;
  /// The namespace that was noted last, if that was lately. Otherwise nullptr.
  [[nodiscard]] const Namespace* Crowded(TimeMs now) const;

  // Moving slots between shards; in session_place.cc.

  /// What another shard needs to know of one token's place, and the memory to which that points.
  struct Placed {
    SessionPlaceOp op;
    PlacedParts parts;
    std::vector<std::string> values;
  };
  /// Says what is at `key`, for a shard that gets all of `slots`.
  ///   returns  false: nothing needs to be said, because a session in these slots lists the token
  [[nodiscard]] bool PlaceOf(const SessionKey& key, TimeMs now, const SlotSet& slots,
                             Placed& out) const;
  /// Visits the keys of some entries of `slots`, dead or alive, and returns the next cursor.
  uint64_t ScanSlots(const SlotSet& slots, uint64_t cursor,
                     FunctionRef<void(const SessionKey& key)> visit) const;
  /// How many entries `slot` has, dead or alive.
  [[nodiscard]] uint32_t SlotSize(uint32_t slot) const;
  /// Visits some users of `slots` whose sessions were revoked, and returns the next cursor.
  uint64_t ScanRevoked(const SlotSet& slots, uint64_t cursor, TimeMs now,
                       FunctionRef<void(const UserRevokedOp& revoked)> visit) const;
  /// What ScanRevoked says of one user. `at` is 0 if there is nothing to say.
  [[nodiscard]] UserRevokedOp RevocationOf(const Namespace& ns, std::string_view user,
                                           TimeMs now) const;

  // For tests.

  /// Emits the state as of `now`, one line a fact, in no order. Two spaces that have applied the
  /// same ops emit the same lines, however much each has freed. O(all).
  void Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;
  /// How the index of users differs from one that is built from the sessions. O(all).
  [[nodiscard]] std::vector<std::string> Inconsistencies() const;
  /// Visits every entry in memory, including dead ones.
  void ForEachEntry(FunctionRef<void(const Entry&)> visit) const;

 private:
  void FollowSpent(const Entry& entry, TimeMs now, Found& found) const;

  friend class SessionCapture;
  friend class SessionLoader;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
