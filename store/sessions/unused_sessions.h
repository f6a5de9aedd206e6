#pragma once

#include <absl/container/btree_set.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/session_table.h"

namespace cloakroom {

/// Counts the unused sessions (see SessionView::unused), and finds the oldest for eviction.
///
/// It lists only the oldest ones, at most one for every 16 entries of the table, and none before
/// the first search. A search scans the table, and begins when the list runs low. It either fills
/// the list, or finds all unused sessions, after which new ones are added as they are created.
/// So an eviction costs about 20 reads of entries, however many sessions are spared.
class UnusedSessions {
 public:
  explicit UnusedSessions(const SessionTable& sessions) : sessions_(sessions) {}

  /// Call this for a session that is added, changed or removed, if it was or is unused.
  void Replace(const SessionView& session, const CountedSession& before,
               const CountedSession& after);
  /// Subtracts all sessions of a namespace, because a revocation covers them.
  void UncountAll(uint32_t ns);

  /// The bytes charged to unused sessions. It includes those whose later use was not logged.
  [[nodiscard]] uint64_t counted_bytes() const { return counted_bytes_; }
  /// Approximate memory of the list. O(1).
  [[nodiscard]] size_t bytes() const;

  /// Scans up to `buckets` buckets, if a search is due. Returns false if work remains.
  bool Search(TimeMs now, size_t buckets);

  struct Oldest {
    std::optional<SessionKey> key{};
    bool is_searching = false;  // without a key: a later call may find one
  };
  /// The oldest unused session that `may_end`, of those in open slots that stay in this shard.
  /// Does a bounded part of the search.
  [[nodiscard]] Oldest FindOldest(TimeMs now, FunctionRef<bool(const SessionKey&)> may_end);

 private:
  struct Item {
    TimeMs created = 0;
    BriefPosition at{};
    friend bool operator<(const Item& a, const Item& b) {
      return std::tie(a.created, a.at) < std::tie(b.created, b.at);
    }
  };
  static constexpr TimeMs kNoHorizon = INT64_MAX;

  [[nodiscard]] static Item ItemOf(const SessionView& session);
  [[nodiscard]] size_t Capacity() const;
  [[nodiscard]] bool IsSearchDue() const;
  /// The session in `entry`, if it is live, unused, and in one of this shard's slots.
  [[nodiscard]] std::optional<SessionView> Candidate(const Entry& entry, TimeMs now);
  void Add(const Item& item);

  const SessionTable& sessions_;
  uint64_t counted_bytes_ = 0;
  std::vector<uint64_t> counted_by_namespace_;

  absl::btree_set<Item> oldest_;  // may include sessions that have ended or were used since
  /// Outside a search, every unused session before the horizon is listed.
  Item horizon_;
  /// During a search, that holds only for the horizon at which the search began.
  Item searched_from_;
  std::optional<uint64_t> cursor_;  // nullopt: no search is running
  SlotSet missed_;                  // slots whose sessions were left out as another shard's
};

}  // namespace cloakroom
