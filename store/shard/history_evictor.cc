#include "store/shard/history_evictor.h"

#include <algorithm>
#include <optional>
#include <string>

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

bool HistoryEvictor::EvictLocally(const Allowance& allowance, size_t bytes_max) {
  SessionHistory& history = keys_.sessions().history();
  const auto drop = [&history](const EndedSession& record) {
    history.Forget({record.ns, record.user, record.handle});
    if (record.until != 0) history.Add(EncodeEnded(record.AsLoss()), 0);
  };
  for (const size_t before = history.bytes(); budget_.Excess() > allowance.excess_bytes;) {
    if (before - history.bytes() >= bytes_max) return false;
    if (DropFirst(HistoryRank::kOrdinary, drop)) continue;
    const size_t excess = std::min(budget_.Excess() - allowance.excess_bytes, history.bytes());
    if (excess <= allowance.revocation_bytes) break;
    DropFirst(HistoryRank::kRevocation, drop);
  }
  return true;
}

}  // namespace cloakroom
