#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace cloakroom {

/// How far the replicas of a primary have come. Replies wait for this under `ack replicas N`. Once
/// N replicas have had a record, that counts for good, whatever happens to their connections.
class ReplicaAcks {
 public:
  /// Notes up to which records the replicas of the primary of `epoch` have come. `applied` has one
  /// number for each replica, in any order, and is sorted. O(n log n).
  void Note(uint64_t epoch, std::vector<uint64_t>& applied);

  /// How many replicas have had record `sequence` of the primary of `epoch`.
  [[nodiscard]] size_t CountAt(uint64_t epoch, uint64_t sequence) const;

 private:
  uint64_t epoch_ = 0;
  std::vector<uint64_t> reached_;  // [n]: the record that n + 1 replicas have had; descending
};

}  // namespace cloakroom
