#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace cloakroom {

/// Which records a primary's replicas have acknowledged. Updated by Replication, and used to decide
/// when a reply may be sent.
class ReplicaAcks {
 public:
  // Counts for `ack replicas N`. An acknowledgement still counts after its replica disconnects.

  /// Records the replicas' progress in `epoch`. `applied` holds each replica's newest applied
  /// record, in any order, and is sorted in place. O(n log n).
  void Record(uint64_t epoch, std::vector<uint64_t>& applied);
  /// How many replicas have acknowledged record `sequence` in `epoch`.
  [[nodiscard]] size_t CountAt(uint64_t epoch, uint64_t sequence) const;
  void ForgetCounts() { reached_.clear(); }

  // In-sync replicas in a cluster, for AckLevel::kReplicas.

  /// The newest record that all in-sync replicas have. No value if this node is the only one, in
  /// which case no reply waits.
  [[nodiscard]] std::optional<uint64_t> commit_index() const { return commit_index_; }
  void set_commit_index(std::optional<uint64_t> index) { commit_index_ = index; }
  /// If false, a failover could lose record `sequence`, even if some replica has it.
  [[nodiscard]] bool IsCommitted(uint64_t sequence) const {
    return !commit_index_ || *commit_index_ >= sequence;
  }
  /// The newest record that a reply waits for. A replica that is slow to acknowledge it is removed
  /// from the in-sync set sooner.
  [[nodiscard]] uint64_t awaited() const { return awaited_; }
  void set_awaited(uint64_t sequence) { awaited_ = sequence; }
  void Await(uint64_t sequence) { awaited_ = std::max(awaited_, sequence); }
  /// Awaits record `sequence` unless it is committed. Returns whether the caller must wait.
  [[nodiscard]] bool AwaitCommit(uint64_t sequence) {
    if (IsCommitted(sequence)) return false;
    Await(sequence);
    return true;
  }

  // Replicas that hold a read lease, for AckLevel::kReaders.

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
  std::vector<uint64_t> reached_;  // [n]: newest record acknowledged by n + 1 replicas
  std::optional<uint64_t> commit_index_;
  uint64_t awaited_ = 0;
  uint64_t read_index_ = kNoReaders;
  uint64_t session_change_ = 0;
};

}  // namespace cloakroom
