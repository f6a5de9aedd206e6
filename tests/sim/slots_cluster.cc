#include "tests/sim/slots_cluster.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace cloakroom {

SlotsNode* SlotsCluster::Serving(uint32_t slot) {
  SlotsNode* serving = nullptr;
  for (const auto& node : nodes_) {
    if (!node->member || !node->Serves(slot)) continue;
    if (serving != nullptr)
      Problem("shards {} and {} serve slot {}", serving->shard_id(), node->shard_id(), slot);
    serving = node.get();
  }
  return serving != nullptr && serving->hangs_until_ms <= now_ms_ ? serving : nullptr;
}

std::vector<SlotsNode*> SlotsCluster::Primaries() const {
  std::vector<SlotsNode*> primaries;
  for (const auto& node : nodes_)
    if (node->member && node->begun && node->member->Serves() && node->hangs_until_ms <= now_ms_)
      primaries.push_back(node.get());
  return primaries;
}

SentCommand SlotsCluster::Commit(SlotsNode& node, WriteBatch& batch, bool promises) {
  if (!batch.empty()) node.shard->Commit(batch);
  node.Collect();
  if (promises) node.shard->copies().awaited = records_.index(node.log);
  return {&node, node.member->run(), node.epoch, node.log, promises};
}

Answer SlotsCluster::Poll(SentCommand& sent) const {
  const SlotsNode& node = *sent.node;
  if (!node.member || node.member->run() != sent.run || !node.leads || node.epoch != sent.epoch) {
    sent.node = nullptr;
    return Answer::kLost;
  }
  if (node.hangs_until_ms > now_ms_) return Answer::kDue;
  if (sent.promises && node.promised < records_.index(sent.at)) return Answer::kDue;
  if (!node.member->MayAnswer()) return Answer::kDue;
  sent.node = nullptr;
  return Answer::kCome;
}

bool SlotsCluster::HasTransfer() const {
  return std::ranges::any_of(topology_.shards,
                             [](const auto& shard) { return shard.transfer.to != kNoShard; });
}

void GatheredCommand::Begin(Execute execute) {
  execute_ = std::move(execute);
  Ask();
}

void GatheredCommand::Ask() {
  const Topology& topology = cluster_.topology();
  owners_ = OwnersNumber(topology);
  agrees_ = true;
  for (const TopologyShard& shard : topology.shards)
    if (std::ranges::find(topology.slots, shard.id, &SlotRange::shard) != topology.slots.end())
      parts_.push_back({shard.id, cluster_.Within(40)});
}

bool GatheredCommand::Step() {
  if (parts_.empty()) return false;
  for (auto part = parts_.begin(); part != parts_.end();)
    part = Advance(*part) ? parts_.erase(part) : part + 1;
  if (parts_.empty() && !agrees_) Ask();
  return parts_.empty();
}

bool GatheredCommand::Advance(Part& part) {
  if (cluster_.topology().FindShard(part.shard) == nullptr) {
    agrees_ = false;
    return true;
  }
  if (part.sent.node != nullptr) return cluster_.Poll(part.sent) == Answer::kCome;
  if (cluster_.now_ms() < part.arrives_ms) return false;
  for (SlotsNode* const node : cluster_.Primaries()) {
    if (node->shard_id() != part.shard || node->moves->held().any()) continue;
    if (OwnersNumber(*node->member->topology()) != owners_) agrees_ = false;
    if (node->moves->any_under_way()) cluster_.Count(in_move_);
    cluster_.Trace("shard {} executes a command for all shards", part.shard);
    WriteBatch batch;
    execute_(*node, batch);
    part.sent = cluster_.Commit(*node, batch);
  }
  return false;
}

}  // namespace cloakroom
