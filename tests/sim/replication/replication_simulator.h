#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/clock_watch.h"
#include "tests/sim/replication/cluster_client.h"
#include "tests/sim/replication/cluster_node.h"
#include "tests/sim/replication/cluster_oracle.h"
#include "tests/sim/replication/replication_simulation.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {

/// The implementation of SimulateReplication, for one run.
class ReplicationSimulator {
 public:
  ReplicationSimulator(uint64_t seed, const SimulationOptions& options);
  ReplicationSimulation Run();

 private:
  using At = ClusterOracle::At;
  static constexpr TimeMs kTimeOffMaxMs = 1500;  // largest jump of time between two records

  /// A machine with the things that survive its processes, and what the simulation knows of it.
  struct Node {
    Node(SimCluster::Machine& its_machine, size_t its_index, uint64_t seed)
        : index(its_index), machine(its_machine), disk(machine.clock, seed), random(seed + 1) {}
    const size_t index;
    SimCluster::Machine& machine;
    SimDisk disk;
    SeededRandom random;
    std::unique_ptr<ClusterProcess> process;  // nullptr: there is none
    std::unique_ptr<ClusterClient> client;    // runs on a machine of its own
    std::optional<size_t> follows;            // its primary, set by an operator or a failover
    std::optional<size_t> configured;         // its primary in the configuration
    std::optional<size_t> overridden;         // an earlier one that its saved role may still name
    bool unnoted = false;                     // a power cut may have lost its new role
    TimeMs delay_ms = 0;                      // replica-apply-delay
    bool promoting = false;         // it applies held back records before it becomes a primary
    int64_t back_us = 0;            // when it starts or continues
    At at = ClusterOracle::kEmpty;  // the newest record that it has
    std::vector<At> past;           // the newest records of its earlier states
    std::vector<At> ended;          // the newest record of each ended process
    bool syncing = false;
    bool sync_goes_on = false;  // the connection that sends its image is up
    bool sync_slowed = false;
    /// The state in which it has asked a replica to take over.
    struct HandOver {
      At at = ClusterOracle::kEmpty;
      HistoryId history{};
      bool forced = false;
      bool aborted = false;
    };
    std::optional<HandOver> hand_over;
    bool forces = false;  // whether the current failover is forced
    FailoverState failover = FailoverState::kNone;
    bool doubts = false;
    // From the last turn.
    TimeMs shown_time = 0;  // the shard's time
    int64_t shown_us = 0;   // when it had that time
    bool was_primary = false;
    uint64_t kept_from = 1;  // the oldest record that can still be kept in a file
    uint64_t os = 0;         // the last record promised at kOs
    uint64_t disk_at = 0;    // the last record promised at kDisk
    uint64_t full_syncs = 0;
    uint64_t partial = 0;
    std::map<std::string, uint64_t> acks;  // acknowledged records by the address of the replica
    ClockWatch clock_watch;
    // False after a start that could not know the time, until the next record.
    bool time_is_known = true;
  };

  bool Chance(uint64_t percent) { return random_.Below(100) < percent; }
  template <typename... Args>
  void Trace(fmt::format_string<Args...> format, Args&&... args) {
    if (trace_)
      fmt::print("{:>9.3f} {}\n", static_cast<double>(cluster_->now_us()) / 1e6,
                 fmt::format(format, std::forward<Args>(args)...));
  }
  template <typename... Args>
  void Problem(fmt::format_string<Args...> format, Args&&... args) {
    if (!result_.problem.empty()) return;
    result_.problem = fmt::format(format, std::forward<Args>(args)...);
    Trace("PROBLEM {}", result_.problem);
  }
  void Expect(const Node& node, const char* what, const std::string& problem) {
    if (!problem.empty()) Problem("node {} {}: {}", node.index, what, problem);
  }
  [[nodiscard]] bool good() const { return result_.problem.empty(); }
  [[nodiscard]] Node& Any() { return *nodes_[random_.Below(nodes_.size())]; }
  [[nodiscard]] Node* AnyUp(bool primary);
  [[nodiscard]] std::string Where(At at) const;

  void Draw();
  void Step(TimeMs span_ms);
  void Pass(TimeMs span_ms, TimeMs step_ms);
  [[nodiscard]] bool TakesImage() const;
  void Work();
  // Faults and operators.
  void Trouble();
  void Act();
  void Harass();
  void ActOnNetwork();
  void ActOnMachine();
  void ActAsPeople();
  void LoseDisk(Node& node);
  void TakeImage(Node& node);
  void Promote(Node& node);
  void Follow(Node& node, const Node& target);
  void Configure(Node& node);
  // Planned failovers, in replication_failovers.cc.
  [[nodiscard]] bool FailOver(Node& node, const FailoverRequest& request);
  void FailOverSomehow(Node& node);
  void AbortFailover(Node& node);
  void HarassFailover(Node& node);
  [[nodiscard]] bool AsksWhoSyncs(const Node& node) const;
  void EndFailovers();
  Node& FailOverInPeace(Node& primary);
  void LookAtStart(Node& node);
  void LookAtRole(Node& node);
  void LookAtHandOver(Node& successor);
  void LookAtEnded(const Node& node, const HistoryId& history, uint64_t sequence);
  void IsPrimaryAgain(const Node& node);
  // Processes.
  void Start(Node& node);
  void End(Node& node, bool power);
  void EndIfFailed(Node& node);
  void BringBack(Node& node);
  // The end of all faults.
  void Heal();
  void EndDelays();
  [[nodiscard]] bool Level(const Node& primary);
  void Converge(Node& primary);
  // Checks.
  void Observe(Node& node);
  void Tap(Node& node);
  void LookAtTime(Node& node);
  void CompareTimes(Node& primary);
  void Jump(Node& node);
  void LookAtSync(Node& node);
  void LookAtKept(Node& node, At lost, At now, TimeMs time);
  [[nodiscard]] bool HasKeptRecords(Node& node, At lost, uint64_t first);
  [[nodiscard]] bool HasKeptState(Node& node, At lost, TimeMs time);
  [[nodiscard]] bool Holds(Node& node, const std::string& directory, At last, uint64_t first);
  void LookAtAcks(Node& primary);
  void LookAtReply(const Node& node, const ClusterClient::Words& words, uint64_t asked_at,
                   std::string_view reply);
  [[nodiscard]] bool HasHad(const Node& node, At at) const;
  [[nodiscard]] size_t Holders(const Node& besides, At at) const;
  void LookAtRecovered(Node& node, bool marked);
  void Promises(Node& node);
  void CheckState(Node& node, const char* what);
  void CheckDigests();

  /// A history that a planned failover has ended.
  struct Ended {
    HistoryId history{};
    uint64_t last = 0;
    size_t former = 0;  // the former primary
    bool holds = true;  // false: it has become a primary again
    size_t successor = 0;
    At begun = ClusterOracle::kEmpty;  // the newest record when the successor took over
  };

  SeededRandom random_;
  const uint64_t seed_;
  const bool trace_;
  const uint64_t steps_wanted_;
  ReplicationSimulation result_;
  ClusterNodeOptions options_;
  TimeMs time_lost_ms_ = -1;  // when a start could not know the time
  ClusterOracle oracle_{ClusterProcess::kDatabases};
  std::unique_ptr<SimCluster> cluster_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Ended> ended_;
  SeededRandom clients_random_;
};

}  // namespace cloakroom
