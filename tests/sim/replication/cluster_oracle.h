#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/op.h"
#include "store/replication/protocol/lineage.h"

namespace cloakroom {

/// Knows all records that any primary of a cluster has executed, and the record before each. They
/// form a tree, because there may be several primaries after a promotion. A state is identified by
/// its newest record.
class ClusterOracle {
 public:
  using At = uint32_t;
  static constexpr At kEmpty = 0;  // before the first record

  struct Record {
    RecordHeader header;
    std::string ops;
    HistoryId history{};
    At before = kEmpty;
    At policy = kEmpty;  // newest record up to this one that sets a policy
    TimeMs line = 0;     // the record's time less the time since the run began
  };

  explicit ClusterOracle(uint32_t databases);

  /// Adds a record that a primary has executed after `before`. Returns nullopt if its history has a
  /// record of that number already.
  [[nodiscard]] std::optional<At> Execute(At before, const HistoryId& history,
                                          const RecordHeader& header, std::string_view ops,
                                          TimeMs passed_ms);
  /// The record with this number in a history, or nullopt if nobody has executed it.
  [[nodiscard]] std::optional<At> Find(const HistoryId& history, uint64_t sequence) const;
  /// The record with this number in `lineage`. 0 is the empty state.
  [[nodiscard]] std::optional<At> Find(const Lineage& lineage, uint64_t sequence) const;

  [[nodiscard]] const Record& record(At at) const { return records_[at]; }
  [[nodiscard]] uint64_t sequence(At at) const { return records_[at].header.sequence; }
  /// Whether the state `tip` includes the record `at`.
  [[nodiscard]] bool Includes(At tip, At at) const { return Before(tip, sequence(at)) == at; }
  /// The newest record of the state `tip` whose number is at most `sequence`.
  [[nodiscard]] At Before(At tip, uint64_t sequence) const;
  /// The newest record that both states include.
  [[nodiscard]] At Common(At one, At other) const;
  [[nodiscard]] size_t size() const { return records_.size() - 1; }
  /// The first record from `from` on that contains `bytes`, or kEmpty.
  [[nodiscard]] At FirstWith(std::string_view bytes, At from) const;
  /// How many replicas the policy of `ns` asked for when record `at` was made. 0: none.
  [[nodiscard]] size_t ReplicasAsked(std::string_view ns, At at) const;

  /// Compares `keys` at the time `now` with an empty keyspace to which the records up to `at` are
  /// applied. Compares its user index with a rebuilt one. Returns the difference, or an empty
  /// string.
  [[nodiscard]] std::string CheckState(const Keyspace& keys, At at, TimeMs now);
  /// Checks the image at `path` as CheckState does.
  [[nodiscard]] std::string CheckImage(Disk& disk, const std::string& path, At at, TimeMs now);
  /// Whether the state at `at` has anything that its users would miss.
  [[nodiscard]] bool HoldsAnything(At at, TimeMs now);

  /// The history to which record `sequence` belongs.
  [[nodiscard]] static HistoryId HistoryAt(const Lineage& lineage, uint64_t sequence);

 private:
  [[nodiscard]] std::string CheckEmpty(const Keyspace& keys, TimeMs now) const;
  [[nodiscard]] const Keyspace& StateAt(At at);

  const uint32_t databases_;
  std::vector<Record> records_;
  std::map<std::pair<HistoryId, uint64_t>, At> places_;
  std::unique_ptr<Keyspace> reference_;  // the state at reference_at_
  At reference_at_ = kEmpty;
};

}  // namespace cloakroom
