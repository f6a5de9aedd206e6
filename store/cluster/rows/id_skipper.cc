#include "store/cluster/rows/id_skipper.h"

#include <utility>

#include "store/base/log.h"
#include "store/rows/ids.h"

namespace cloakroom {

Result<std::optional<int64_t>> IdSkipper::FloorFor(uint64_t client) {
  if (!is_due() && !is_due_anywhere_) return floor_;
  if (context_.NowUs() < deadlines_us_.try_emplace(client, context_.DeadlineUs()).first->second)
    return std::nullopt;
  return Fail(Code::kVerbatim,
              "TRYAGAIN Data was lost, and not all shards have reported their highest ids yet");
}

void IdSkipper::OnTopologyChanged(const Topology& newest) {
  const TopologyShard* const own = newest.ShardWith(context_.peers.node);
  shard_ = own == nullptr ? kNoShard : own->id;
  const std::optional<IdSkip> due = DueIdSkip(newest, shard_);
  if (std::exchange(due_, due) != due) run_.reset();
  is_due_anywhere_ = IsAnyIdSkipDue(newest) && !InjectBug(Bug::kIssuesIdsEarly);
  floor_ = IdFloor(newest);
  if (due_) rollback_.reset();
  for (const auto& [client, deadline_us] : deadlines_us_) context_.woken.insert(client);
  const std::string warning = TableCheckWarning(newest);
  if (std::exchange(logged_warning_, warning) != warning && !warning.empty())
    LogLine(LogLevel::kWarning, warning);
}

bool IdSkipper::Step(bool serves) {
  const Shard& shard = context_.shard;
  if (rollback_ && shard.following() && shard.newest().sequence != rollback_->sequence)
    rollback_.reset();  // Another node has become the primary, and its state is authoritative.
  for (const auto& [client, deadline_us] : deadlines_us_)
    if (context_.NowUs() >= deadline_us) context_.woken.insert(client);
  if (!serves || !due_) return false;
  if (!run_) run_ = Run();
  if (run_->stage == Run::Stage::kScanning) {
    if (run_->scan.Step(context_.keys(), shard.now())) return true;
    run_->unwritten = run_->scan.Skipped(due_->margin);
    run_->stage = Run::Stage::kWriting;
  }
  if (run_->stage != Run::Stage::kWriting || !context_.MayLog()) return false;
  WriteSome(*run_);
  return true;
}

void IdSkipper::WriteSome(Run& run) {
  constexpr int kSequencesPerRecord = 64;
  WriteBatch batch;
  for (int i = 0; i < kSequencesPerRecord && !run.unwritten.empty(); ++i) {
    const auto sequence = run.unwritten.extract(run.unwritten.begin());
    // Update only stored id sequences. A new sequence starts above the minimum for new ids anyway.
    const RowKey key = SequenceKey(sequence.key());
    if (context_.Serves(key.slot()) && key.Find(context_.keys()) != nullptr)
      SkipIds(context_.keys(), sequence.key(), sequence.mapped(), batch);
  }
  context_.shard.Commit(batch);
  if (!run.unwritten.empty()) return;
  run.record = context_.Await(AckLevel::kSafe);
  run.stage = Run::Stage::kSyncing;
}

bool IdSkipper::Change(Topology& next) {
  if (rollback_) {
    // Every shard must report its ids, because a shard that starts later may refer to higher ones.
    for (const TopologyShard& shard : next.shards)
      SetIdSkip(next, shard.id, IdSkip{rollback_->margin, next.shards.size() > 1});
    return true;
  }
  if (!run_ || run_->stage != Run::Stage::kSyncing ||
      !context_.shard.HasReached(AckLevel::kSafe, run_->record))
    return false;
  DCHECK(due_.has_value());
  RaiseIdFloor(next, run_->scan.Floor(due_->margin));
  if (due_->needs_table_check)
    for (const std::string& table : run_->scan.tables()) RequireTableCheck(next.settings, table);
  SetIdSkip(next, shard_, std::nullopt);
  return true;
}

}  // namespace cloakroom
