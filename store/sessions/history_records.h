#pragma once

#include <absl/container/btree_set.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/time.h"
#include "store/op/session_history_op.h"
#include "store/table/table.h"

namespace cloakroom {

/// Stores encoded history records, and indexes them by user, token and expiry time.
///
/// History fills the memory that sessions leave free, and must return it when they need it. The
/// records are therefore in a Table, whose compaction keeps a few survivors from pinning all pages.
class HistoryRecords {
 public:
  /// Counts the records as they are added, from 1. 0 means no record.
  using Number = uint64_t;

  /// `seed` keys the hashes, so that clients cannot force collisions.
  explicit HistoryRecords(uint64_t seed);

  /// Precondition: `bytes` are not those of a stored record.
  void Insert(std::string_view bytes);
  void Erase(Number number);
  /// See Table::Compact.
  bool Compact(size_t budget) { return table_.Compact(budget); }

  /// The bytes of a stored record. They are valid until the next change.
  [[nodiscard]] std::string_view At(Number number) const;
  [[nodiscard]] bool empty() const { return numbers_.empty(); }
  /// The number that was assigned last.
  [[nodiscard]] Number last() const { return last_; }
  /// The first record whose number is greater than `number`.
  [[nodiscard]] Number After(Number number) const;

  /// Records with their numbers, in that order. The views are valid until the next change.
  using Found = std::vector<std::pair<Number, EndedSession>>;
  [[nodiscard]] Found OfUser(std::string_view ns, std::string_view user) const;
  [[nodiscard]] Found OfToken(const SessionKey& token) const;
  /// Visits each user who has records, at least once. `visit` may change the user's records.
  void ForEachUser(FunctionRef<void(std::string_view ns, std::string_view user)> visit) const;
  /// Visits about `count` records whose positions are in [from, end), and returns the position at
  /// which to continue, or `end`. A position has the form of a Table cursor, and begins with the
  /// user's slot. It depends only on the namespace and user, so it is the same on all nodes.
  using VisitAt = FunctionRef<void(uint64_t position, const EndedSession& record)>;
  uint64_t ScanByUser(uint64_t from, uint64_t end, size_t count, VisitAt visit) const;

  using Expiry = std::pair<TimeMs, Number>;
  /// The record of `rank` that expires first, or {kNoDeadline, 0}.
  [[nodiscard]] Expiry FirstToExpire(HistoryRank rank) const;
  /// The record of any rank that expires first.
  [[nodiscard]] Expiry FirstToExpire() const;

  /// The number of records outside their user's slot, by namespace. Has no zero counts.
  [[nodiscard]] const std::map<std::string, size_t>& scattered() const { return scattered_; }
  /// About how much memory erasing all records of `rank` would free.
  [[nodiscard]] size_t bytes(HistoryRank rank) const {
    return ranks_[static_cast<size_t>(rank)].bytes;
  }
  [[nodiscard]] Table::Memory memory() const;

 private:
  using HashIndex = absl::btree_set<std::pair<uint64_t, Number>>;
  struct Rank {
    absl::btree_set<Expiry> by_expiry;
    size_t bytes = 0;
  };

  [[nodiscard]] uint64_t UserHash(std::string_view ns, std::string_view user) const;
  /// The records with `hash` in `index` that `matches` accepts.
  [[nodiscard]] Found Matching(const HashIndex& index, uint64_t hash,
                               FunctionRef<bool(const EndedSession&)> matches) const;
  /// Adds a record to the indexes and counts, or removes it.
  void Index(Number number, const Entry& entry, bool adds);

  const uint64_t seed_;
  Table table_;  // by number
  absl::btree_set<Number> numbers_;
  HashIndex by_user_;
  HashIndex by_token_;
  std::array<Rank, kHistoryRanks> ranks_;
  std::map<std::string, size_t> scattered_;
  Number last_ = 0;
  size_t tree_bytes_ = 0;
};

}  // namespace cloakroom
