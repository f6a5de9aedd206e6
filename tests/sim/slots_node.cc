#include "tests/sim/slots_node.h"

#include <algorithm>
#include <utility>

#include "store/node/store_clock.h"

namespace cloakroom {

std::vector<DataLog::At> DataLog::After(At log, At from) const {
  std::vector<At> found;
  for (; log != from && log != kEmpty; log = records_[log].before) found.push_back(log);
  std::reverse(found.begin(), found.end());
  return found;
}

SlotsNode::SlotsNode(DataLog& its_records, uint64_t seed) : SimHost(seed), records(its_records) {
  // The store times of two shards have nothing in common.
  clock.JumpWall(static_cast<TimeMs>(random.Below(100'000'000)));
}

Result<void> SlotsNode::Start(const ClusterMember::Options& options, ClusterMember::Events events,
                              const SlotMoves::Options& its_moves) {
  leads = begun = failed = serves_ = false;
  follows = kNoNode;
  options_ = its_moves;
  TRY(member, ClusterMember::Start({clock, loop, disk, random}, options, std::move(events)));
  Load();
  member->Begin(*this, true);
  return {};
}

/// Makes the state that the log leads to.
void SlotsNode::Load() {
  logins.reset();
  moves.reset();
  shard = std::make_unique<Shard>(clock, random,
                                  Shard::Options{.databases = 2, .backlog_bytes_max = 4 << 20});
  for (const DataLog::At at : records.After(log, DataLog::kEmpty))
    shard->Replay(records.at(at).header, records.at(at).ops);
  if (log != DataLog::kEmpty) shard->clock().Resume(time_, records.at(log).header.time_ms);
  shard->set_following(true);
  moves = std::make_unique<SlotMoves>(clock, *shard, *member, options_, [] {});
  logins = std::make_unique<ShardLogins>(clock, random, *shard, *member, *moves, [] {});
  moves->SetBusy([this](const SlotSet& slots) { return logins->IsUnderWay(slots); });
  Learned();
}

void SlotsNode::Learned() {
  if (!moves) return;
  moves->Learned();
  shard->keys().SetOwnSlots(&moves->own(), &moves->held());
  if (begun) logins->Learned();
}

void SlotsNode::SetOptions(const SlotMoves::Options& options) {
  options_ = options;
  if (moves) moves->SetOptions(options);
}

void SlotsNode::Kill() {
  logins.reset();
  moves.reset();
  shard.reset();
  member.reset();
  disk.KillProcess();
}

ShardHost::Position SlotsNode::newest() const {
  const RecordHeader& newest = records.at(log).header;
  return {.epoch = newest.epoch, .sequence = newest.sequence};
}

bool SlotsNode::Lead(uint64_t its_epoch) {
  leads = true;
  begun = false;
  follows = kNoNode;
  epoch = its_epoch;
  if (log == DataLog::kEmpty || ShardOfEpoch(newest().epoch) == ShardOfEpoch(epoch)) return true;
  log = synced = DataLog::kEmpty;  // the state of another shard
  Load();
  return true;
}

void SlotsNode::Follow(NodeId primary, const PeerAddress& /*address*/, uint64_t its_epoch) {
  Rest();
  follows = primary;
  epoch = its_epoch;
  shard->clock().OnConnect();  // the primary may be of a shard with another store time
}

void SlotsNode::Rest() {
  leads = begun = false;
  follows = kNoNode;
  shard->set_following(true);
  shard->copies().promised = 0;
}

void SlotsNode::Turn() {
  shard->BeginTurn();
  time_ = shard->clock().state();
  const bool served = std::exchange(serves_, leads && member->Serves());
  if (!serves_) {
    promised = leads ? member->Promised().value_or(0) : 0;
    return logins->Stop();
  }
  if (!std::exchange(begun, true)) {
    shard->set_following(false);
    shard->BeginTurn();
    if (shard->newest().epoch < epoch) {
      if (shard->blank()) shard->BeginState();
      shard->BeginEpoch(epoch);
    }
  }
  if (!served) Learned();
  Collect();
  shard->copies().promised = member->Promised();
  promised = shard->copies().promised.value_or(0);
  static_cast<void>(moves->Step(300));
  static_cast<void>(logins->Step());
  static_cast<void>(shard->Sweep(64));
  Collect();
  member->Await(shard->copies().awaited);
}

void SlotsNode::Collect() {
  if (shard->newest().sequence == records.index(log)) return;
  shard->log().Read(records.index(log) + 1, [this](const RecordHeader& header, auto ops) {
    log = records.Add(log, header, ops);
  });
}

bool SlotsNode::Take(DataLog::At its_log, TimeMs its_now) {
  if (records.Includes(log, its_log) && newest().epoch == epoch) return true;  // a late message
  if (!records.Includes(its_log, log)) {
    // There is no image from before the fork. So the copy gives up all records.
    if (!member->BeginNewLife()) return false;
    log = synced = DataLog::kEmpty;
    Load();
    return false;
  }
  for (const DataLog::At at : records.After(its_log, log)) {
    const DataLog::Record& record = records.at(at);
    shard->clock().OnPrimaryRecord(record.header.time_ms);
    shard->Follow(record.header, record.ops);
  }
  log = its_log;
  shard->clock().OnPrimaryTime(its_now, shard->clock().offsets());
  return true;
}

}  // namespace cloakroom
