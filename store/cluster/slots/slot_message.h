#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

// What two shards say to each other while slots go from one to the other. PROTOCOL.md has the
// rules.

/// Names one attempt to hand over some slots.
struct SlotAttempt {
  ShardId from = kNoShard;
  uint64_t epoch = 0;     // of the primary that sends
  uint64_t to_epoch = 0;  // of the primary that receives
  uint64_t number = 0;    // of the transfer in the topology
  uint64_t attempt = 0;   // counts how often the sender has begun anew
  friend bool operator==(const SlotAttempt&, const SlotAttempt&) = default;
  /// Whether `a` is the earlier of two attempts.
  friend bool operator<(const SlotAttempt& a, const SlotAttempt& b) {
    const auto order = [](const SlotAttempt& each) {
      return std::tie(each.from, each.epoch, each.to_epoch, each.number, each.attempt);
    };
    return order(a) < order(b);
  }
};

/// A part of what the slots hold.
struct SlotsMessage {
  SlotAttempt attempt;
  uint64_t sequence = 0;  // 1, 2, 3, ...
  TimeMs now = 0;         // the sender's store time, to which the times in `ops` belong
  std::string_view ops;
  TimeMs wall = 0;       // the sender's wall clock at `now`
  bool goes_on = false;  // `ops` ends within an op, whose rest follows in the next message
  bool hurries = false;  // clients wait for the slots, or change them faster than they are sent
  bool holds = false;    // all was said once, and the slots are held for the last changes
};

/// What a shard that hands over slots tells all nodes, for people.
struct SlotsReport {
  ShardId from = kNoShard;
  ShardId to = kNoShard;
  uint64_t bytes_left = 0;  // an estimate, for all slots that `from` has yet to hand over
  uint64_t bytes_per_second = 0;
  bool is_full = false;  // `to` has no memory or disk space
  friend bool operator==(const SlotsReport&, const SlotsReport&) = default;
};

struct SlotsAnswer {
  enum class State : uint8_t {
    kOk = 0,
    kAnew = 1,  // the receiver has given up what it had, so all must be sent again
    kFull = 2,  // there is no memory or disk space
  };
  SlotAttempt attempt;
  State state = State::kOk;
  uint64_t taken = 0;  // the newest message that was applied
  uint64_t safe = 0;   // the newest one that has reached AckLevel::kSafe
};

[[nodiscard]] std::string Encode(const SlotsMessage& message);
[[nodiscard]] std::string Encode(const SlotsAnswer& answer);
[[nodiscard]] std::string Encode(const SlotsReport& report);
/// Read what Encode has made. Views point into `bytes`.
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<SlotsMessage> DecodeSlotsMessage(std::string_view bytes);
[[nodiscard]] Result<SlotsAnswer> DecodeSlotsAnswer(std::string_view bytes);
[[nodiscard]] Result<SlotsReport> DecodeSlotsReport(std::string_view bytes);

}  // namespace cloakroom
