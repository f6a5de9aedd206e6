#include "tests/sim/failover/topology_simulation.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "store/base/inject_bug.h"
#include "store/cluster/topology/vote_file.h"
#include "tests/support/seeded_random.h"
#include "tests/unit/store/cluster/topology/register_machines.h"

namespace cloakroom {
namespace {

using Outcome = TopologyRegister::Outcome;

constexpr auto kCounts = std::to_array<std::pair<const char*, uint64_t TopologySimulation::*>>(
    {{"versions", &TopologySimulation::versions},
     {"ok", &TopologySimulation::ok},
     {"conflicts", &TopologySimulation::conflicts},
     {"unknown", &TopologySimulation::unknown},
     {"changes of voters", &TopologySimulation::voters},
     {"kills", &TopologySimulation::kills},
     {"power cuts", &TopologySimulation::power_cuts},
     {"lost disks", &TopologySimulation::lost_disks},
     {"failed syncs", &TopologySimulation::failed_syncs},
     {"hangs", &TopologySimulation::hangs},
     {"cut links", &TopologySimulation::cut_links},
     {"messages", &TopologySimulation::messages}});

std::string Setting(const Topology& topology, const char* name) {
  const auto found = topology.settings.find(name);
  return found == topology.settings.end() ? "" : found->second;
}

class TopologySimulator {
 public:
  explicit TopologySimulator(uint64_t seed)
      : random_(seed), machines_(seed + 1, 3 + random_.Below(4)) {}

  TopologySimulation Run() {
    const size_t count = machines_.size();
    machines_.Form(count >= 5 && Chance(50) ? 5 : 3);
    machines_.passes = [this](const RegisterMachines::Message& message) {
      return !cut_.contains({message.from, message.to});
    };
    machines_.faults = {
        .lost = random_.Below(50), .twice = random_.Below(50), .late = random_.Below(50)};
    for (uint64_t steps = 100 + random_.Below(200); steps > 0 && IsGood(); --steps) Step();
    Heal();
    result_.versions = machines_.chosen.size();
    result_.messages = machines_.messages;
    result_.problem = machines_.problem;
    return result_;
  }

 private:
  [[nodiscard]] bool IsGood() const { return machines_.problem.empty(); }
  [[nodiscard]] bool Chance(uint64_t percent) { return random_.Below(100) < percent; }
  [[nodiscard]] size_t Any() { return random_.Below(machines_.size()); }

  void Step() {
    const uint64_t kind = random_.Below(100);
    if (kind < 60)
      Change(Any());
    else if (kind < 80)
      Fault(Any());
    machines_.Pass(static_cast<TimeMs>(random_.Below(Chance(10) ? 600 : 60)));
    for (size_t i = 0; i < machines_.size(); ++i) {
      if (machines_[i].node && machines_[i].failed) {
        ++result_.failed_syncs;
        End(i);
      }
      if (!machines_[i].node && Chance(20)) machines_.Start(i);
    }
    if (Chance(10)) cut_.clear();
    CheckHistory();
  }

  // Faults

  void End(size_t i) {
    if (Chance(50)) {
      ++result_.kills;
      machines_.Kill(i);
    } else {
      ++result_.power_cuts;
      machines_.CutPower(i);
    }
  }

  void Fault(size_t i) {
    auto& machine = machines_[i];
    switch (random_.Below(6)) {
      case 0:
      case 1:
        if (!machine.node) return;
        End(i);
        if (Chance(50)) machines_.Start(i);
        return;
      case 2:
        ++result_.hangs;
        machine.hangs_until_us =
            machines_.clock.MonotonicUs() + static_cast<int64_t>(random_.Below(1'500'000));
        return;
      case 3:
        machine.disk.faults = {.slow = static_cast<uint32_t>(random_.Below(500)),
                               .write_fails = Chance(20) ? 50U : 0U,
                               .sync_fails = Chance(20) ? 20U : 0U};
        return;
      case 4:
        ++result_.cut_links;
        for (size_t other = 0; other < machines_.size(); ++other) {
          if (Chance(60)) cut_.emplace(i, other);
          if (Chance(60)) cut_.emplace(other, i);
        }
        return;
      default:
        if (machine.node && CanLose(i)) LoseDisk(i);
    }
  }

