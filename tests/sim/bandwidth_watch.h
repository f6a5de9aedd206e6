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
  explicit BandwidthWatch(uint64_t bytes_per_second = 0)
      : credit_max_(static_cast<int64_t>(bytes_per_second + bytes_per_second / 10)),
        credit_(credit_max_) {}

  /// Takes a message that the process sends. Returns whether it counts against the limit.
  bool Sent(std::string_view bytes) {
    if (credit_max_ == 0 || bytes.size() < kSmallBytes) return false;
    const Result<NodeMessage> outer = DecodeNodeMessage(bytes);
    if (!outer || outer->kind != NodeMessageKind::kSlots) return false;
    const Result<SlotsMessage> message = DecodeSlotsMessage(outer->payload);
    if (!message || (message->attempt == attempt_ && message->sequence <= sequence_)) return false;
    attempt_ = message->attempt;
    sequence_ = message->sequence;
    is_over_ = is_over_ || credit_ - spent_ <= 0;
    spent_ += static_cast<int64_t>(message->ops.size());
    return true;
  }
  /// Ends a millisecond. Returns false if too much was sent in it.
  ///   holds  whether clients wait for slots
  [[nodiscard]] bool Tick(bool holds) {
    const int64_t spent = std::exchange(spent_, 0);
    credit_ = std::min(credit_ - (holds ? 0 : spent) + credit_max_ / 1000, credit_max_);
    return !std::exchange(is_over_, false) || holds;
  }

 private:
  static constexpr size_t kSmallBytes = 4096;

  int64_t credit_max_;  // a tenth more than the limit, because clocks run fast
  int64_t credit_;
  int64_t spent_ = 0;  // in this millisecond
  bool is_over_ = false;
  SlotAttempt attempt_;
  uint64_t sequence_ = 0;
};

}  // namespace cloakroom
