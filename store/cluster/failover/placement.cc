#include "store/cluster/failover/placement.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/log.h"
#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {
namespace {

constexpr size_t kLooksMax = 2048;  // maximum pairs of shard and node examined per call
constexpr size_t kHelpersMax = 8;   // maximum spare nodes tried for one exchange

/// The components of a placement's cost. Earlier components outweigh later ones.
enum Part : uint8_t {
  kLacking,        // the square of the number of needed replicas that a shard lacks
  kComingLacking,  // the cost of the replicas that a planned shard lacks
  kZonePairs,      // pairs of needed replicas in one zone
  kMachinePairs,
  kFurther,  // from here on, the costs also count optional replicas
  kFurtherZonePairs,
  kFurtherMachinePairs,
  kParts,
};
using Cost = std::array<int64_t, kParts>;

Cost Sum(Cost a, const Cost& b, int64_t factor = 1) {
  for (size_t part = 0; part < kParts; ++part) a[part] += factor * b[part];
  return a;
}
/// Returns only the components of `cost` that precede `end`.
Cost Before(Part end, Cost cost) {
  std::fill(cost.begin() + end, cost.end(), 0);
  return cost;
}
bool IsGain(const Cost& change) { return change < Cost{}; }

struct Group;

/// A node that is neither leaving nor lost, and whose replica counts towards the replication
/// factor.
struct Member {
  /// A node's role, in ascending order of what is lost if the node moves to another shard.
  enum class Role : uint8_t { kFree, kBehind, kInSync, kPrimary };
  TopologyNode* node = nullptr;
  Place place{};
  Group* group = nullptr;  // the shard to which the node is assigned
  Role role = Role::kFree;
  bool is_alive = false;
  bool may_move = false;
};

/// A shard that is not being removed, with the nodes assigned to it.
struct Group {
  ShardId id = kNoShard;
  const TopologyShard* shard = nullptr;  // nullptr if the shard is about to be created
  std::vector<Member*> members{};
  Cost cost{};
  size_t alive = 0;
  bool is_served = true;
  bool awaits = false;   // whether a member still holds another shard's data
  bool is_whole = true;  // whether all members are alive and in sync
};

struct Move {
  Member* member = nullptr;
  Group* to = nullptr;
};

class Placer {
 public:
  Placer(Topology& next, SinceContact since_contact_ms, const PlacementOptions& options)
      : next_(next),
        since_contact_ms_(since_contact_ms),
        options_(options),
        rules_(ShardRules::Of(next)),
        repairs_(MayMoveSlots(next)) {
    Gather();
  }

  Placing Step(size_t& rotation) {
    if (groups_.empty()) return Placing::kRests;
    const size_t count = std::clamp<size_t>(kLooksMax / (members_.size() + 1), 1, groups_.size());
    std::vector<Group*> chosen;
    for (Group& group : groups_) {
      const bool is_urgent = group.cost[kLacking] > 0 && chosen.size() < count;
      if (group.is_served && (is_urgent || group.shard == nullptr)) chosen.push_back(&group);
    }
    for (size_t i = 0; i < count; ++i)
      if (Group& group = groups_[(rotation + i) % groups_.size()]; group.is_served)
        chosen.push_back(&group);

    std::optional<Move> move = BestMove(chosen, kFurther);
    for (Group* const group : chosen)
      if (!move && repairs_) move = BeginExchange(*group);
    if (!move && options_.further_replicas) move = BestMove(chosen, kParts);
    DCHECK(!move || IsAllowed(*move));
    if (move) return Make(*move);
    if (PlaceDelayed() || MakeSpare()) return Placing::kMoved;
    rotation += count;
    return Placing::kRests;
  }

 private:
  [[nodiscard]] Group* GroupOf(ShardId id) {
    const auto found = std::ranges::lower_bound(groups_, id, {}, &Group::id);
    return found == groups_.end() || found->id != id ? nullptr : &*found;
  }

