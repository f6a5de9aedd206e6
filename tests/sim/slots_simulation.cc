#include "tests/sim/slots_simulation.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "store/base/hash.h"
#include "store/cluster/shard_plan.h"
#include "tests/sim/bandwidth_watch.h"
#include "tests/sim/large_value_clients.h"
#include "tests/sim/login_clients.h"
#include "tests/sim/shared_key_clients.h"
#include "tests/sim/sim_cables.h"
#include "tests/sim/slots_clients.h"
#include "tests/sim/slots_cluster.h"
#include "tests/sim/slots_operator.h"
#include "tests/sim/user_clients.h"

namespace cloakroom {
namespace {

class SlotsSimulator : public SlotsCluster {
 public:
  SlotsSimulator(uint64_t seed, const SlotsOptions& options) : SlotsCluster(seed, options.trace) {
    workloads_.push_back(std::make_unique<SharedKeyClients>(*this));
    if (!options.only_shared_keys) {
      workloads_.push_back(std::make_unique<SlotsClients>(*this));
      workloads_.push_back(std::make_unique<LoginClients>(*this));
      workloads_.push_back(std::make_unique<UserClients>(*this));
      workloads_.push_back(std::make_unique<LargeValueClients>(*this));
    }
    flushes_ = Chance(30);
    const size_t count = 4 + random_.Below(5);
    watches_.resize(count);
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(std::make_unique<SlotsNode>(records_, random_.Draw()));
      SlotsNode& node = *nodes_[i];
      node.pace = 0.95 + static_cast<double>(random_.Below(100)) / 1000;
      if (!node.MakeDirectory()) Problem("no directory");
      // Some nodes join later.
      node.starts_ms = i < 3 ? 0 : static_cast<int64_t>(random_.Below(8000));
      if (i < 3) Start(i);
    }
    if (!nodes_[0]->member->Found()) Problem("cannot found a cluster");
    Await("a cluster", [this] { return nodes_[0]->begun; });
  }