  /// Whether the cluster can go on without the disk of machine `i`: a majority of the present
  /// voters must stay, and one of the voters in each document that may follow.
  [[nodiscard]] bool CanLose(size_t i) {
    const NodeId id = machines_[i].node->node();
    const auto goes_on = [&](const std::vector<NodeId>& voters) {
      std::vector<NodeId> left = voters;
      std::erase_if(left, [&](NodeId voter) { return voter == id || lost_.contains(voter); });
      return IsQuorum(left, voters);
    };
    const Topology& newest = machines_.chosen.rbegin()->second;
    return goes_on(newest.voters) && goes_on(newest.voters_before) &&
           std::all_of(proposed_.upper_bound(newest.version), proposed_.end(),
                       [&](const auto& proposal) { return goes_on(proposal.second); });
  }

  void LoseDisk(size_t i) {
    ++result_.lost_disks;
    const NodeId id = machines_[i].node->node();
    machines_.ReplaceDisk(i);
    if (InjectBug(Bug::kKeepsIdOfLostDisk)) {
      const auto file = machines_[i].disk.OpenNow("/data/topology.0", Disk::Mode::kCreate);
      if (!(*file)->WriteNow(0, EncodeVote({.node = id}, 0)) || !(*file)->SyncNow() ||
          !machines_[i].disk.SyncDirectoryNow("/data"))
        machines_.Problem("no file");
    } else {
      lost_.insert(id);
    }
    machines_.Start(i);
  }

  // Changes

  /// Node `i` changes something, perhaps several times at once.
  void Change(size_t i) {
    const auto& node = machines_[i].node;
    if (!node || !node->newest()) return;
    if (Chance(5)) node->Refresh();
    for (uint64_t count = Chance(20) ? 3 : 1; count > 0; --count) {
      Topology next = *node->newest();
      next.settings["on"] = next.settings["id"];
      next.settings["id"] = std::to_string(++ids_);
      UpdateNodes(next);
      const bool voters = ReplaceLostVoter(next) || (Chance(30) && SwapVoters(next));
      proposed_.emplace(next.version + 1, next.voters);
      const auto taken =
          node->Replace(next.version, next,
                        [this, voters, id = ids_, version = next.version + 1](Outcome outcome) {
                          Ended(outcome, version, std::to_string(id), voters);
                        });
      if (!taken) machines_.Problem("refused: {}", taken.error().message);
    }
  }

  [[nodiscard]] std::vector<NodeId> Live() const {
    std::vector<NodeId> live;
    for (size_t i = 0; i < machines_.size(); ++i)
      if (const auto& node = machines_[i].node) live.push_back(node->node());
    return live;
  }

  /// Adds new nodes, and removes those that are gone.
  void UpdateNodes(Topology& next) {
    std::erase_if(next.nodes, [&](const TopologyNode& each) {
      return lost_.contains(each.id) && !HasNode(next.voters, each.id);
    });
    for (size_t i = 0; i < machines_.size(); ++i)
      if (machines_[i].node && next.Find(machines_[i].node->node()) == nullptr) {
        next.nodes.push_back(machines_.EntryOf(i));
        RegisterMachines::Sort(next);
      }
  }

  static void Swap(Topology& next, NodeId out, NodeId in) {
    *std::find(next.voters.begin(), next.voters.end(), out) = in;
    std::sort(next.voters.begin(), next.voters.end());
  }

  [[nodiscard]] std::vector<NodeId> Others(const Topology& next) const {
    std::vector<NodeId> others = Live();
    std::erase_if(others, [&next](NodeId id) { return HasNode(next.voters, id); });
    return others;
  }

  bool ReplaceLostVoter(Topology& next) {
    const auto gone = std::find_if(next.voters.begin(), next.voters.end(),
                                   [this](NodeId id) { return lost_.contains(id); });
    const std::vector<NodeId> others = Others(next);
    if (gone == next.voters.end() || others.empty()) return false;
    Swap(next, *gone, others[random_.Below(others.size())]);
    return true;
  }

