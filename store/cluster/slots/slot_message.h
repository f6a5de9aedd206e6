#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

// The messages of slot migration. See PROTOCOL.md for the rules.

/// Identifies one attempt to hand over some slots.
struct SlotAttempt {
  ShardId from = kNoShard;
  uint64_t epoch = 0;     // of the sending primary
  uint64_t to_epoch = 0;  // of the receiving primary
  uint64_t number = 0;    // of the transfer in the topology
  uint64_t attempt = 0;   // increases when the sender starts over
  friend bool operator==(const SlotAttempt&, const SlotAttempt&) = default;
  /// Whether `a` is the earlier of two attempts.
  friend bool operator<(const SlotAttempt& a, const SlotAttempt& b) {
    const auto order = [](const SlotAttempt& each) {
      return std::tie(each.from, each.epoch, each.to_epoch, each.number, each.attempt);
    };
    return order(a) < order(b);
  }
};

/// A chunk of the slots' data.
struct SlotsMessage {
  SlotAttempt attempt;
  uint64_t sequence = 0;  // 1, 2, 3, ...
  TimeMs now = 0;         // the sender's store time, the base of the times in `ops`
  std::string_view ops;
  TimeMs wall = 0;       // the sender's wall clock at `now`
  bool goes_on = false;  // `ops` ends within an op, whose rest follows in the next message
  bool hurries = false;  // urgent: clients wait for the slots, or outpace the copy
  bool holds = false;    // the initial copy is done, and the slots are held
};

/// The progress that a sending shard reports to all nodes, for display.
struct SlotsReport {
  ShardId from = kNoShard;
  ShardId to = kNoShard;
  uint64_t bytes_left = 0;  // an estimate, for all slots that `from` has yet to hand over
  uint64_t bytes_per_second = 0;
  bool is_full = false;  // `to` is out of memory or disk space
  friend bool operator==(const SlotsReport&, const SlotsReport&) = default;
};

struct SlotsAnswer {
  enum class State : uint8_t {
    kOk = 0,
    kAnew = 1,  // the receiver has discarded its data, so the sender must start over
    kFull = 2,  // the receiver is out of memory or disk space
  };
  SlotAttempt attempt;
  State state = State::kOk;
  uint64_t taken = 0;  // the newest message that was applied
  uint64_t safe = 0;   // the newest one that has reached AckLevel::kSafe
};

[[nodiscard]] std::string Encode(const SlotsMessage& message);
[[nodiscard]] std::string Encode(const SlotsAnswer& answer);
[[nodiscard]] std::string Encode(const SlotsReport& report);
/// The results point into `bytes`. Malformed input fails with kDamaged.
[[nodiscard]] Result<SlotsMessage> DecodeSlotsMessage(std::string_view bytes);
[[nodiscard]] Result<SlotsAnswer> DecodeSlotsAnswer(std::string_view bytes);
[[nodiscard]] Result<SlotsReport> DecodeSlotsReport(std::string_view bytes);

}  // namespace cloakroom
