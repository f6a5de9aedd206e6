#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace cloakroom {

/// How far the replicas of a primary have come. Replication keeps it true, and replies wait for it.
class ReplicaAcks {
 public:
  // Counts, for `ack replicas N`. Once N replicas have had a record, that counts for good, whatever
  // happens to their connections.

  /// Notes up to which records the replicas of the primary of `epoch` have come. `applied` has one
  /// number for each replica, in any order, and is sorted. O(n log n).
  void Note(uint64_t epoch, std::vector<uint64_t>& applied);
  /// How many replicas have had record `sequence` of the primary of `epoch`.
  [[nodiscard]] size_t CountAt(uint64_t epoch, uint64_t sequence) const;
  void ForgetCounts() { reached_.clear(); }

  // The replicas that are in step, in a cluster. AckLevel::kReplicas depends on them.

  /// Up to which record all of them have everything. No value: there is none besides this node's,
  /// and no reply waits for one.
  [[nodiscard]] std::optional<uint64_t> commit_index() const { return commit_index_; }
  void set_commit_index(std::optional<uint64_t> index) { commit_index_ = index; }
  /// False: a failover could lose record `sequence`, though a replica may have it.
  [[nodiscard]] bool IsCommitted(uint64_t sequence) const {
    return !commit_index_ || *commit_index_ >= sequence;
  }
  /// The last record for which a reply waits. A replica that is late with it is struck out sooner.
  [[nodiscard]] uint64_t awaited() const { return awaited_; }
  void set_awaited(uint64_t sequence) { awaited_ = sequence; }
  /// Raises awaited() to `sequence`.
  void Await(uint64_t sequence) { awaited_ = std::max(awaited_, sequence); }
  /// Awaits record `sequence` unless it is committed. Returns whether the caller must wait.
  [[nodiscard]] bool AwaitCommit(uint64_t sequence) {
    if (IsCommitted(sequence)) return false;
    Await(sequence);
    return true;
  }

  // The replicas that hold a read lease. AckLevel::kReaders depends on them.

  static constexpr uint64_t kNoReaders = UINT64_MAX;
  /// No replica answers a session read from a state older than this record.
  [[nodiscard]] uint64_t read_index() const { return read_index_; }
  void set_read_index(uint64_t index) {
    read_index_ = index;
    if (!has_readers()) session_change_ = 0;
  }
  [[nodiscard]] bool has_readers() const { return read_index_ != kNoReaders; }
  /// The newest record that has changed a session. It is tracked only while there are readers.
  [[nodiscard]] uint64_t session_change() const { return session_change_; }
  void set_session_change(uint64_t sequence) { session_change_ = sequence; }
  /// Whether a replica may still show a session as it was before session_change().
  [[nodiscard]] bool readers_lag() const { return session_change_ > read_index_; }

 private:
  uint64_t epoch_ = 0;
  std::vector<uint64_t> reached_;  // [n]: the record that n + 1 replicas have had; descending
  std::optional<uint64_t> commit_index_;
  uint64_t awaited_ = 0;
  uint64_t read_index_ = kNoReaders;
  uint64_t session_change_ = 0;
};

}  // namespace cloakroom
