#include "store/replication/persisted_lineage.h"

#include <algorithm>

#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {

PersistedLineage::PersistedLineage(Random& random, Disk* disk, const Shard& shard,
                                   Persistence* persistence)
    : random_(random),
      disk_(disk),
      shard_(shard),
      persistence_(persistence),
      lineage_(Lineage::Of(NewHistoryId(), 1)) {}

HistoryId PersistedLineage::NewHistoryId() {
  HistoryId history{};
  random_.Fill(history.data(), history.size());
  return history;
}

Result<std::optional<ReplicationState>> PersistedLineage::Read() const {
  if (!has_disk()) return std::optional<ReplicationState>();
  return LoadReplicationState(*disk_, persistence_->options().directory);
}

bool PersistedLineage::Resume(const std::optional<ReplicationState>& stored, bool ignore_history) {
  if (!has_disk()) return false;
  if (stored) role_ = stored->role;
  if (stored) ReserveReplicationState(*disk_, persistence_->options().directory);
  if (stored && (ignore_history || stored->log == persistence_->history())) {
    lineage_ = stored->lineage;
    return true;
  }
  lineage_ = Lineage::Of(persistence_->history(), std::max<uint64_t>(shard_.newest().epoch, 1));
  return false;
}

Result<void> PersistedLineage::Set(Lineage lineage, std::optional<FailoverRole> role) {
  const bool keeps = has_disk() && persistence_->options().keeps();
  const bool has_role = has_disk() && (role || role_);
  // Claim the data directory, or other processes would mistake the saved role for their own.
  if (has_role) TRY_VOID(persistence_->Claim());
  if ((keeps || has_role) && !InjectBug(Bug::kForgetsLineage))
    TRY_VOID(SaveReplicationState(*disk_, persistence_->options().directory,
                                  {persistence_->history(), lineage, role}));
  lineage_ = std::move(lineage);
  role_ = std::move(role);
  is_loose_ = has_disk() && !keeps;
  return {};
}

void PersistedLineage::SaveIfLogBegan() {
  if (!is_loose_ || persistence_->log() == nullptr) return;
  is_loose_ = false;
  if (const Result<void> kept = Set(lineage_); !kept)
    Log(LogLevel::kWarning, "After a restart, replicas will need a full resync: {}",
        kept.error().message);
}

Lineage PersistedLineage::Cut() const {
  Lineage lineage = lineage_;
  lineage.CutAfter(shard_.newest().sequence);
  return lineage;
}

uint64_t PersistedLineage::NewestEpoch() const {
  return std::max(shard_.newest().epoch, Cut().newest().epoch);
}

Lineage PersistedLineage::Branch(uint64_t epoch) {
  const uint64_t last = shard_.newest().sequence;
  Lineage lineage = Cut();
  if (!InjectBug(Bug::kKeepsHistoryAtPromotion) || epoch == NewestEpoch())
    lineage.Add({NewHistoryId(), epoch, last + 1});
  // An empty node starts a fresh lineage, because no other node has its initial policy.
  if (last == 0) lineage = Lineage::Of(NewHistoryId(), epoch);
  return lineage;
}

}  // namespace cloakroom
