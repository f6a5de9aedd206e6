#include "redis_compat/cluster/node_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/placement.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/replication/diverged_states.h"

namespace cloakroom {
namespace {

constexpr TimeMs kRemoveMs = 60'000;
constexpr TimeMs kMoveMs = 24 * 3'600'000;  // the timeout for jobs that wait for slot migration
constexpr TimeMs kTroubleMs = 10'000;
constexpr TimeMs kAwayMs = 2000;  // a node is unreachable after this time without contact
constexpr int64_t kAskVersionsAgainUs = 20'000;

/// Creates a job that ends as soon as the topology reflects `change`.
ClusterJobs::Job JobOf(const std::function<bool(Topology& next)>& change) {
  return {.change = change, .outcome = [change](const Topology* now) {
            Topology next = *now;
            return change(next) ? std::nullopt : std::optional(Result<void>());
          }};
}

/// Checks that another shard can take over the slots of `shard`. Dedicated shards cannot take key
/// slots.
Result<void> CheckOthersTake(const Topology& topology, ShardId shard, bool key_slots) {
  if (std::ranges::any_of(topology.shards, [=](const TopologyShard& each) {
        return each.id != shard && each.weight > 0 && !each.leaves &&
               !(key_slots && each.dedicated);
      }))
    return {};
  return Fail(Code::kUnavailable, "no other shard can take the slots of shard {}", shard);
}

/// Lifts the limit on shards that a promotion has set, if `setting` decides the cluster's size.
bool FinishPromotion(Topology& next, std::string_view setting) {
  if (setting != ShardRules::kReplicasSetting && setting != ShardRules::kShardsSetting)
    return false;
  auto old = next.settings.extract(std::string(ShardRules::kOldShardsSetting));
  if (old) next.settings[std::string(ShardRules::kShardsSetting)] = std::move(old.mapped());
  return !old.empty();
}

/// Advises how the standby of `shard` can save its data. Returns an empty string if it has none.
std::string RescueByStandby(const Topology& topology, const TopologyShard& shard) {
  for (const ShardReplica& copy : shard.replicas)
    if (const TopologyNode& node = *topology.Find(copy.node); node.standby)
      return fmt::format(
          "the standby {}:{} can save the data: stop all nodes except the standbys, and run "
          "`cluster promote` there",
          node.host, node.port);
  return {};
}

}  // namespace

NodeRequests::NodeRequests(const Parts& parts, bool is_witness)
    : clock_(parts.clock),
      node_(parts.node),
      member_(parts.member),
      links_(parts.links),
      admission_(parts.admission),
      started_us_(clock_.MonotonicUs()),
      is_witness_(is_witness),
      scan_(clock_, {.send =
                         [this](NodeId to, std::string_view payload) {
                           member_.Post(to, NodeMessageKind::kMemory, payload);
                         },
                     .measure = [this] { return MeasureMemory(); }}) {}

Result<void> NodeRequests::CheckEmpty() const {
  if (shard_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  if (!IsWorthKeeping(shard_->keys(), shard_->now())) return {};
  return Fail(
      Code::kUnavailable,
      "this node has data of its own, which the data of the cluster would replace. Join with "
      "an empty directory, or move the data away first");
}

JobId NodeRequests::Begin(ClusterJobs::Job job) {
  DCHECK(jobs_.has_value());  // Attach must have been called
  member_.Consider();
  return jobs_->Begin(std::move(job));
}

Result<JobId> NodeRequests::Create() {
  if (shard_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  if (is_witness_)
    return Fail(Code::kUnavailable,
                "this node is a witness and keeps no data: create the cluster with another node");
  if (member_.is_standby())
    return Fail(
        Code::kUnavailable,
        "this node is a standby and cannot be a primary: create the cluster with another node");
  if (member_.is_delayed())
    return Fail(Code::kUnavailable,
                "this node has replica-apply-delay and cannot be a primary: create the cluster "
                "with another node");
  TRY_VOID(member_.Bootstrap());
  return Begin({.change = nullptr, .outcome = [this](const Topology* newest) {
                  // The cluster is also ready if another node has joined, since it may be the
                  // primary now.
                  const bool ready =
                      node_.serves() || (newest != nullptr && newest->nodes.size() > 1);
                  return ready ? std::optional(Result<void>()) : std::nullopt;
                }});
}

Result<JobId> NodeRequests::Join(const PeerAddress& member) {
  if (member_.has_cluster())
    return Fail(Code::kUnavailable,
                "this node belongs to a cluster already, or was removed from one. Start it with an "
                "empty directory to add it");
  TRY_VOID(CheckEmpty());
  member_.Join({member});
  admission_.Ask({member});
  return Begin({.change = nullptr,
                .outcome =
                    [this](const Topology* newest) {
                      const bool joined = newest != nullptr && newest->Find(self()) != nullptr;
                      return joined ? std::optional(Result<void>()) : std::nullopt;
                    },
                .trouble = [this, member]() -> std::string {
                  if (topology() != nullptr) return admission_.WhyOutside(topology(), self());
                  const std::string reason = links_.TroubleWith(member).message;
                  if (reason.empty()) return {};
                  return fmt::format(
                      "{}:{} cannot be reached ({}). Both nodes need the same "
                      "cluster-secret-file",
                      member.host, member.port, reason);
                }});
}

/// Rejects a change if a quorum of the voters is unreachable.
Result<void> NodeRequests::CheckVoters() const {
  const Topology* const known = topology();
  if (known == nullptr) return Fail(Code::kUnavailable, "this node belongs to no cluster yet");
  const auto there =
      static_cast<size_t>(std::count_if(known->voters.begin(), known->voters.end(),
                                        [this](NodeId voter) { return IsReachable(voter); }));
  if (2 * there > known->voters.size() && member_.topology() != nullptr) return {};
  return Fail(Code::kUnavailable,
              "only {} of {} voters are reachable, so there is no quorum. Start the others. If "
              "they are permanently lost, use {}",
              there, known->voters.size(),
              HasStandbys(*known)        ? "`cluster promote` on a standby"
              : known->shards.size() > 1 ? "cloakroom-server --recover-from"
                                         : "CLUSTER RECOVER");
}

/// Whether a node has made contact recently. Just after startup, all nodes count as reachable.
bool NodeRequests::IsReachable(NodeId node) const {
  const TimeMs up_ms = (clock_.MonotonicUs() - started_us_) / 1000;
  return node == self() || member_.SinceContactMs(node).value_or(up_ms) < kAwayMs;
}

Result<JobId> NodeRequests::Remove(NodeId node) {
  TRY_VOID(CheckVoters());
  const Topology* const newest = topology();
  if (newest->Find(node) == nullptr)
    return Fail(Code::kNotFound, "the cluster has no node {}", NodeIdText(node));
  if (newest->nodes.size() == 1)
    return Fail(Code::kUnavailable, "this is the only node of the cluster: add another one first");
  if (const TopologyShard* const shard = newest->ShardWith(node)) TRY_VOID(CheckAlive(*shard));
  if (std::ranges::none_of(newest->nodes, [&](const TopologyNode& other) {
        return other.id != node && Serves(other) && IsReachable(other.id);
      }))
    return Fail(Code::kUnavailable,
                "no other reachable node can take over the data: add one first");
  const auto change = [node](Topology& next) {
    for (TopologyNode& each : next.nodes)
      if (each.id == node && !each.leaves) return each.leaves = true;
    return false;
  };
  const auto outcome = [node](const Topology* now) {
    return now->Find(node) == nullptr ? std::optional(Result<void>()) : std::nullopt;
  };
  return BeginIfFits({.change = change,
                      .outcome = outcome,
                      .patience_ms = newest->shards.size() > 1 ? kMoveMs : kRemoveMs,
                      .trouble = [this, node] { return TroubleOfRemoval(node); },
                      .trouble_ms = kTroubleMs},
                     true);
}

/// Explains why a leaving node cannot hand over its roles. Returns an empty string if no cause is
/// known.
std::string NodeRequests::TroubleOfRemoval(NodeId node) const {
  if (const Result<void> voters = CheckVoters(); !voters) return voters.error().message;
  const Topology& newest = *topology();
  const bool moves_slots = std::ranges::any_of(newest.shards, &TopologyShard::leaves);
  for (const TopologyShard& shard : newest.shards)
    if (shard.primary == kNoNode && (moves_slots || &shard == newest.ShardWith(node)))
      return fmt::format("shard {} has no primary", shard.id);
  if (!moves_slots) return {};
  if (!MayMoveSlots(newest)) return "slot migration is stopped: run `cluster rebalance`";
  const ClusterControl::Moves all = node_.moves();
  if (all.full.empty()) return {};
  return fmt::format("shard {} has no room for more slots, so the node keeps its data",
                     *all.full.begin());
}

/// Rejects a change that needs a shard's primary if that shard cannot elect one.
Result<void> NodeRequests::CheckAlive(const TopologyShard& shard) const {
  const bool has_copy = std::ranges::any_of(shard.replicas, [this](const ShardReplica& copy) {
    return copy.in_sync && IsReachable(copy.node);
  });
  if (has_copy || !HasSlots(*topology(), shard.id)) return {};
  std::string remedy = RescueByStandby(*topology(), shard);
  if (!remedy.empty()) remedy += ". Otherwise ";
  remedy += topology()->shards.size() == 1
                ? "use `cluster recover`"
                : fmt::format("discard the data with `cluster abandon {}` first", shard.id);
  return Fail(Code::kUnavailable,
              "no in-sync node of shard {} is reachable, so its data cannot be migrated. Restart "
              "one. If they are permanently lost, {}",
              shard.id, remedy);
}

/// Begins a job. If it drains shards, it first checks that the others have memory for the slots.
///   awaits_slots  whether the job ends only when the slots have moved
Result<JobId> NodeRequests::BeginIfFits(ClusterJobs::Job job, bool awaits_slots) {
  const Topology& now = *topology();
  Topology after = now;
  static_cast<void>(job.change(after));
  while (ChooseOutgoingShards(after, [this](NodeId id) { return member_.AbsentMs(id); })) {
  }
  const auto gives_all = [](const TopologyShard& each) { return each.leaves || each.weight == 0; };
  for (const TopologyShard& shard : now.shards) {
    if (gives_all(shard) || !gives_all(*after.FindShard(shard.id)) || !HasSlots(now, shard.id))
      continue;
    // Skip the memory check while migration is stopped, because an operator may make several
    // changes that fit in memory only together.
    if (!MayMoveSlots(now) && !awaits_slots) break;
    if (!MayMoveSlots(now))
      return Fail(
          Code::kUnavailable,
          "shard {} must migrate its slots, but slot migration is stopped: run `cluster rebalance`",
          shard.id);
    TRY_VOID(CheckAlive(shard));
    if (job.check) continue;
    job.check = [this, after, since_us = clock_.MonotonicUs()] {
      const auto memory = scan_.Ask(*topology(), self(), since_us);
      return memory ? std::optional(CheckCapacity(after, *memory)) : std::nullopt;
    };
  }
  return Begin(std::move(job));
}

/// Measures this node's memory use in response to a MemoryScan.
std::optional<NodeMemory> NodeRequests::MeasureMemory() {
  if (shard_ == nullptr) return std::nullopt;
  const MemoryBudget& budget = shard_->Measure();
  return NodeMemory{budget.Needed() - std::min(budget.Needed(), budget.outside()), budget.Needed()};
}

/// Rejects a recovery while the old cluster can still operate.
Result<void> NodeRequests::CheckLost() const {
  const TimeMs up_ms = (clock_.MonotonicUs() - started_us_) / 1000;
  if (up_ms < kAwayMs)
    return Fail(Code::kUnavailable,
                "this node has just started: whether the cluster is lost will be known in {} ms",
                kAwayMs - up_ms);
  if (links_.namesakes().is_second())
    return Fail(Code::kUnavailable, "the cluster is not lost: it rejects this process");
  const Topology* const newest = member_.newest_received();
  if (newest == nullptr || newest->Find(self()) == nullptr) return {};
  const TopologyShard* shard = newest->ShardWith(self());
  if (shard == nullptr) shard = &newest->shards.front();
  const auto is_there = [this](NodeId node) { return IsReachable(node); };
  std::vector<NodeId> voters;
  std::copy_if(newest->voters.begin(), newest->voters.end(), std::back_inserter(voters), is_there);
  const bool has_copy =
      std::any_of(shard->replicas.begin(), shard->replicas.end(),
                  [&](const ShardReplica& copy) { return copy.in_sync && is_there(copy.node); });
  if (!has_copy || !IsQuorum(voters, newest->voters)) return {};
  return Fail(Code::kUnavailable,
              "the cluster is not lost: {} of {} voters and an in-sync node are reachable. If it "
              "does not recover, stop the nodes that you want to discard",
              voters.size(), newest->voters.size());
}

/// Changes one shard. `check` runs before each attempt, because other changes may be applied first.
Result<JobId> NodeRequests::ChangeShard(ShardId shard,
                                        const std::function<Result<void>(const Topology&)>& check,
                                        const std::function<bool(TopologyShard&)>& edit) {
  TRY_VOID(CheckVoters());
  const auto allows = [shard, check](const Topology& now) -> Result<void> {
    if (now.FindShard(shard) != nullptr) return check(now);
    return Fail(Code::kNotFound, "the cluster has no shard {}", shard);
  };
  TRY_VOID(allows(*topology()));
  const auto change = [shard, allows, edit](Topology& next) {
    if (!allows(next) || !edit(*ShardIn(next, shard))) return false;
    if (next.FindShard(shard)->dedicated) SeparateFriendSlots(next);
    return true;
  };
  const auto outcome = [shard, allows, edit](const Topology* now) -> std::optional<Result<void>> {
    if (const TopologyShard* const found = now->FindShard(shard))
      if (TopologyShard copy = *found; !edit(copy)) return Result<void>();
    const Result<void> allowed = allows(*now);
    return allowed ? std::nullopt : std::optional(allowed);
  };
  return BeginIfFits({.change = change, .outcome = outcome}, false);
}

Result<JobId> NodeRequests::Reweigh(ShardId shard, Weight weight) {
  const auto check = [shard, weight](const Topology& now) {
    if (weight > 0) return Result<void>();
    return CheckOthersTake(now, shard, !now.FindShard(shard)->dedicated);
  };
  return ChangeShard(shard, check, [weight](TopologyShard& its) {
    return std::exchange(its.weight, weight) != weight;
  });
}

Result<JobId> NodeRequests::Dedicate(ShardId shard, bool dedicated) {
  const auto check = [this, shard, dedicated](const Topology& now) -> Result<void> {
    if (!dedicated) return {};
    const TopologyShard& its = *now.FindShard(shard);
    if (its.leaves || its.weight == 0)
      return Fail(Code::kUnavailable, "shard {} takes no slots: {}", shard,
                  its.leaves ? "it is leaving" : "give it a weight first");
    TRY_VOID(CheckOthersTake(now, shard, true));
    return CheckAlive(its);
  };
  return ChangeShard(shard, check, [dedicated](TopologyShard& its) {
    return std::exchange(its.dedicated, dedicated) != dedicated;
  });
}

/// Rejects the abandonment of a shard whose data a reachable node still has.
Result<void> NodeRequests::CheckUnreachable(const TopologyShard& shard) const {
  const TopologyNode* holder = nullptr;
  for (const ShardReplica& copy : shard.replicas)
    if (IsReachable(copy.node) && (holder == nullptr || holder->standby))
      holder = topology()->Find(copy.node);
  if (holder == nullptr) return {};
  if (holder->standby)
    return Fail(Code::kUnavailable,
                "shard {} is down, but {}. To discard the data instead, stop that standby first",
                shard.id, RescueByStandby(*topology(), shard));
  return Fail(Code::kUnavailable, "node {}:{} has the data of shard {}, and is reachable: {}",
              holder->host, holder->port, shard.id,
              CheckAlive(shard) ? "drain the shard instead"
                                : "stop it first, since it lacks confirmed writes");
}

Result<JobId> NodeRequests::Abandon(ShardId shard) {
  TRY_VOID(CheckVoters());
  const Topology* const newest = topology();
  const TopologyShard* const found = newest->FindShard(shard);
  if (found == nullptr) return Fail(Code::kNotFound, "the cluster has no shard {}", shard);
  if (newest->shards.size() == 1) return Fail(Code::kUnavailable, "this is the only shard");
  TRY_VOID(CheckUnreachable(*found));
  const auto outcome = [shard](const Topology* now) -> std::optional<Result<void>> {
    if (now->FindShard(shard) == nullptr) return Result<void>();
    if (now->shards.size() > 1) return std::nullopt;
    // The shard has become the last one, because another was abandoned in the meantime.
    return Fail(Code::kUnavailable, "this is the only shard");
  };
  const auto change = [shard, margin = id_margin_](Topology& next) {
    if (next.FindShard(shard) == nullptr || next.shards.size() == 1) return false;
    std::erase_if(next.shards, [shard](const TopologyShard& each) { return each.id == shard; });
    for (TopologyNode& each : next.nodes)
      if (each.shard == shard) each.shard = kNoShard;
    for (TopologyShard& each : next.shards) {
      if (each.transfer.to != shard) continue;
      each.transfer.to = kNoShard;
      each.transfer.slots.clear();
    }
    std::vector<SlotSpan> slots;
    for (const auto* const ranges : {&next.slots, &next.friend_slots})
      for (const SlotRange& range : *ranges)
        if (range.shard == shard) slots.push_back({range.first, range.last});
    // The first shard takes all slots, and a rebalance then distributes them.
    AssignSlots(next, slots, next.shards.front().id);
    SetIdSkip(next, shard, std::nullopt);
    if (!slots.empty())
      for (const TopologyShard& each : next.shards) SetIdSkip(next, each.id, IdSkip{margin, true});
    return true;
  };
  return Begin({.change = change, .outcome = outcome});
}

Result<JobId> NodeRequests::Set(std::string_view name, std::string_view value) {
  TRY_VOID(CheckVoters());
  const auto change = [name = std::string(name), value = std::string(value)](Topology& next) {
    // Setting the number of shards also frees a node that was reserved to replace another node.
    const bool releases = name == ShardRules::kShardsSetting &&
                          next.settings.erase(std::string(ShardRules::kNodesSetting)) > 0;
    const bool finishes = FinishPromotion(next, name);
    return std::exchange(next.settings[name], value) != value || releases || finishes;
  };
  return BeginIfFits(JobOf(change), false);
}

Result<JobId> NodeRequests::SetEverywhere(std::string_view name, std::string_view value) {
  const auto is_set = [name = std::string(name), value = std::string(value)](const Topology* now) {
    if (now == nullptr) return false;
    const auto found = now->settings.find(name);
    return found != now->settings.end() && found->second == value;
  };
  // A node that has just started waits for the others to confirm its topology.
  if (member_.topology() != nullptr && !is_set(member_.topology())) TRY_VOID(CheckVoters());
  struct Agreed {
    uint64_t version = 0;  // the first topology version with the new setting, or 0
    int64_t at_us = 0;
  };
  const auto agreed = std::make_shared<Agreed>();
  const auto change = [agreed, name = std::string(name),
                       value = std::string(value)](Topology& next) {
    if (agreed->version != 0) return false;  // do not overwrite the value of a later request
    const auto [at, is_new] = next.settings.try_emplace(name);
    return std::exchange(at->second, value) != value || is_new;
  };
  const auto outcome = [this, agreed, is_set](const Topology* now) -> std::optional<Result<void>> {
    const int64_t now_us = clock_.MonotonicUs();
    if (agreed->version == 0 && !is_set(now)) return std::nullopt;
    if (agreed->version == 0) *agreed = {now->version, now_us};
    const bool waits = !AllHave(agreed->version) && now_us - agreed->at_us < kAwayMs * 1000;
    return waits ? std::nullopt : std::optional(Result<void>());
  };
  return Begin({.change = change, .outcome = outcome});
}

/// Whether all reachable nodes have reported `version` of the topology. Asks those that have not.
bool NodeRequests::AllHave(uint64_t version) {
  const int64_t now_us = clock_.MonotonicUs();
  const bool may_ask = now_us >= asks_versions_us_;
  bool all = true;
  for (const TopologyNode& node : topology()->nodes) {
    if (node.id == self() || !IsReachable(node.id) || versions_[node.id] >= version) continue;
    all = false;
    if (may_ask) member_.Post(node.id, NodeMessageKind::kVersion, {});
  }
  if (may_ask && !all) asks_versions_us_ = now_us + kAskVersionsAgainUs;
  return all;
}

void NodeRequests::OnMessage(const NodeMessage& message) {
  if (message.kind == NodeMessageKind::kMemory) scan_.OnMessage(message.from, message.payload);
  if (message.kind == NodeMessageKind::kPromotion)
    promotion_.OnMessage(message.from, message.payload);
  if (message.kind != NodeMessageKind::kVersion || member_.topology() == nullptr) return;
  if (message.payload.empty()) {
    std::string answer;
    AppendVarint(answer, member_.topology()->version);
    member_.Post(message.from, NodeMessageKind::kVersion, answer);
  } else {
    versions_[message.from] = ByteReader(message.payload).Varint();
  }
}

Result<JobId> NodeRequests::Exchange(std::vector<SettingChange> changes) {
  TRY_VOID(CheckVoters());
  const auto all = std::make_shared<const std::vector<SettingChange>>(std::move(changes));
  const auto has_all = [all](const Topology& topology, auto SettingChange::*side) {
    return std::all_of(all->begin(), all->end(), [&](const SettingChange& each) {
      const auto at = topology.settings.find(each.name);
      return (at == topology.settings.end() ? std::nullopt : std::optional(at->second)) ==
             each.*side;
    });
  };
  const auto change = [all, has_all](Topology& next) {
    if (!has_all(next, &SettingChange::from) || has_all(next, &SettingChange::to)) return false;
    for (const SettingChange& each : *all) next.settings[each.name] = each.to;
    return true;
  };
  const auto outcome = [has_all](const Topology* newest) -> std::optional<Result<void>> {
    if (has_all(*newest, &SettingChange::to)) return Result<void>();
    if (has_all(*newest, &SettingChange::from)) return std::nullopt;
    return Fail(Code::kVersionConflict, "another node has changed the same setting");
  };
  return Begin({.change = change, .outcome = outcome});
}

Result<JobId> NodeRequests::Recover() {
  if (shard_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  if (!member_.has_cluster())
    return Fail(Code::kUnavailable,
                "this node belongs to no cluster: create one with CLUSTER CREATE");
  if (member_.is_standby())
    return Fail(Code::kUnavailable, "this node is a standby: use `cluster promote`");
  TRY_VOID(CheckLost());
  if (member_.newest_received() != nullptr && member_.newest_received()->shards.size() > 1)
    return Fail(
        Code::kUnavailable,
        "this cluster had {} shards, and this node has the data of only one. Stop all nodes, "
        "and start `cloakroom-server --recover-from` with their directories or backups",
        member_.newest_received()->shards.size());
  if (is_witness_)
    return Fail(Code::kUnavailable,
                "this node is a witness and has no data: recover a node with data");
  if (!copy_->is_whole())
    return Fail(
        Code::kUnavailable,
        "this node has incomplete data from an unfinished full resync: recover another node");
  TRY_VOID(member_.Recover(id_margin_));
  return Begin({.change = nullptr, .outcome = [this](const Topology* /*newest*/) {
                  return node_.serves() ? std::optional(Result<void>()) : std::nullopt;
                }});
}

Result<JobId> NodeRequests::Promote(PromotionMode mode) {
  TRY(ClusterJobs::Job job, promotion_.MakeJob(mode, id_margin_));
  return Begin(std::move(job));
}

Result<JobId> NodeRequests::RejectPromotion() {
  const ClusterId promoted = node_.successor();
  if (promoted == kNoCluster)
    return Fail(Code::kUnavailable,
                "this cluster is not superseded: send the command to a node of the old one");
  TRY_VOID(CheckVoters());
  return Begin(JobOf([promoted](Topology& next) {
    if (IsPromotionRejected(next, promoted)) return false;
    cloakroom::RejectPromotion(next, promoted);
    return true;
  }));
}

Result<JobId> NodeRequests::Failover(NodeId node) {
  TRY_VOID(CheckVoters());
  const TopologyShard* const shard = topology()->ShardWith(node == kNoNode ? self() : node);
  if (shard == nullptr) return Fail(Code::kUnavailable, "the node is not a replica of any shard");
  if (IsStandby(*topology(), node))
    return Fail(Code::kUnavailable,
                "a standby takes over only with its whole region: see `cluster promote`");
  const std::vector<NodeId> successors =
      node == kNoNode ? SuccessorsOf(*topology(), *shard) : std::vector{node};
  const auto takes_over = [&](const ShardReplica& copy) {
    // A named replica may be out of sync only because it is running a script.
    const bool may_catch_up =
        copy.node == node && !topology()->Find(node)->delayed && IsAlive(member_.AbsentMs(node));
    return (copy.in_sync || may_catch_up) && copy.node != shard->primary &&
           HasNode(successors, copy.node);
  };
  const auto next_primary =
      std::find_if(shard->replicas.begin(), shard->replicas.end(), takes_over);
  if (next_primary == shard->replicas.end())
    return Fail(Code::kUnavailable, "{}",
                node == kNoNode          ? "there is no in-sync replica: see CLUSTER STATUS"
                : node == shard->primary ? "this node is the primary already"
                                         : "this replica is unreachable or delayed");
  const NodeId wanted = next_primary->node;
  // Whether the topology has recorded the request for the next primary.
  const auto asked = std::make_shared<bool>(false);
  const auto change = [wanted, asked, id = shard->id](Topology& next) {
    const auto each = std::find_if(next.shards.begin(), next.shards.end(),
                                   [id](const TopologyShard& its) { return its.id == id; });
    if (each == next.shards.end() || *asked || each->wanted == wanted || each->primary == wanted)
      return false;
    each->wanted = wanted;
    return true;
  };
  const auto outcome = [wanted, asked,
                        id = shard->id](const Topology* now) -> std::optional<Result<void>> {
    if (now->FindShard(id) == nullptr)
      return Fail(Code::kUnavailable, "shard {} was removed meanwhile", id);
    const TopologyShard& each = *now->FindShard(id);
    if (each.primary == wanted) return Result<void>();
    if (each.wanted == wanted) *asked = true;
    if (!*asked || each.wanted == wanted || each.primary == kNoNode) return std::nullopt;
    return Fail(Code::kUnavailable,
                "the node has not taken over: it is down, did not catch up in time, or not all "
                "nodes can connect to it. See CLUSTER STATUS");
  };
  return Begin({.change = change, .outcome = outcome});
}

}  // namespace cloakroom
