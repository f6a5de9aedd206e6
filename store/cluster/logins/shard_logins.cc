#include "store/cluster/logins/shard_logins.h"

#include <utility>

#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {

ShardLogins::ShardLogins(ShardRpc& rpc, Random& random, ClusterMember& member,
                         const SlotMoves& moves)
    : rpc_(rpc),
      member_(member),
      moves_(moves),
      scattered_(rpc.clock, rpc.shard),
      cross_shard_(rpc, random,
                   {.admit = [this](const std::string& setting) { return Admit(setting); }}) {}

void ShardLogins::OnTopologyChanged() {
  const Topology* const newest = member_.topology();
  cross_shard_.OnTopologyChanged();
  if (newest == nullptr || !member_.Serves()) return;
  if (newest->shards.size() < 2 && !ShardRules::HasHadMany(*newest)) return;
  if (rpc_.epoch != member_.led_epoch()) Stop();
  rpc_.epoch = member_.led_epoch();
  rpc_.shard_id = member_.shard();
  const SlotSet before = std::exchange(searched_, moves_.own());
  const SlotSet gained = KeySlotsOf(moves_.own() & ~before);
  if (gained.any()) cross_shard_.Begin(gained);
  // With a single shard, a waiting login enforces the session limit locally.
  if (newest->shards.size() < 2) checks_.EndChecks();
  checks_.OnTopologyChanged();
  answers_.OnTopologyChanged();
}

bool ShardLogins::Change(Topology& next) {
  if (rpc_.epoch == 0) return false;
  const bool binds = bindings_.Change(next);
  return scattered_.Change(next, member_.shard()) || binds;
}

bool ShardLogins::Admit(const std::string& setting) {
  const auto all_know = [this](uint64_t version) { return member_.AskIfPrimariesKnow(version); };
  if (rpc_.epoch == 0 || scattered_.Admit(*member_.topology(), member_.shard(), setting, all_know))
    return true;
  member_.Consider();
  return false;
}

void ShardLogins::Stop() {
  scattered_.Stop();
  bindings_.Stop();
  cross_shard_.Stop();
  rpc_.wind_down.End();
  searched_.reset();
  checks_.Stop();
  answers_.Stop();
  rpc_.epoch = 0;
}

bool ShardLogins::Step() {
  if (rpc_.wind_down.is_on() &&
      rpc_.wind_down.Step(rpc_.NowUs(), cross_shard_.HasAllOutcomes(), rpc_.woken))
    member_.Consider();
  if (rpc_.epoch == 0) return false;
  if (bindings_.Step()) member_.Consider();
  checks_.Step();
  checks_.ResumeEvictions([this](const SessionKey& token) { return cross_shard_.IsParked(token); });
  answers_.Step();
  // The scan for parked sessions requests iterations only if no clients keep the event loop
  // running.
  const bool searches = cross_shard_.Step() && !moves_.has_clients();
  return rpc_.Flush() || searches;
}

}  // namespace cloakroom
