#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/dispatch/sessions/undelivered_token.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/cluster/rows/delivery.h"

namespace cloakroom {

/// A reply that is held until enough replicas have applied its record, or until other shards have
/// received its change. On timeout an error replaces it.
struct ReplicaHold {
  size_t from = 0;  // begin and end of the reply in the output
  size_t to = 0;
  size_t replicas = 0;
  uint64_t epoch = 0;  // the record's epoch
  uint64_t sequence = 0;
  TimeMs timeout_ms = 0;
  int64_t until_us = 0;  // when the wait ends, by the monotonic clock
  UndeliveredToken undelivered;
  // Set when the wait has failed.
  std::string error;
  uint64_t undo_record = 0;  // the record that undoes the login of `undelivered`; 0: none
  DeliveryPtr delivery{};    // the wait for other shards; nullptr: it waits for replicas
};

/// One connection's ReplicaHolds in reply order, with their offsets in its OutputBuffer.
class ReplicaHolds {
 public:
  /// Returns no value to keep holding a reply, "" to release it, or an error to replace it.
  using Verdict = FunctionRef<std::optional<std::string>(ReplicaHold& hold)>;

  void Add(ReplicaHold hold) { waiting_.push_back(std::move(hold)); }
  /// Calls `verdict` on each reply in order until one must wait. Returns whether any still waits.
  bool CheckAcks(Verdict verdict);
  /// The length of the output before the first reply that still waits.
  [[nodiscard]] size_t Releasable(size_t output_bytes) const {
    return waiting_.empty() ? output_bytes : waiting_.front().from;
  }
  /// Replaces the failed replies in the first `ready` bytes of `text` with their errors. Returns
  /// the new length of that prefix. O(text) if there are errors.
  [[nodiscard]] size_t PutErrors(std::string& text, size_t ready);
  /// Adjusts all offsets after the first `bytes` of the output were sent.
  void Left(size_t bytes);
  /// After a disconnect, moves the replies that carry a new token to `into`. Their logins may still
  /// have to be undone.
  void TakeUndelivered(std::vector<ReplicaHold>& into);

  [[nodiscard]] bool empty() const { return waiting_.empty() && failed_.empty(); }
  [[nodiscard]] size_t memory_bytes() const { return waiting_.capacity() * sizeof(ReplicaHold); }

 private:
  struct Failed {
    size_t from;
    size_t to;
    std::string error;
  };
  std::vector<Failed> failed_;  // these precede all waiting replies
  std::vector<ReplicaHold> waiting_;
};

}  // namespace cloakroom
