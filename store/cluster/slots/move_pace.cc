#include "store/cluster/slots/move_pace.h"

#include <algorithm>
#include <utility>

namespace cloakroom {
namespace {

// A node has clients if it takes so many requests a second. Monitoring does not count then.
constexpr int64_t kRequestsMin = 500;
constexpr int64_t kCountUs = 100'000;
constexpr double kSavedS = 0.05;  // bandwidth that was not used is kept for so long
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

bool MovePace::MaySend() {
  if (bandwidth_ == 0) return true;
  const int64_t now_us = clock_.MonotonicUs();
  const auto passed_us = static_cast<double>(now_us - std::exchange(refilled_us_, now_us));
  const auto bandwidth = static_cast<double>(bandwidth_);
  bytes_ = std::min(bytes_ + bandwidth * passed_us / 1e6, bandwidth * kSavedS);
  return bytes_ >= 0;
}

void MovePace::Sent(size_t size_bytes) {
  if (bandwidth_ != 0) bytes_ -= static_cast<double>(size_bytes);
}

size_t MovePace::MessageBytes(bool hurries) const {
  return (has_clients_ && !hurries) || (bandwidth_ != 0 && bandwidth_ < 100 * kLargeBytes)
             ? kSmallBytes
             : kLargeBytes;
}

}  // namespace cloakroom
