#include "tests/sim/failover/shard_simulation.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "store/cluster/failover/cluster_member.h"
#include "tests/sim/failover/shard_node.h"
#include "tests/sim/sim_cables.h"
#include "tests/sim/sim_run.h"

namespace cloakroom {
namespace {

using At = RecordTree::At;

class ShardSimulator : public SimRun {
 public:
  ShardSimulator(uint64_t seed, bool trace, bool calm) : SimRun(seed, trace), calm_(calm) {
    if (calm) cables_.Calm();
    const size_t count = calm ? 3 : 3 + random_.Below(3);
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(std::make_unique<ShardNode>(records_, random_.Next()));
      ShardNode& node = *nodes_[i];
      node.pace = calm ? 0.995 + Part() * 0.01 : 0.92 + Part() * 0.16;
      MakeDirectory(node);
      Start(i);
    }
    if (!nodes_[0]->member->Bootstrap()) Problem("cannot found a cluster");
    Await("a cluster of all nodes", [this] {
      const Topology* const topology = nodes_[0]->member->topology();
      const TopologyShard* const shard = topology ? topology->FindShard(0) : nullptr;
      return shard && topology->voters.size() == 3 && InStep(*shard) == 3;
    });
  }

  ShardSimulation Run() {
    const int64_t until_ms = now_ms_ + 10'000 + static_cast<int64_t>(random_.Below(10'000));
    while (good() && now_ms_ < until_ms) {
      if (random_.Below(250) == 0) Fault();
      Step();
    }
    Heal();
    result_.virtual_ms = static_cast<uint64_t>(now_ms_);
    result_.problem = problem_;
    return result_;
  }

  int64_t Measure(bool planned) {
    for (uint64_t wait = 500 + random_.Below(500); wait > 0; --wait) Step();
    const size_t primary = Server();
    if (!good() || primary == nodes_.size()) return -1;
    const uint64_t epoch = served_epoch_;
    if (planned)
      nodes_[primary]->member->HandOver();
    else
      Kill(primary, 1'000'000);
    const int64_t began_ms = now_ms_;
    Trace("the primary {}", planned ? "shall hand over" : "is dead");
    while (good() && now_ms_ < began_ms + 10'000 && served_epoch_ == epoch) Step();
    return good() && served_epoch_ > epoch ? now_ms_ - began_ms : -1;
  }

 private:
  [[nodiscard]] double Part() { return static_cast<double>(random_.Below(1'000'000)) / 1e6; }
  static size_t InStep(const TopologyShard& shard) {
    return static_cast<size_t>(
        std::count_if(shard.replicas.begin(), shard.replicas.end(),
                      [](const ShardReplica& copy) { return copy.in_sync; }));
  }

  // Processes

  void MakeDirectory(ShardNode& node) {
    if (!node.MakeDirectory()) Problem("no directory");
  }

  void Start(size_t i) {
    ShardNode& node = *nodes_[i];
    node.leads = node.failed = false;
    node.follows = kNoNode;
    node.asked.clear();
    auto started = ClusterMember::Start(
        {node.clock, node.loop, node.disk, node.random}, SimHost::OptionsOf(i),
        {.send = [this, i](const PeerAddress& to,
                           std::string bytes) { Send(i, to, std::move(bytes)); },
         .changed = [] {},
         .change =
             [this, &node](Topology& next) {
               const bool forgets = ForgetLost(next);
               return (std::exchange(node.deposes, false) && Depose(next)) || forgets;
             },
         .failed = [&node](const Error& /*error*/) { node.failed = true; }});
    if (!started) return Problem("node {} does not start: {}", i, started.error().message);
    node.member = *std::move(started);
    node.member->Begin(node, true);
    if (now_ms_ > 0 || i != 0) node.Join(i, nodes_.size());
    Trace("node {} is {:016x}, at record {} of epoch {}", i, node.member->node(),
          node.newest().sequence, node.newest().epoch);
  }

  /// People remove the nodes whose disks are lost.
  [[nodiscard]] bool ForgetLost(Topology& next) const {
    bool changes = false;
    for (TopologyNode& node : next.nodes)
      if (lost_.contains(node.id) && !node.leaves) changes = node.leaves = true;
    return changes;
  }

  /// Somebody deposes a primary that may be well.
  static bool Depose(Topology& next) {
    TopologyShard& shard = next.shards.front();
    ++shard.epoch;
    shard.primary = kNoNode, shard.run = 0;
    return true;
  }

  void Kill(size_t i, int64_t for_ms) {
    ShardNode& node = *nodes_[i];
    Trace("node {} is killed", i);
    node.member.reset();
    node.disk.KillProcess();
    node.starts_ms = now_ms_ + for_ms;
  }

  // Faults

  /// Whether a copy may lose records: another one must still have all that was promised.
  [[nodiscard]] bool MayLose(size_t i) {
    if (now_ms_ < lost_ms_ + 4000) return false;
    const Topology* newest = nullptr;
    uint64_t heard = 0;  // the newest version that might be chosen
    for (const auto& node : nodes_) {
      if (!node->member || !node->member->topology()) continue;
      if (newest == nullptr || node->member->topology()->version > newest->version)
        newest = node->member->topology();
      heard = std::max(heard, node->member->newest_received()->version);
    }
    // The next topology may strike out the copy that has everything.
    if (newest == nullptr || heard > newest->version || !newest->IsSettled()) return false;
    const TopologyShard& shard = newest->shards[0];
    size_t whole = 0, voters = 0;
    for (size_t other = 0; other < nodes_.size(); ++other) {
      const auto& member = nodes_[other]->member;
      if (!member || other == i) continue;
      voters += HasNode(newest->voters, member->node()) ? 1 : 0;
      for (const ShardReplica& copy : shard.replicas)
        whole +=
            copy.node == member->node() && copy.in_sync && copy.incarnation == member->incarnation()
                ? 1
                : 0;
    }
    return shard.primary != kNoNode && whole >= 1 && 2 * voters > newest->voters.size();
  }

  void Fault() {
    const size_t i = random_.Below(nodes_.size());
    ShardNode& node = *nodes_[i];
    switch (random_.Below(14)) {
      case 0:
      case 1:
      case 2:
        if (!node.member) return;
        ++result_.kills;
        return Kill(i, static_cast<int64_t>(random_.Below(Chance(20) ? 6000 : 800)));
      case 3:
      case 4: {
        if (!node.member || !MayLose(i)) return;
        ++result_.power_cuts;
        lost_ms_ = now_ms_;
        node.member.reset();
        const uint64_t lost = node.newest().sequence - records_.index(node.synced);
        node.log = records_.Cut(node.log, node.newest().sequence - random_.Below(lost + 1));
        node.disk.Crash();
        node.clock.Reboot();
        node.starts_ms = Within(2000);
        return Trace("node {} loses its power, and {} of {} records", i, lost, node.log);
      }
      case 5:
        if (!node.member || !MayLose(i)) return;
        ++result_.lost_disks;
        lost_ms_ = now_ms_;
        lost_.insert(node.member->node());
        Kill(i, 500);
        node.disk.Replace();
        MakeDirectory(node);
        node.log = node.synced = RecordTree::kEmpty;
        return Trace("node {} loses its disk", i);
      case 6:
      case 7:
        ++result_.hangs;
        node.hangs_until_ms = Within(1500);
        return Trace("node {} hangs until {}", i, node.hangs_until_ms);
      case 8:
        if (node.member && node.leads) {
          ++result_.hand_overs;
          Trace("node {} shall hand over", i);
          node.member->HandOver();
        }
        return;
      case 9:
        return cables_.Mend();
      case 10:
      case 11:
        node.deposes = true;
        return;
      default:
        ++result_.cut_links;
        cables_.CutSome(i, nodes_.size(), 30);
        Trace("links of node {} are cut", i);
    }
  }

  // Messages, and the records that copies get from their primary

  void Later(size_t from, size_t to, std::function<void(ShardNode&)> arrive) {
    cables_.Send(now_ms_, from, to, [&node = *nodes_[to], arrive = std::move(arrive)] {
      if (node.member) arrive(node);
    });
  }

  void Send(size_t from, const PeerAddress& to, std::string bytes) {
    Later(from, SimHost::NumberOf(to), [from, bytes = std::move(bytes)](ShardNode& node) {
      static_cast<void>(node.member->Receive(SimHost::AddressOf(from), bytes));
    });
  }

  void Feed(size_t i) {
    ShardNode& primary = *nodes_[i];
    for (size_t to = 0; to < nodes_.size(); ++to) {
      if (to == i || !nodes_[to]->member) continue;
      Later(i, to,
            [=, this, id = primary.member->node(), run = primary.member->run(),
             epoch = primary.epoch, log = primary.log](ShardNode& copy) {
              if (copy.follows != id || copy.epoch != epoch || !Take(copy, log, epoch)) return;
              Later(to, i,
                    [=, this, node = copy.member->node(), incarnation = copy.member->incarnation(),
                     sequence = copy.newest().sequence](ShardNode& asker) {
                      if (asker.member->run() == run && asker.leads && asker.epoch == epoch)
                        asker.member->Confirmed(node, incarnation, sequence);
                    });
            });
    }
  }

  /// Gives a copy the records of its primary. False: it is not ready.
  bool Take(ShardNode& copy, At log, uint64_t epoch) {
    const At common = records_.Common(copy.log, log);
    if (common == log && records_.epoch(copy.log) == epoch) return true;  // a late message
    if (common != copy.log && (copy.gives_up || Chance(50))) {
      copy.gives_up = true;  // it may have to ask again
      // There is no image from before the fork. So the copy gives up all records and gets an image.
      if (!copy.member->BeginNewIncarnation()) return false;
      ++result_.new_lives;
      copy.log = copy.synced = RecordTree::kEmpty;
      copy.gives_up = false;
      return false;
    }
    copy.log = log;
    if (!records_.Includes(log, copy.synced)) copy.synced = common;
    return true;
  }

  // Clients

  [[nodiscard]] size_t Server() {
    size_t i = 0;
    while (i < nodes_.size() && !(nodes_[i]->member && nodes_[i]->member->Serves())) ++i;
    return i;
  }

  /// One turn of a server.
  void Serve(size_t i) {
    ShardNode& node = *nodes_[i];
    if (!node.member->Serves()) return;
    if (node.epoch > served_epoch_) {
      Trace("node {} serves in epoch {}, at record {}", i, node.epoch, node.newest().sequence);
      served_epoch_ = node.epoch;
      ++result_.epochs;
      node.asked.clear();
      if (!records_.Includes(node.log, promised_))
        return Problem("node {} serves in epoch {} without promised record {} of epoch {}", i,
                       node.epoch, records_.index(promised_), records_.epoch(promised_));
    }
    // Answers come first, because the process may have hung since the commands.
    const std::optional<uint64_t> promised = node.member->CommitIndex();
    while (!node.asked.empty()) {
      const ShardNode::Asked asked = node.asked.front();
      if (asked.promises && (!promised || *promised < records_.index(asked.at))) break;
      if (node.epoch < served_epoch_)
        return Problem("node {} answers in epoch {}, but epoch {} has begun", i, node.epoch,
                       served_epoch_);
      if (asked.promises) {
        ++result_.promises;
        promises_again_ = true;
        if (records_.index(asked.at) > records_.index(promised_)) promised_ = asked.at;
      } else {
        ++result_.answers;
      }
      node.asked.pop_front();
    }
    if (node.asked.size() < 20) {
      const bool writes = !Chance(20);
      if (writes) node.log = records_.Add(node.log, node.epoch);
      node.asked.push_back({node.log, Chance(50)});
      if (node.asked.back().promises) node.member->Await(records_.index(node.log));
    }
    if (!calm_ && random_.Below(3000) == 0) {
      ++result_.pauses;
      node.hangs_until_ms = Within(800);
      Trace("node {} pauses within a turn until {}", i, node.hangs_until_ms);
    }
  }

  /// At most one process may serve, whatever it does at this moment.
  void CheckServers() {
    size_t servers = 0;
    for (const auto& node : nodes_)
      if (node->member && node->member->Serves()) ++servers;
    if (servers > 1) Problem("{} processes serve at once", servers);
  }

  // Time

  void Step() {
    NextMillisecond();
    cables_.Deliver(
        now_ms_, [this](size_t to) { return nodes_[to]->member ? nodes_[to]->hangs_until_ms : 0; });
    for (size_t i = 0; i < nodes_.size(); ++i) {
      ShardNode& node = *nodes_[i];
      node.Tick();
      if (!node.member && now_ms_ >= node.starts_ms) Start(i);
      if (!node.Poll(now_ms_)) continue;
      if (node.failed) {
        Kill(i, 100);
        continue;
      }
      if (node.leads) {
        Serve(i);
        Feed(i);
      }
      if (random_.Below(200) == 0) node.synced = node.log;
    }
    CheckServers();
  }

  template <typename Ready>
  void Await(const char* what, Ready ready) {
    const int64_t until_ms = now_ms_ + 30'000;
    while (good() && !ready() && now_ms_ < until_ms) Step();
    if (!ready()) Problem("there is not {}", what);
  }

  void Heal() {
    cables_.Calm();
    calm_ = true;
    for (const auto& node : nodes_) node->Heal(now_ms_);
    promises_again_ = false;
    Await("a promise after the faults", [this] { return promises_again_; });
    Trace("there are promises again");
  }

  bool calm_;
  ShardSimulation result_;
  int64_t lost_ms_ = 0;
  RecordTree records_;
  std::vector<std::unique_ptr<ShardNode>> nodes_;
  SimCables cables_{random_};
  std::set<NodeId> lost_;  // nodes whose disks are gone
  uint64_t served_epoch_ = 0;
  At promised_ = RecordTree::kEmpty;  // the newest promised record
  bool promises_again_ = false;
};

}  // namespace

ShardSimulation SimulateShard(uint64_t seed, bool trace) {
  return ShardSimulator(seed * 7919 + 1, trace, false).Run();
}

int64_t MeasureFailover(uint64_t seed, bool planned, bool trace) {
  return ShardSimulator(seed * 104'729 + 1, trace, true).Measure(planned);
}

}  // namespace cloakroom
