#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/dispatch/undelivered_token.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/cluster/rows/delivery.h"

namespace cloakroom {

/// A reply that waits until enough replicas have applied a record, or other shards its change. If
/// they do not in time, an error replaces it.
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
  DeliveryPtr delivery{};    // nullptr: it waits for replicas
};

/// The replies of one connection that wait for replicas, in order. It knows where they are in the
/// text of the OutputBuffer.
class ReplicaHolds {
 public:
  /// Decides about a reply. nullopt: it must wait. An empty string: it may leave. Any other string
  /// is an error that replaces it.
  using Verdict = FunctionRef<std::optional<std::string>(ReplicaHold& hold)>;

  void Add(ReplicaHold hold) { waiting_.push_back(std::move(hold)); }
  /// Asks for verdicts in order, until a reply must wait. Returns whether there is one.
  bool CheckAcks(Verdict verdict);
  /// How much of the output may leave, as far as replicas are concerned.
  [[nodiscard]] size_t Releasable(size_t output_bytes) const {
    return waiting_.empty() ? output_bytes : waiting_.front().from;
  }
  /// Replaces replies by errors in the first `ready` bytes of `text`, which are about to leave.
  /// Returns the new length of that part. O(text) if there are errors.
  [[nodiscard]] size_t PutErrors(std::string& text, size_t ready);
  /// Adjusts all positions, because the first `bytes` of the output have left.
  void Left(size_t bytes);
  /// Moves the replies with a new token to `into`, because the client has gone. What is to be done
  /// about the tokens does not depend on the client.
  void TakeUndelivered(std::vector<ReplicaHold>& into);

  [[nodiscard]] bool empty() const { return waiting_.empty() && failed_.empty(); }
  [[nodiscard]] size_t memory_bytes() const { return waiting_.capacity() * sizeof(ReplicaHold); }

 private:
  struct Failed {
    size_t from;
    size_t to;
    std::string error;
  };
  std::vector<Failed> failed_;  // these stand before all that wait
  std::vector<ReplicaHold> waiting_;
};

}  // namespace cloakroom
