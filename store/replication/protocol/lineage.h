#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// The chain of histories behind a state, oldest first. A history starts with an empty state, a
/// promotion or a primary's restart. Two logs have the same records only as far as their lineages
/// agree. Equal sequence numbers alone prove nothing.
class Lineage {
 public:
  struct Step {
    HistoryId history{};
    uint64_t epoch = 0;
    uint64_t first = 0;  // the first record of the history, which may not exist yet
    friend bool operator==(const Step&, const Step&) = default;
  };
  /// Older histories are forgotten. A replica that stopped within them needs a full resync.
  static constexpr size_t kStepsMax = 64;

  /// A lineage of one history, which begins with record 1.
  [[nodiscard]] static Lineage Of(const HistoryId& history, uint64_t epoch) {
    Lineage lineage;
    lineage.steps_.push_back({history, epoch, 1});
    return lineage;
  }

  /// Adds a history that begins with record `step.first`.
  ///   precondition  neither the epoch nor `first` is less than in the newest step
  void Add(const Step& step);
  /// Removes the histories that begin after record `last` + 1: the state has no records of them.
  void CutAfter(uint64_t last);

  [[nodiscard]] const Step& newest() const { return steps_.back(); }
  [[nodiscard]] const std::vector<Step>& steps() const { return steps_; }

  /// The last record that both logs share, given that this one ends at `last` and the other at
  /// `other_last`. No value if they have no history in common. O(steps^2).
  [[nodiscard]] std::optional<uint64_t> CommonWith(const Lineage& other, uint64_t last,
                                                   uint64_t other_last) const;

  /// Whether this lineage includes record `sequence` as the primary of `epoch` had it. For
  /// clusters, where each epoch has one history. False if that history has been forgotten.
  [[nodiscard]] bool Keeps(uint64_t epoch, uint64_t sequence) const;

  /// Appends the number of steps, then the history id (16 bytes), epoch and first record of each.
  /// Numbers are varints.
  void AppendTo(std::string& out) const;
  /// Decodes the output of AppendTo from the start of `in`, and advances `in` past it.
  ///   errors  kDamaged  malformed, or the steps are out of order
  [[nodiscard]] static Result<Lineage> Decode(std::string_view& in);

  friend bool operator==(const Lineage&, const Lineage&) = default;

 private:
  [[nodiscard]] uint64_t LastOf(size_t step, uint64_t last) const;

  std::vector<Step> steps_;  // never empty after Of or Decode
};

/// A history id as 32 hex digits.
[[nodiscard]] std::string HistoryText(const HistoryId& history);

}  // namespace cloakroom