  void Gather() {
    std::vector<std::pair<const TopologyShard*, const ShardReplica*>> replicas(next_.nodes.size());
    for (const TopologyShard& shard : next_.shards) {
      for (const ShardReplica& replica : shard.replicas)
        replicas[static_cast<size_t>(next_.Find(replica.node) - next_.nodes.data())] = {&shard,
                                                                                        &replica};
      if (shard.leaves) continue;
      groups_.push_back({.id = shard.id, .shard = &shard, .is_served = shard.primary != kNoNode});
    }
    if (options_.coming != kNoShard) groups_.push_back({.id = options_.coming});
    std::ranges::sort(groups_, {}, &Group::id);
    members_.reserve(next_.nodes.size());
    for (size_t i = 0; i < replicas.size(); ++i)
      Enter(next_.nodes[i], replicas[i].first, replicas[i].second);
    for (Group& group : groups_) group.cost = CostOf(group, nullptr, nullptr);
    for (Member& member : members_)
      if (member.may_move && (member.group == nullptr || CanSpare(*member.group)))
        spares_.push_back(&member);
    // Of equally good moves, the first wins. So start with the zones and machines that have the
    // most free nodes, which keeps the nodes left for the last shard spread out.
    std::map<uint64_t, int64_t> free_nodes;  // free nodes per zone and per machine
    for (const Member* const member : spares_)
      for (const uint64_t place : {member->place.zone, ~member->place.machine})
        free_nodes[place] += member->group == nullptr ? 1 : 0;
    std::ranges::stable_sort(spares_, std::greater(), [&free_nodes](const Member* member) {
      return std::pair(free_nodes[member->place.zone], free_nodes[~member->place.machine]);
    });
  }

  /// Adds a node to the plan. `has` and `replica` are its current shard and replica, or nullptr.
  void Enter(TopologyNode& node, const TopologyShard* has, const ShardReplica* replica) {
    const std::optional<TimeMs> since_contact = since_contact_ms_(node.id);
    Group* const group = GroupOf(node.shard == kNoShard && has != nullptr ? has->id : node.shard);
    if (node.witness || node.standby || node.leaves || (group == nullptr && has != nullptr)) return;
    if (IsLost(since_contact)) {
      if (group != nullptr) lost_.emplace_back(&node, group);
      return;
    }
    if (node.delayed) return delayed_.push_back({&node, group});
    Member& member = members_.emplace_back(Member{
        .node = &node, .place = PlaceOf(node), .group = group, .is_alive = IsAlive(since_contact)});
    if (has != nullptr)
      member.role = replica->in_sync ? Member::Role::kInSync : Member::Role::kBehind;
    member.may_move = member.is_alive && (group == nullptr || group->is_served);
    if (has != nullptr && has->primary == node.id) {
      member.role = Member::Role::kPrimary;
      const std::vector<NodeId> successors = SuccessorsOf(next_, *has);
      if (successors.empty() || next_.Find(successors.front())->no_failover)
        member.may_move = false;
    }
    if (group == nullptr) return;
    group->members.push_back(&member);
    if (member.is_alive) ++group->alive;
    if (has != nullptr && has != group->shard) group->awaits = true;
    if (!member.is_alive || has == nullptr || has != group->shard || !replica->in_sync)
      group->is_whole = false;
  }

  /// Whether a shard can give up a node and still have all the replicas that it needs.
  [[nodiscard]] bool CanSpare(const Group& group) const {
    return group.shard == nullptr || group.alive > rules_.replication_factor();
  }

  /// Returns a group's cost after removing `out` and adding `in`, either of which may be nullptr.
  /// The cost is based on the members that are furthest apart.
  [[nodiscard]] Cost CostOf(const Group& group, const Member* out, const Member* in) {
    rest_.clear();
    for (const Member* const member : group.members)
      if (member != out) rest_.push_back({.place = member->place});
    if (in != nullptr) rest_.push_back({.place = in->place});
    const auto lacking = [size = rest_.size()](size_t wanted) {
      const auto count = static_cast<int64_t>(wanted - std::min(wanted, size));
      return count * count;
    };
    const bool exists = group.shard != nullptr;
    Cost cost{};
    cost[exists ? kLacking : kComingLacking] = lacking(rules_.replication_factor());
    cost[kFurther] = lacking(rules_.replication_factor_max());
    for (size_t taken = 0; taken < rules_.replication_factor_max() && !rest_.empty(); ++taken) {
      const auto best = std::ranges::min_element(rest_, {}, &Candidate::shared);
      const Candidate chosen = *best;
      rest_.erase(best);
      const bool is_needed = taken < rules_.replication_factor();
      cost[is_needed ? kZonePairs : kFurtherZonePairs] += chosen.shared.first;
      cost[is_needed ? kMachinePairs : kFurtherMachinePairs] += chosen.shared.second;
      for (Candidate& other : rest_) {
        if (other.place.zone == chosen.place.zone) ++other.shared.first;
        if (other.place.machine == chosen.place.machine) ++other.shared.second;
      }
    }
    return cost;
  }
  /// How the cost changes if `group` loses `out` and gets `in`. Any of them may be nullptr.
  [[nodiscard]] Cost ChangeOf(const Group* group, const Member* out, const Member* in) {
    return group == nullptr ? Cost{} : Sum(CostOf(*group, out, in), group->cost, -1);
  }

