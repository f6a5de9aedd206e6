#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "store/slots/slot_message.h"
#include "store/topology/node_message.h"

namespace cloakroom {

/// Checks that a process keeps to its limit for the bandwidth of moves. It may save up for a
/// second, and overdraw by one message. Small and repeated messages are free, and so are those for
/// which clients wait.
class BandwidthWatch {
 public:
  /// `bytes_per_second` is 0 if there is no limit.
  void SetLimit(uint64_t bytes_per_second) {
    credit_ = credit_max_ = static_cast<int64_t>(bytes_per_second + bytes_per_second / 10);
  }

  /// Takes a message that the process sends. Returns whether it counts against the limit.
  bool Sent(std::string_view bytes) {
    if (bytes.size() < kSmallBytes) return false;
    const Result<NodeMessage> outer = DecodeNodeMessage(bytes);
    if (!outer || outer->kind != NodeMessageKind::kSlots) return false;
    const Result<SlotsMessage> message = DecodeSlotsMessage(outer->payload);
    if (!message || (message->attempt == attempt_ && message->sequence <= sequence_)) return false;
    attempt_ = message->attempt;
    sequence_ = message->sequence;
    if (credit_max_ == 0) return false;
    is_over_ = is_over_ || credit_ - spent_ <= 0;
    spent_ += static_cast<int64_t>(message->ops.size());
    return true;
  }
  /// Lets a millisecond pass.
  void Tick() { credit_ = std::min(credit_ + credit_max_ / 1000, credit_max_); }
  /// Returns false if too much was sent in this turn of the process.
  ///   holds  whether clients wait for slots
  [[nodiscard]] bool EndTurn(bool holds) {
    const int64_t spent = std::exchange(spent_, 0);
    if (!holds) credit_ -= spent;
    return !std::exchange(is_over_, false) || holds;
  }

 private:
  static constexpr size_t kSmallBytes = 4096;

  int64_t credit_max_ = 0;  // a tenth more than the limit, because clocks run fast
  int64_t credit_ = 0;
  int64_t spent_ = 0;  // in this turn
  bool is_over_ = false;
  SlotAttempt attempt_;
  uint64_t sequence_ = 0;
};

}  // namespace cloakroom
