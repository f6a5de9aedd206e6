#include "store/cluster/logins/shard_logins.h"

#include <algorithm>
#include <utility>

#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/topology/features.h"

namespace cloakroom {

ShardLogins::ShardLogins(Clock& clock, Random& random, Shard& shard, ClusterMember& member,
                         const SlotMoves& moves, const std::function<void()>& settled)
    : member_(member),
      moves_(moves),
      scattered_(clock, shard),
      cross_shard_(
          clock, random, shard,
          {.send =
               [this](uint32_t slot, std::string_view payload) {
                 if (const TopologyShard* const owner = member_.topology()->OwnerOf(slot))
                   Post(owner->primary, NodeMessageKind::kLogin, payload);
               },
           .serves = [this](uint32_t slot) { return Serves(slot); },
           .owns = [this](uint32_t slot) { return moves_.own()[slot]; },
           .settled = settled,
           .wound_down = [this] { member_.Consider(); },
           .all_know_namespaces =
               [this] { return AllSupport(*member_.topology(), Feature::kNamespaceInLogin); },
           .admit = [this](std::string_view ns) { return Admit(ns); }}),
      arrivals_(
          shard,
          [this](NodeId to, std::string_view payload) {
            Post(to, NodeMessageKind::kLoginAnswer, payload);
          },
          [this](uint32_t slot) { return moves_.own()[slot]; },
          [this](uint32_t slot) { return Serves(slot); },
          [this](std::string_view ns) { return Admit(ns); }),
      checks_(clock, shard,
              {.send =
                   [this](ShardId to, std::string_view payload) {
                     if (const TopologyShard* const found = member_.topology()->FindShard(to))
                       Post(found->primary, NodeMessageKind::kUser, payload);
                   },
               .topology = [this]() -> const Topology& { return *member_.topology(); },
               .settled = settled}),
      answers_(clock, shard, [this](NodeId to, std::string_view payload) {
        Post(to, NodeMessageKind::kUserAnswer, payload);
      }) {}

/// Slots may have moved since a login began, so that this node is the other one, too.
void ShardLogins::Post(NodeId to, NodeMessageKind kind, std::string_view payload) {
  if (to == member_.node())
    OnMessage({.kind = kind, .from = to, .payload = payload});
  else
    member_.Post(to, kind, payload);
}

void ShardLogins::OnTopologyChanged() {
  const Topology* const newest = member_.topology();
  if (newest == nullptr || !member_.Serves()) return;
  if (newest->shards.size() < 2 && !ShardRules::HasHadMany(*newest)) return;
  const bool is_new = std::exchange(epoch_, member_.led_epoch()) != member_.led_epoch();
  if (is_new) searched_.reset();
  const SlotSet before = std::exchange(searched_, moves_.own());
  const SlotSet gained = KeySlotsOf(moves_.own() & ~before);
  if (is_new || gained.any()) cross_shard_.Begin(member_.shard(), epoch_, gained);
  cross_shard_.SendAgain();
  all_answer_ = AllSupport(*newest, Feature::kUserChecks);
  checks_.OnTopologyChanged(epoch_);
  answers_.OnTopologyChanged(member_.shard(), OwnersNumber(*newest));
}

bool ShardLogins::Change(Topology& next) {
  return epoch_ != 0 && scattered_.Change(next, member_.shard());
}

bool ShardLogins::Admit(std::string_view ns) {
  const auto all_know = [this](uint64_t version) { return member_.AskIfPrimariesKnow(version); };
  if (epoch_ == 0 || scattered_.Admit(*member_.topology(), member_.shard(), ns, all_know))
    return true;
  member_.Consider();
  return false;
}

void ShardLogins::Stop() {
  scattered_.Stop();
  cross_shard_.Stop();
  arrivals_.Stop();
  checks_.Stop();
  answers_.Stop();
  epoch_ = 0;
}

void ShardLogins::OnMessage(const NodeMessage& message) {
  if (epoch_ == 0) return;
  if (message.kind == NodeMessageKind::kLogin) arrivals_.OnMessage(message);
  if (message.kind == NodeMessageKind::kLoginAnswer) cross_shard_.OnMessage(message);
  if (message.kind == NodeMessageKind::kUser) answers_.OnMessage(message);
  if (message.kind == NodeMessageKind::kUserAnswer) checks_.OnMessage(message);
}

bool ShardLogins::Step() {
  if (epoch_ == 0) return false;
  const uint64_t safe = moves_.Safe();
  arrivals_.Step(safe);
  if (!checks_.idle()) checks_.Step();
  if (!answers_.idle()) answers_.Step(safe);
  // A node with clients has turns enough for the search.
  const bool searches = cross_shard_.Step(safe) && !moves_.has_clients();
  return searches || answers_.is_asked() || checks_.is_answered();
}

}  // namespace cloakroom