  SlotsSimulation Run() {
    const int64_t until_ms = now_ms_ + 12'000 + static_cast<int64_t>(random_.Below(8'000));
    while (good() && now_ms_ < until_ms) {
      if (random_.Below(400) == 0) Fault();
      Operate();
      Step();
    }
    Heal();
    result_.Count(SlotsEvent::kVirtualMs, static_cast<uint64_t>(now_ms_));
    result_.problem = problem_;
    return result_;
  }

 private:
  [[nodiscard]] SlotMoves::Options MovesOf(size_t i) const {
    return {.hash_seed = i + 1, .transfer_bytes = 200'000, .bytes_per_second = bytes_per_second_};
  }

  void Start(size_t i) {
    SlotsNode& node = *nodes_[i];
    ClusterMember::Options options = SimHost::OptionsOf(i);
    options.settings = ShardRules::SettingsOf(1, 0);
    watches_[i] = BandwidthWatch();
    watches_[i].SetLimit(bytes_per_second_);
    const Result<void> started =
        node.Start(options,
                   {.send = [this, i](const PeerAddress& to,
                                      std::string bytes) { Send(i, to, std::move(bytes)); },
                    .changed =
                        [this, &node] {
                          node.Learned();
                          Watch(*node.member->topology());
                        },
                    .heard =
                        [&node](const PeerAddress& /*from*/, const NodeMessage& message) {
                          if (!node.moves) return;
                          node.moves->Heard(message);
                          node.logins->Heard(message);
                        },
                    .change =
                        [this, &node](Topology& next) {
                          const bool moved = node.moves && node.moves->Change(next);
                          return operator_.Change(next) || moved;
                        },
                    .failed = [&node](const Error& /*error*/) { node.failed = true; }},
                   MovesOf(i));
    if (!started) return Problem("node {} does not start: {}", i, started.error().message);
    if (now_ms_ > 0 || i != 0) node.Join(i, nodes_.size());
    Trace("node {} is {:016x}", i, node.member->node());
  }

  void Watch(const Topology& newest) {
    if (newest.version <= topology_.version) return;
    if (newest.version > 3000) Problem("the topology changes again and again");
    operator_.Watch(topology_, newest);
    topology_ = newest;
  }

  /// What people do in a millisecond.
  void Operate() {
    operator_.Step();
    if (OneIn(4000)) Limit(Chance(50) ? 0 : uint64_t{30'000} << random_.Below(6));
    if (!flushes_ || !HasTransfer() || !OneIn(1000)) return;
    flushes_ = false;
    Trace("FLUSHALL begins");
    flush_.Begin([](const SlotsNode& /*node*/, WriteBatch& batch) { batch.FlushAll(); });
  }

  void Limit(uint64_t bytes_per_second) {
    Trace("moves may send {} bytes a second", bytes_per_second);
    bytes_per_second_ = bytes_per_second;
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i]->SetOptions(MovesOf(i));
      watches_[i].SetLimit(bytes_per_second);
    }
  }

  void Kill(size_t i, int64_t for_ms) {
    Trace("node {} is killed", i);
    nodes_[i]->Kill();
    nodes_[i]->starts_ms = now_ms_ + for_ms;
  }

  /// Whether a copy may lose records that it has not synced: another one must have all that was
  /// promised.
  [[nodiscard]] bool MayLose(size_t i) {
    if (now_ms_ < lost_ms_ + 5000) return false;
    uint64_t heard = 0;  // the newest version that might be chosen
    for (const auto& node : nodes_)
      if (node->member && node->member->newest_heard())
        heard = std::max(heard, node->member->newest_heard()->version);
    if (heard > topology_.version || !topology_.IsSettled()) return false;
    size_t voters = 0;
    for (size_t other = 0; other < nodes_.size(); ++other)
      if (other != i && nodes_[other]->member)
        voters += HasNode(topology_.voters, nodes_[other]->member->node()) ? 1 : 0;
    if (2 * voters <= topology_.voters.size()) return false;
    const TopologyShard* const shard = topology_.ShardWith(nodes_[i]->member->node());
    if (shard == nullptr) return true;
    return shard->primary != kNoNode &&
           std::any_of(shard->copies.begin(), shard->copies.end(), [&](const ShardCopy& copy) {
             return copy.in_step &&
                    std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& node) {
                      return node != nodes_[i] && node->member &&
                             node->member->node() == copy.node && node->member->life() == copy.life;
                    });
           });
  }

  void Fault() {
    const size_t i = random_.Below(nodes_.size());
    SlotsNode& node = *nodes_[i];
    switch (random_.Below(11)) {
      case 0:
      case 1:
      case 2:
        if (!node.member) return;
        Count(SlotsEvent::kKill);
        return Kill(i, static_cast<int64_t>(random_.Below(Chance(20) ? 4000 : 800)));
      case 3: {
        if (!node.member || !MayLose(i)) return;
        Count(SlotsEvent::kPowerCut);
        lost_ms_ = now_ms_;
        node.Kill();
        node.log = records_.Cut(
            node.log, std::max(records_.index(node.synced),
                               records_.index(node.log) -
                                   std::min<uint64_t>(records_.index(node.log), random_.Below(9))));
        node.disk.Crash();
        node.clock.Reboot();
        node.starts_ms = Within(2000);
        return Trace("node {} loses its power", i);
      }
      case 4:
      case 5:
        Count(SlotsEvent::kHang);
        node.hangs_until_ms = Within(1200);
        return Trace("node {} hangs until {}", i, node.hangs_until_ms);
      case 6:
        if (!node.member || operator_.removed() >= nodes_.size() / 3) return;
        operator_.Remove(node.member->node());
        return Trace("node {} is to be removed", i);
      case 7:
        return cables_.Mend();
      case 8:
        return Doom(i);
      default:
        Count(SlotsEvent::kCutLinks);
        cables_.CutSome(i, nodes_.size(), 50);
        Trace("links of node {} are cut", i);
    }
  }

  /// Keeps a primary's records from its copies, and has it killed soon. So a failover loses what
  /// other shards may have heard of.
  void Doom(size_t i) {
    if (!nodes_[i]->member || !nodes_[i]->begun || doomed_ms_ > now_ms_) return;
    for (size_t copy = 0; copy < nodes_.size(); ++copy)
      if (nodes_[copy]->follows == nodes_[i]->member->node()) cables_.Cut(i, copy);
    doomed_ = i;
    doomed_ms_ = Within(150) + 1;
    Trace("node {} is cut off from its copies", i);
  }

  void Send(size_t from, const PeerAddress& to, std::string bytes) {
    const size_t target = SimHost::NumberOf(to);
    if (watches_[from].Sent(bytes)) Count(SlotsEvent::kThrottle);
    cables_.Send(now_ms_, from, target, [this, from, target, bytes = std::move(bytes)] {
      if (nodes_[target]->member)
        static_cast<void>(nodes_[target]->member->Receive(SimHost::AddressOf(from), bytes));
    });
  }

  /// Sends the log of a primary to the copies that follow it.
  void Feed(size_t i) {
    SlotsNode& primary = *nodes_[i];
    for (size_t to = 0; to < nodes_.size(); ++to) {
      if (to == i || !nodes_[to]->member || nodes_[to]->follows != primary.member->node()) continue;
      cables_.Send(now_ms_, i, to,
                   [=, this, id = primary.member->node(), run = primary.member->run(),
                    epoch = primary.epoch, log = primary.log, time = primary.shard->now()] {
                     SlotsNode& copy = *nodes_[to];
                     if (!copy.member || copy.follows != id || copy.epoch != epoch) return;
                     if (!copy.Take(log, time)) return;
                     cables_.Send(now_ms_, to, i,
                                  [=, this, node = copy.member->node(), life = copy.member->life(),
                                   sequence = records_.index(copy.log)] {
                                    SlotsNode& asker = *nodes_[i];
                                    if (asker.member && asker.member->run() == run && asker.leads &&
                                        asker.epoch == epoch)
                                      asker.member->Confirmed(node, life, sequence);
                                  });
                   });
    }
  }

  void Step() {
    NextMillisecond();
    if (now_ms_ == doomed_ms_ && nodes_[doomed_]->member) {
      Count(SlotsEvent::kKill);
      Kill(doomed_, 800);
      cables_.Mend();
    }
    cables_.Deliver(now_ms_, [this](size_t to) { return nodes_[to]->hangs_until_ms; });
    for (size_t i = 0; i < nodes_.size(); ++i) {
      SlotsNode& node = *nodes_[i];
      node.Tick();
      watches_[i].Tick();
      if (!node.member && now_ms_ >= node.starts_ms) Start(i);
      if (!node.Poll(now_ms_)) continue;
      if (node.failed) {
        Kill(i, 100);
        continue;
      }
      node.Turn();
      if (!watches_[i].EndTurn(node.moves->held().any())) Problem("node {} sends too fast", i);
      if (node.begun && epochs_.insert(node.epoch).second)
        for (const auto& workload : workloads_) workload->Appointed(node);
      if (node.leads) Feed(i);
      if (random_.Below(200) == 0) node.synced = node.log;
    }
    if (flush_.Step()) {
      Trace("FLUSHALL has ended");
      for (const auto& workload : workloads_) workload->Flushed();
    }
    if (flush_.under_way()) return;
    for (const auto& workload : workloads_) workload->Step();
  }

  template <typename Ready>
  void Await(const char* what, Ready ready) {
    const int64_t until_ms = now_ms_ + 60'000;
    while (good() && !ready() && now_ms_ < until_ms) Step();
    if (now_ms_ >= until_ms) Problem("there is not {}", what);
  }

  /// Whether all slots are where they should be, and nowhere else.
  [[nodiscard]] bool IsLevel() {
    if (HasTransfer() || SlotPlan::Left(topology_) > 0) return false;
    size_t owned = 0;
    for (const TopologyShard& shard : topology_.shards) {
      if (shard.leaves || shard.primary == kNoNode) return false;
      for (const auto& node : nodes_) {
        if (!node->member || node->member->node() != shard.primary) continue;
        if (!node->begun || !node->member->Serves()) return false;
        if (node->member->topology()->version != topology_.version) return false;
        owned += node->moves->own().count();
        if (HasForeign(*node)) return false;
      }
    }
    return owned == kSlotCount;
  }

  [[nodiscard]] static bool HasForeign(const SlotsNode& node) {
    const Keyspace& keys = node.keys();
    for (uint32_t slot = 0; slot < kSlotCount; ++slot)
      if (!node.moves->own()[slot] && (keys.SlotSize(0, slot) > 0 || keys.SlotSize(1, slot) > 0 ||
                                       keys.sessions().SlotSize(slot) > 0))
        return true;
    return false;
  }

  /// Prints what the nodes know, for whoever reads a trace.
  void Describe() {
    for (const TopologyShard& shard : topology_.shards) {
      std::string copies;
      for (const ShardCopy& copy : shard.copies)
        copies += fmt::format(" {:016x}{}", copy.node, copy.in_step ? "" : " (out)");
      Trace("shard {}: epoch {}, primary {:016x}, copies{}, leaves {}, transfer {} to {} of {}",
            shard.id, EpochNumber(shard.epoch), shard.primary, copies, shard.leaves,
            shard.transfer.number, static_cast<int>(shard.transfer.to),
            shard.transfer.slots.size());
    }
    for (const TopologyNode& node : topology_.nodes)
      Trace("node {:016x}: meant for {}, leaves {}", node.id, static_cast<int>(node.shard),
            node.leaves);
    for (size_t i = 0; i < nodes_.size(); ++i) {
      const SlotsNode& node = *nodes_[i];
      if (!node.member) continue;
      const SlotMoves::Progress progress = node.moves->progress();
      Trace("node {}: version {} of {}, voter {}", i, node.member->topology()->version,
            node.member->newest_heard()->version, HasNode(topology_.voters, node.member->node()));
      Trace("node {}: shard {}, leads {}, serves {}, own {}, held {}, to {}: {} of {}, foreign {}",
            i, static_cast<int>(node.member->shard()), node.leads, node.member->Serves(),
            node.moves->own().count(), node.moves->held().count(), static_cast<int>(progress.to),
            progress.said, progress.total, HasForeign(node));
      Trace("node {}: logins are {}", i, node.logins->idle() ? "idle" : "under way");
    }
    Trace("{} slots are to move", SlotPlan::Left(topology_));
  }

  void Heal() {
    cables_.Calm();
    for (const auto& node : nodes_) node->Heal(now_ms_);
    operator_.Resume();
    Limit(0);
    Trace("healed");
    const auto is_level = [this] { return now_ms_ % 100 == 0 && !flush_.under_way() && IsLevel(); };
    Await("a level cluster after the faults", is_level);
    finishes_ = true;
    Await("an answer to each client", [&] {
      return std::ranges::all_of(workloads_, [](const auto& each) { return each->IsDone(); }) &&
             is_level();
    });
    if (!good() && trace_) Describe();
    for (const auto& workload : workloads_)
      if (good()) workload->Check();
  }

  SimCables cables_{random_};
  SlotsOperator operator_{*this};
  std::vector<std::unique_ptr<SlotsWorkload>> workloads_;
  GatheredCommand flush_{*this, SlotsEvent::kFlushInMove};
  bool flushes_ = false;  // FLUSHALL is still to come
  uint64_t bytes_per_second_ = 0;
  std::vector<BandwidthWatch> watches_;  // one for each node
  std::set<uint64_t> epochs_;            // in which a node has served
  int64_t lost_ms_ = 0;
  size_t doomed_ = 0;  // the node that is killed at doomed_ms_
  int64_t doomed_ms_ = 0;
};

}  // namespace

SlotsSimulation SimulateSlots(uint64_t seed, const SlotsOptions& options) {
  return SlotsSimulator(seed * 7919 + 1, options).Run();
}

}  // namespace cloakroom
