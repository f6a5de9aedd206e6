#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>

#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// Bounds the time that the event loop spends on verifying the signatures of device proofs. It
/// counts in fixed windows, for the node and for each session.
class ProofLimiter {
 public:
  static constexpr int kOfNodeMax = 10;
  static constexpr TimeMs kNodeWindowMs = 5;
  static constexpr int kOfSessionMax = 20;
  static constexpr TimeMs kSessionWindowMs = 10 * kSecondMs;

  enum class Verdict : uint8_t { kNow, kLater, kRefused };

  /// Counts one verification if the verdict is kNow. `now` is monotonic.
  [[nodiscard]] Verdict Admit(const SessionHandle& session, TimeMs now) {
    if (now >= node_until_) {
      node_until_ = now + kNodeWindowMs;
      of_node_ = 0;
    }
    if (of_node_ == kOfNodeMax) return Verdict::kLater;
    if (now >= sessions_until_) {
      sessions_until_ = now + kSessionWindowMs;
      of_sessions_.clear();
    }
    int& count = of_sessions_[session.bytes];
    if (count == kOfSessionMax) return Verdict::kRefused;
    ++count;
    ++of_node_;
    return Verdict::kNow;
  }

 private:
  int of_node_ = 0;
  TimeMs node_until_ = 0;
  // Verifications per session, bounded by the node's limit.
  absl::btree_map<decltype(SessionHandle::bytes), int> of_sessions_;
  TimeMs sessions_until_ = 0;
};

}  // namespace cloakroom
