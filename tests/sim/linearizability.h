#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cloakroom {

/// What a client knows about one command on one key. A read has only `saw`, and a write only
/// `wrote`. A compare-and-set that has succeeded has both. One that has failed is a read.
struct KeyOperation {
  /// The answer is lost. The command takes effect at any time after it was invoked, or never.
  static constexpr int64_t kNever = INT64_MAX;

  int64_t invoked_ms = 0;
  int64_t answered_ms = kNever;
  std::optional<uint64_t> saw{};    // the value that the key had; 0: it was absent
  std::optional<uint64_t> wrote{};  // not 0, and no other operation writes this value
};

/// Checks that the history of a key, which is absent at first, is linearizable. That is so if the
/// operations have an order in which each sees the value that was written last, and in which none
/// comes before one that was answered before it was invoked. Equal times count as concurrent.
///   returns  the operation for which there is no place, in words; empty: there is such an order
///   cost     linear in the operations, and exponential in those that are concurrent
[[nodiscard]] std::string CheckLinearizable(std::vector<KeyOperation> history);

}  // namespace cloakroom
