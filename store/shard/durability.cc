#include "store/shard/durability.h"

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

void Durability::SetJournal(GroupCommit* journal, AckLevel promised) {
  journal_ = journal;
  set_promised(promised);
}

void Durability::set_promised(AckLevel promised) {
  CHECK(journal_ != nullptr || promised == AckLevel::kMemory);
  promised_ = promised;
}

uint64_t Durability::Reached(AckLevel level) const {
  const bool none = journal_ == nullptr || (disk_incomplete_ && !InjectBug(Bug::kCountsVoidDisk));
  return none ? 0 : journal_->Reached(level);
}

void Durability::NeedDisk(uint64_t sequence, SyncFor waiter) {
  if (journal_ != nullptr) journal_->NeedDisk(sequence, waiter);
}

bool Durability::IsOutOfSpace() const { return journal_ != nullptr && journal_->IsOutOfSpace(); }

bool Durability::AwaitsSync() const { return journal_ != nullptr && journal_->AwaitsSync(); }

bool Durability::CanAccept(uint64_t bytes, LogUse use) const {
  if (snapshots_fail_ && use != LogUse::kLogout) return false;
  return journal_ == nullptr || journal_->CanAccept(bytes, use);
}

bool Durability::Refuses() const {
  return snapshots_fail_ || (journal_ != nullptr && !journal_->refusal().empty());
}

Error Durability::refusal() const {
  if (snapshots_fail_ || journal_ == nullptr) return {Code::kImagesFail, ""};
  return {Code::kRefused, journal_->refusal()};
}

LogSpace Durability::ReserveLogSpace(uint64_t bytes) {
  return journal_ == nullptr ? LogSpace::kYes : journal_->ReserveSpace(bytes);
}

std::string Durability::log_denial() const {
  const std::string reason = journal_ == nullptr ? "" : journal_->denied_reason();
  return reason.empty() ? "it is short of space" : reason;
}

bool Durability::Congested() const { return journal_ != nullptr && journal_->Congested(); }

}  // namespace cloakroom