  /// Finds the move of a spare node to or from a `chosen` group that most reduces the cost
  /// components before `end`. Ties go to the least disruptive move.
  [[nodiscard]] std::optional<Move> BestMove(const std::vector<Group*>& chosen, Part end) {
    std::optional<Move> best;
    std::tuple<Cost, bool, Member::Role, Cost> best_rank;
    const auto consider = [&](Member& member, const Cost& outgoing, Group& to) {
      if (member.group == &to || !to.is_served) return;
      const Cost change = Sum(outgoing, ChangeOf(&to, nullptr, &member));
      const bool is_cheap = member.group == nullptr;
      if (!IsGain(Before(repairs_ || is_cheap ? end : kZonePairs, change))) return;
      if (member.role == Member::Role::kPrimary && !IsGain(Before(kFurther, change))) return;
      const auto rank = std::tuple(Before(kFurther, change), Waits(member), member.role, change);
      if (best && rank >= best_rank) return;
      best = {&member, &to};
      best_rank = rank;
    };
    for (Member* const member : spares_) {
      const Cost outgoing = ChangeOf(member->group, member, nullptr);
      if (std::ranges::find(chosen, member->group) == chosen.end())
        for (Group* const to : chosen) consider(*member, outgoing, *to);
      else
        for (Group& to : groups_) consider(*member, outgoing, to);
    }
    return best;
  }

  /// Finds the first move of a swap that lowers the cost: `group` takes a node from another group,
  /// which gets a spare or a node of `group` in return. BestMove then finds the second move.
  [[nodiscard]] std::optional<Move> BeginExchange(Group& group) {
    const bool exists = group.shard != nullptr;
    const bool is_crowded = group.cost[kZonePairs] > 0;
    if ((exists && !is_crowded) || !IsSound(group)) return std::nullopt;
    const std::vector<Member*> helpers = HelpersOf(group);
    std::vector<Member*> offers = helpers;
    offers.insert(offers.end(), group.members.begin(), group.members.end());
    // The best exchange so far: the node that the shard gains, and the node that it gives up.
    std::optional<std::pair<Member*, Member*>> best;
    std::tuple<Cost, bool, Member::Role> best_rank;
    for (Member& taken : members_) {
      Group* const other = taken.group;
      if (other == nullptr || other == &group || !taken.may_move || !IsSound(*other)) continue;
      const Cost taking = Before(kFurther, ChangeOf(&group, nullptr, &taken));
      if (exists && !IsGain(taking)) continue;
      for (Member* const given : offers) {
        if (given->group == other || !given->may_move) continue;
        const bool is_own = given->group == &group;
        Cost change =
            Sum(ChangeOf(other, &taken, given), is_own ? ChangeOf(&group, given, &taken) : taking);
        change = Before(kFurther, change);
        const bool is_risky = is_own && !CanSpare(group) && !CanSpare(*other);
        const auto rank = std::tuple(change, is_risky, std::max(taken.role, given->role));
        if (!IsGain(change) || (best && rank >= best_rank)) continue;
        best = {&taken, given};
        best_rank = rank;
      }
    }
    if (!best) return std::nullopt;
    const auto [taken, given] = *best;
    if (given->group != &group || CanSpare(group)) return Move{given, taken->group};
    if (CanSpare(*taken->group)) return Move{taken, &group};
    // Add a spare node to the shard first, so that it can safely give one up.
    if (!helpers.empty()) return Move{helpers.front(), &group};
    // One shard must temporarily lose a replica, so choose the shard that is already at risk.
    return MayRisk(group) ? std::optional(Move{given, taken->group}) : std::nullopt;
  }

  [[nodiscard]] bool IsSound(const Group& group) const {
    return group.is_served && group.alive == group.members.size() &&
           group.alive >= rules_.replication_factor();
  }

  /// Returns a few unneeded nodes outside `group`, in different zones or machines.
  [[nodiscard]] std::vector<Member*> HelpersOf(const Group& group) {
    std::vector<Member*> helpers;
    for (Member* const member : spares_) {
      if (helpers.size() == kHelpersMax) break;
      const bool is_new = std::ranges::none_of(helpers, [member](const Member* helper) {
        return helper->place == member->place && helper->role <= member->role;
      });
      if (member->group != &group && is_new &&
          Before(kFurther, ChangeOf(member->group, member, nullptr)) == Cost{})
        helpers.push_back(member);
    }
    std::ranges::stable_sort(helpers, {}, &Member::role);
    return helpers;
  }

