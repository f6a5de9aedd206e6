#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "redis_compat/dispatch/undelivered_token.h"
#include "store/cluster/rows/delivery.h"
#include "store/op/session_policy.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// What policies ask for before the reply to a command may leave: an AckLevel, and acknowledgements
/// of replicas for parts of the reply. All commands of an EXEC or a script add to one demand.
class AckDemand {
 public:
  /// A reply that waits for replicas, and where it stands in the output. EXEC may have several.
  struct Awaited {
    size_t from = 0;
    size_t to = 0;
    size_t replicas = 0;
    TimeMs timeout_ms = 0;  // 0: no limit
    UndeliveredToken undelivered;
    DeliveryPtr delivery{};  // if it waits for other shards instead
  };

  /// Forgets the demand of the last command.
  void Reset() {
    if (asked_) [[unlikely]] {
      asked_.reset();
      awaited_.clear();
      sync_for_ = SyncFor::kReply;
    }
    unasked_ = awaits_readers_ = false;
  }
  /// Notes a change, and the level that its policy asks for: see CommandContext::ack.
  void NoteChange(const std::optional<AckLevel>& ack) {
    if (ack) [[unlikely]]
      AskFor(*ack);
    else
      unasked_ = true;
  }
  /// Adds to the demand. Neither kDisk nor kReplicas includes the other: together they are kSafe.
  void AskFor(AckLevel level) {
    const auto [low, high] = std::minmax({asked_.value_or(level), level});
    asked_ = low == AckLevel::kDisk && high == AckLevel::kReplicas ? AckLevel::kSafe : high;
  }
  /// Whether anything is asked for. If not, the server's usual level holds, and nothing is awaited.
  [[nodiscard]] bool asks() const { return asked_.has_value(); }
  /// The level for the reply, if the server's usual one is `usual`.
  [[nodiscard]] AckLevel Level(AckLevel usual) const {
    return unasked_ ? std::max(usual, asked_.value_or(usual)) : asked_.value_or(usual);
  }

  /// Keeps the sync that this reply asks for from delaying the writes of other clients.
  ///   precondition  the reply asks for a level
  void SyncInBackground() { sync_for_ = SyncFor::kBackground; }
  [[nodiscard]] SyncFor sync_for() const { return sync_for_; }

  /// Makes the whole reply wait until the newest change of a session has reached
  /// AckLevel::kReaders.
  void AwaitReaders() { awaits_readers_ = true; }
  [[nodiscard]] bool awaits_readers() const { return awaits_readers_; }

  /// Called before each handler.
  void ForgetToken() { undelivered_.verb = nullptr; }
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
  /// Makes the reply that this handler has just written wait.
  void AwaitPolled(AckLevel usual, TimeMs timeout_ms, size_t from, size_t to) {
    asked_ = asked_.value_or(usual);
    Await(std::move(polled_), timeout_ms, from, to);
  }
  /// Called when `bytes` were inserted into the output at `at`.
  void Shift(size_t at, size_t bytes);
  /// Joins all waiting replies but the first `before` into one, because a script's reply waits for
  /// those of its commands. Only the script knows what it did with a token, so nothing is undone.
  void Merge(size_t before, size_t from, size_t to);
  /// Called when the reply is dropped.
  void ForgetAwaited() { awaited_.clear(); }
  /// The parts of the reply that wait for replicas, in order.
  [[nodiscard]] const std::vector<Awaited>& awaited() const { return awaited_; }

 private:
  std::optional<AckLevel> asked_;
  bool unasked_ = false;  // whether a change was made for which no policy asks anything
  bool awaits_readers_ = false;
  SyncFor sync_for_ = SyncFor::kReply;
  std::vector<Awaited> awaited_;  // if there are any, asked_ is set
  UndeliveredToken undelivered_;  // the new token in the handler's reply
  DeliveryPtr polled_;
};

}  // namespace cloakroom
