#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "redis_compat/dispatch/sessions/undelivered_token.h"
#include "store/cluster/rows/delivery.h"
#include "store/op/session_policy.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// What a command's reply must wait for: an AckLevel for all of it, and acknowledgements from
/// replicas or other shards for parts. All commands of an EXEC or script share one demand.
class AckDemand {
 public:
  /// A waiting reply and its byte range in the output. EXEC may have several.
  struct Awaited {
    size_t from = 0;
    size_t to = 0;
    size_t replicas = 0;
    TimeMs timeout_ms = 0;  // 0 means no timeout
    UndeliveredToken undelivered;
    DeliveryPtr delivery{};  // set if the reply waits for other shards instead of replicas
  };

  /// Clears the previous command's demand.
  void Reset() {
    if (asked_) [[unlikely]] {
      asked_.reset();
      awaited_.clear();
    }
    sync_for_ = SyncFor::kReply;
    unasked_ = awaits_readers_ = false;
  }
  /// Records a write and the level that its policy requires: see CommandContext::ack.
  void RecordChange(const std::optional<AckLevel>& ack) {
    if (ack) [[unlikely]]
      AskFor(*ack);
    else
      unasked_ = true;
  }
  /// Raises the level. Neither kDisk nor kReplicas includes the other: together they give kSafe.
  void AskFor(AckLevel level) {
    const auto [low, high] = std::minmax({asked_.value_or(level), level});
    asked_ = low == AckLevel::kDisk && high == AckLevel::kReplicas ? AckLevel::kSafe : high;
  }
  /// Whether a level was requested. If not, the server's default applies and `awaited` is empty.
  [[nodiscard]] bool asks() const { return asked_.has_value(); }
  /// The level for the reply, given the server's default level `usual`.
  [[nodiscard]] AckLevel Level(AckLevel usual) const {
    return unasked_ ? std::max(usual, asked_.value_or(usual)) : asked_.value_or(usual);
  }

  /// Keeps this reply's fsync from delaying other clients' reads and writes.
  void SyncInBackground() { sync_for_ = SyncFor::kBackground; }
  [[nodiscard]] SyncFor sync_for() const { return sync_for_; }

  /// Makes the whole reply wait until the latest session change has reached AckLevel::kReaders.
  void AwaitReaders() { awaits_readers_ = true; }
  [[nodiscard]] bool awaits_readers() const { return awaits_readers_; }

  /// Clears the previous handler's token. Called before each handler.
  void ForgetToken() { undelivered_.operation = nullptr; }
  /// Called by a handler whose reply waits for replicas and holds a new token.
  void SetNewToken(const UndeliveredToken& undelivered) { undelivered_ = undelivered; }
  /// Makes the reply that was just written wait for replicas, and for the server's `usual` level.
  void Await(const SessionPolicy& policy, AckLevel usual, size_t from, size_t to);
  /// Makes the reply that was just written wait for other shards. Precondition: asks().
  void Await(DeliveryPtr delivery, TimeMs timeout_ms, size_t from, size_t to) {
    awaited_.push_back({from, to, 0, timeout_ms, {}, std::move(delivery)});
  }
  /// Called by a handler that cannot be suspended, and whose reply must wait for Delivery::poll.
  void SetPolled(DeliveryPtr delivery) { polled_ = std::move(delivery); }
  /// Makes the reply that was just written wait for the delivery given to SetPolled.
  void AwaitPolled(AckLevel usual, TimeMs timeout_ms, size_t from, size_t to) {
    asked_ = asked_.value_or(usual);
    Await(std::move(polled_), timeout_ms, from, to);
  }
  /// Adjusts the ranges after `bytes` were inserted into the output at `at`.
  void Shift(size_t at, size_t bytes);
  /// Merges the waiting replies from index `before` on into one, because a script's reply waits
  /// for those of its commands. New tokens are never undone, since the script may have used them.
  void Merge(size_t before, size_t from, size_t to);
  /// Called when the reply is dropped.
  void ForgetAwaited() { awaited_.clear(); }
  /// The parts of the reply that are waiting, in order.
  [[nodiscard]] const std::vector<Awaited>& awaited() const { return awaited_; }

 private:
  std::optional<AckLevel> asked_;
  bool unasked_ = false;  // whether any write uses the server's default ack level
  bool awaits_readers_ = false;
  SyncFor sync_for_ = SyncFor::kReply;
  std::vector<Awaited> awaited_;  // non-empty only if asked_ is set
  UndeliveredToken undelivered_;  // the new token in the handler's reply
  DeliveryPtr polled_;
};

}  // namespace cloakroom