  /// Whether the cluster is healthy and stable enough for `group` to lack a replica temporarily.
  [[nodiscard]] bool MayRisk(const Group& group) const {
    const bool are_whole = std::ranges::all_of(
        groups_, [this](const Group& each) { return each.is_whole && IsSound(each); });
    const bool is_busy = std::ranges::any_of(next_.shards, [&group](const TopologyShard& shard) {
      const ShardId to = shard.transfer.to;
      return shard.leaves || to == group.id || (to != kNoShard && shard.id == group.id);
    });
    return are_whole && !is_busy && options_.further_replicas &&
           std::ranges::all_of(next_.voters,
                               [this](NodeId id) { return IsAlive(since_contact_ms_(id)); });
  }

  /// Whether `move` follows the rules of PROTOCOL.md. Only a crowded shard in a healthy cluster
  /// gives up a replica that it needs, and never to a new shard.
  [[maybe_unused]] [[nodiscard]] bool IsAllowed(const Move& move) const {
    const Member& member = *move.member;
    const Group* const from = member.group;
    if (!Serves(*member.node) || !member.is_alive || from == move.to || !move.to->is_served)
      return false;
    return from == nullptr || CanSpare(*from) ||
           (move.to->shard != nullptr && from->cost[kZonePairs] > 0 &&
            std::ranges::all_of(groups_, &Group::is_whole));
  }

  /// Whether the member's shard relies on a node that has no replica of it yet. The primary would
  /// release the member immediately, because it waits only for nodes that are free to join.
  [[nodiscard]] static bool Waits(const Member& member) {
    return member.group != nullptr && member.group->shard != nullptr && member.group->awaits;
  }

  static Placing Make(const Move& move) {
    if (Waits(*move.member)) return Placing::kWaits;
    Log(LogLevel::kNotice, "Node {:016x} is assigned to shard {}", move.member->node->id,
        move.to->id);
    move.member->node->shard = move.to->id;
    return Placing::kMoved;
  }

  /// Assigns a free delayed node to the shard that has the fewest delayed replicas.
  bool PlaceDelayed() {
    for (const auto& [node, group] : delayed_) {
      if (group != nullptr || !IsAlive(since_contact_ms_(node->id))) continue;
      std::vector<size_t> counts(groups_.size());
      for (const auto& [other, its_group] : delayed_)
        if (its_group != nullptr) ++counts[static_cast<size_t>(its_group - groups_.data())];
      if (options_.coming != kNoShard) counts.pop_back();
      const auto fewest = std::ranges::min_element(counts);
      if (fewest == counts.end()) return false;
      node->shard = groups_[static_cast<size_t>(fewest - counts.begin())].id;
      return true;
    }
    return false;
  }

  /// Removes a lost or surplus node from its shard.
  bool MakeSpare() {
    for (const auto& [node, group] : lost_) {
      // Keep a lost voter until it is replaced.
      if (!group->is_whole || !IsSound(*group) || HasNode(next_.voters, node->id)) continue;
      node->shard = kSpare;
      return true;
    }
    for (const Group& group : groups_) {
      if (!options_.further_replicas || !group.is_whole ||
          group.alive <= rules_.replication_factor_max())
        continue;
      for (Member* const member : group.members) {
        if (member->role == Member::Role::kPrimary || ChangeOf(&group, member, nullptr) != Cost{})
          continue;
        member->node->shard = kSpare;
        return true;
      }
    }
    return false;
  }

  struct Candidate {
    Place place;
    // The numbers of the shard's members that share this node's zone and its machine.
    std::pair<int64_t, int64_t> shared{};
  };

  Topology& next_;
  const SinceContact since_contact_ms_;
  const PlacementOptions options_;
  const ShardRules rules_;
  const bool repairs_;  // whether nodes may change shards merely to spread replicas
  std::vector<Group> groups_;
  std::vector<Member> members_;
  std::vector<Member*> spares_;  // movable members of shards that can spare a node
  std::vector<std::pair<TopologyNode*, Group*>> lost_;
  std::vector<std::pair<TopologyNode*, Group*>> delayed_;
  std::vector<Candidate> rest_;  // scratch buffer that keeps CostOf from allocating
};

}  // namespace

Place PlaceOf(const TopologyNode& node) {
  const uint64_t zone = HashBytes(node.zone, 0);
  const uint64_t machine = HashBytes(node.link_host.empty() ? node.host : node.link_host, zone);
  return {.zone = node.zone.empty() ? machine : zone, .machine = machine};
}

Placing PlaceNodes(Topology& next, SinceContact since_contact_ms, const PlacementOptions& options,
                   size_t& rotation) {
  return Placer(next, since_contact_ms, options).Step(rotation);
}

}  // namespace cloakroom