  bool SwapVoters(Topology& next) {
    bool swapped = false;
    for (uint64_t count = 1 + random_.Below(2); count > 0; --count) {
      const std::vector<NodeId> others = Others(next);
      if (others.empty()) break;
      Swap(next, next.voters[random_.Below(next.voters.size())],
           others[random_.Below(others.size())]);
      swapped = true;
    }
    return swapped;
  }

  void Ended(Outcome outcome, uint64_t version, const std::string& id, bool voters) {
    if (outcome == Outcome::kUnknown) {
      ++result_.unknown;
    } else if (outcome == Outcome::kConflict) {
      ++result_.conflicts;
      refused_.insert(id);
    } else {
      ++result_.ok;
      result_.voters += voters ? 1 : 0;
      const auto chosen = machines_.chosen.find(version);
      if (chosen == machines_.chosen.end() || Setting(chosen->second, "id") != id)
        machines_.Problem("change {} is ok, but not version {}", id, version);
    }
  }

  // Checks

  void CheckHistory() {
    const Topology* before = nullptr;
    for (const auto& [version, topology] : machines_.chosen) {
      if (before && before->version + 1 == version &&
          Setting(topology, "id") != Setting(*before, "id") &&
          Setting(topology, "on") != Setting(*before, "id"))
        machines_.Problem("version {} does not replace the one before", version);
      if (refused_.contains(Setting(topology, "id")))
        machines_.Problem("change {} is refused, but version {}", Setting(topology, "id"), version);
      before = &topology;
    }
  }

  void Heal() {
    machines_.faults = {};
    cut_.clear();
    for (size_t i = 0; i < machines_.size(); ++i) {
      machines_[i].disk.faults = {};
      machines_[i].hangs_until_us = 0;
      if (machines_[i].node && machines_[i].failed) machines_.Kill(i);
      if (!machines_[i].node) machines_.Start(i);
    }
    Agree("after the faults");
    if (!IsGood()) return;
    for (size_t i = 0; i < machines_.size(); ++i) End(i);
    for (size_t i = 0; i < machines_.size(); ++i) machines_.Start(i);
    Agree("after a restart of all");
  }

  /// Waits until a change succeeds and all nodes know it.
  void Agree(const char* when) {
    bool agreed = false;
    const int64_t until_us = machines_.clock.MonotonicUs() + 60'000'000;
    while (IsGood() && !agreed && machines_.clock.MonotonicUs() < until_us) {
      const uint64_t ok = result_.ok;
      Change(Any());
      machines_.Pass(1000);
      agreed = result_.ok > ok;
      for (size_t i = 0; i < machines_.size(); ++i)
        agreed = agreed && machines_[i].version() == machines_[0].version();
      CheckHistory();
    }
    if (!agreed) machines_.Problem("no agreement {}", when);
  }

  SeededRandom random_;
  RegisterMachines machines_;
  TopologySimulation result_;
  std::set<std::pair<size_t, size_t>> cut_;                // from one machine to another
  std::multimap<uint64_t, std::vector<NodeId>> proposed_;  // the voters, by version
  std::set<NodeId> lost_;                                  // nodes whose disks are gone
  std::set<std::string> refused_;  // changes that were reported as conflicts
  uint64_t ids_ = 0;
};

}  // namespace

void TopologySimulation::Add(const TopologySimulation& other) {
  for (const auto& [name, count] : kCounts) this->*count += other.*count;
}

std::string TopologySimulation::Text() const {
  std::string text;
  for (const auto& [name, count] : kCounts)
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", name, this->*count);
  return text;
}

uint64_t TopologySimulation::Least() const {
  uint64_t least = UINT64_MAX;
  for (const auto& [name, count] : kCounts) least = std::min(least, this->*count);
  return least;
}

TopologySimulation SimulateTopology(uint64_t seed) {
  return TopologySimulator(seed * 7919 + 1).Run();
}

}  // namespace cloakroom
