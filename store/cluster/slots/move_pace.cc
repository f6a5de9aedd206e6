#include "store/cluster/slots/move_pace.h"

#include <algorithm>
#include <utility>

namespace cloakroom {
namespace {

// A node counts as serving clients at this many requests per second, which monitoring alone does
// not reach.
constexpr int64_t kRequestsMin = 500;
constexpr int64_t kCountUs = 100'000;
// The fraction of its time that a node serving clients spends on slot migration. Idle time would be
// a poor guide, because migration also loads the logs and replicas of both shards.
constexpr double kShare = 0.15;
// Slot migration can save up unused CPU time for at most two timer ticks.
constexpr double kSavedUs = 300;
constexpr double kSavedS = 0.05;  // Unused bandwidth accumulates for at most this many seconds.
constexpr size_t kSmallBytes = size_t{8} << 10;
constexpr size_t kLargeBytes = size_t{64} << 10;

}  // namespace

void MovePace::SetBandwidth(uint64_t bytes_per_second) {
  if (std::exchange(bandwidth_, bytes_per_second) != bytes_per_second) bytes_ = 0;
}

void MovePace::Served(size_t requests, int64_t now_us) {
  requests_ += requests;
  const int64_t span_us = now_us - counted_us_;
  if (span_us < kCountUs) return;
  has_clients_ = static_cast<int64_t>(requests_) * 1'000'000 >= kRequestsMin * span_us;
  requests_ = 0;
  counted_us_ = now_us;
}

bool MovePace::MayWork() {
  const int64_t now_us = clock_.MonotonicUs();
  const auto passed_us = static_cast<double>(now_us - std::exchange(refilled_us_, now_us));
  const auto bandwidth = static_cast<double>(bandwidth_);
  bytes_ = std::min(bytes_ + bandwidth * passed_us / 1e6, bandwidth * kSavedS);
  const auto haste = static_cast<double>(1 << haste_);
  time_us_ = has_clients_ ? std::min(time_us_ + passed_us * kShare * haste, kSavedUs * haste) : 0;
  return time_us_ >= 0;
}

void MovePace::Worked(int64_t duration_us) {
  // Cap the time charged for one step, because the process may have been suspended during it.
  constexpr int64_t kStepUsMax = 2000;
  if (has_clients_) time_us_ -= static_cast<double>(std::min(duration_us, kStepUsMax));
}

void MovePace::Sent(size_t size_bytes) {
  if (bandwidth_ != 0) bytes_ -= static_cast<double>(size_bytes);
}

size_t MovePace::message_bytes() const {
  return (has_clients_ && haste_ == 0) || (bandwidth_ != 0 && bandwidth_ < 100 * kLargeBytes)
             ? kSmallBytes
             : kLargeBytes;
}

}  // namespace cloakroom
