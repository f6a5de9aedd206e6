#include "store/cluster/slots/move_reports.h"

namespace cloakroom {
namespace {

constexpr int64_t kReportUs = 250'000;
constexpr int64_t kLatelyUs = 3'000'000;

}  // namespace

bool MoveReports::IsDue() const {
  return sent_.empty() || clock_.MonotonicUs() - sent_.back().first >= kReportUs;
}

uint64_t MoveReports::RateBy(uint64_t sent_bytes) {
  const int64_t now_us = clock_.MonotonicUs();
  sent_.emplace_back(now_us, sent_bytes);
  while (now_us - sent_.front().first > kLatelyUs) sent_.pop_front();
  const auto [first_us, first_bytes] = sent_.front();
  if (first_us == now_us) return 0;
  return (sent_bytes - first_bytes) * 1'000'000 / static_cast<uint64_t>(now_us - first_us);
}

std::vector<SlotsReport> MoveReports::Newest() const {
  std::vector<SlotsReport> reports;
  for (const auto& [shard, received] : received_)
    if (clock_.MonotonicUs() - received.first <= kLatelyUs) reports.push_back(received.second);
  return reports;
}

}  // namespace cloakroom
