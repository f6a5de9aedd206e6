#include "store/shard/history_evictor.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/sessions/session_space.h"

namespace cloakroom {

bool HistoryEvictor::HasRecords() const { return keys_.sessions().history().bytes() > 0; }

bool HistoryEvictor::DropFirst(HistoryRank rank, FunctionRef<void(const EndedSession&)> drop) {
  const std::optional<std::string> record = keys_.sessions().history().First(rank);
  if (!record) return false;
  ++counters_.records;
  if (rank == HistoryRank::kRevocation) ++counters_.revocations;
  drop(ViewEnded(*record));
  budget_.Measured(keys_.Use());
  return true;
}

bool HistoryEvictor::Evict(HistoryRank rank, Commit commit) {
  return DropFirst(rank, [&](const EndedSession& record) {
    Add(batch_, SessionForgetOp{record.ns, record.user, record.handle});
    if (record.until != 0) Add(batch_, record.AsLoss());
    commit(batch_);
  });
}

void HistoryEvictor::SampleBuffers(TimeMs steady_ms, bool is_loading) {
  period_bytes_ = std::min(period_bytes_, budget_.outside());
  if (is_loading || steady_ms < period_end_ms_) return;
  lasting_bytes_ = std::exchange(period_bytes_, budget_.outside());
  period_end_ms_ = steady_ms + kSecondMs;
}

bool HistoryEvictor::EvictLocally(const Allowance& allowance, size_t bytes_max) {
  SessionHistory& history = keys_.sessions().history();
  const auto drop = [&history](const EndedSession& record) {
    history.Forget({record.ns, record.user, record.handle});
    if (record.until != 0) history.Add(EncodeEnded(record.AsLoss()), 0);
  };
  const size_t allowed =
      allowance.excess_bytes + budget_.outside() - std::min(budget_.outside(), lasting_bytes_);
  for (const size_t before = history.bytes(); budget_.Excess() > allowed;) {
    if (before - history.bytes() >= bytes_max) return false;
    if (DropFirst(HistoryRank::kOrdinary, drop)) continue;
    const size_t excess = std::min(budget_.Excess() - allowed, history.bytes());
    if (excess <= allowance.revocation_bytes) break;
    DropFirst(HistoryRank::kRevocation, drop);
  }
  return true;
}

}  // namespace cloakroom
