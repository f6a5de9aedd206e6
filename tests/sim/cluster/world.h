#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "redis_compat/script/fiber.h"
#include "tests/sim/cluster/host.h"
#include "tests/sim/cluster/simulation.h"
#include "tests/sim/sim_run.h"
#include "tests/support/sim_cluster.h"

namespace cloakroom {

struct WorldLayout {
  size_t hosts = 9;
  size_t zones = 0;  // 0: the seed decides
};

/// The machines of one run, and those who act on them. Each actor is a function on a fiber of its
/// own, so it reads like a script. Time passes while all actors sleep.
class World : public SimRun {
 public:
  /// What goes wrong in a run. The less it is, the more clients expect.
  enum class Weather : uint8_t {
    kCalm,      // nothing: only the operator acts
    kRestarts,  // servers are stopped in order, and started again
    kFaults,
  };
  /// Whether all nodes of a shard may lose their power at once, and if so, under which appendfsync.
  enum class Outages : uint8_t {
    kNone,
    kSyncAlways,
    kSyncEverySecond,  // only rows, and sessions under `ack disk`, are promised to survive
  };
  enum class Memory : uint8_t { kAmple, kFull, kWasFull };
  struct Actor {
    std::function<void()> script;
    Fiber fiber{};
    int64_t wakes_ms = 0;
  };

  World(uint64_t seed, Weather its_weather, Outages its_outages, bool trace,
        WorldLayout layout = {});
  ~World();

  /// Runs `script`, and the actors that it spawns, to their ends.
  [[nodiscard]] ClusterSimulation Run(std::function<void()> script);
  void Spawn(std::function<void()> script) { actors_.emplace_back().script = std::move(script); }
  [[nodiscard]] Actor& actor() { return *actor_; }
  [[nodiscard]] size_t actors() const { return actors_.size(); }
  /// Pauses the actor that calls it. After a problem, no time passes any more.
  void Sleep(int64_t span_ms);
  /// Lets the other actors run, also after a problem.
  void Yield() {
    actor_->wakes_ms = now_ms_ + 1;
    actor_->fiber.Pause();
  }
  void SleepUpTo(uint64_t span_ms) { Sleep(1 + static_cast<int64_t>(random_.Below(span_ms))); }
  /// Sleeps until `holds`, and returns whether that was within `span_ms`.
  bool Await(int64_t span_ms, const std::function<bool()>& holds);
  void Count(const std::string& what, uint64_t times = 1) { counts_[what] += times; }
  /// Returns whether a check passes, and counts the run as excused if it needs the excuse for that.
  [[nodiscard]] bool Passes(std::string_view check, bool holds, bool is_excused);
  [[nodiscard]] uint64_t count(const std::string& what) { return counts_[what]; }
  template <typename Items>
  [[nodiscard]] auto& Any(Items& items) {
    return items[random_.Below(items.size())];
  }

  // The machines.

  [[nodiscard]] SimCluster& network() { return network_; }
  /// The machine of all clients. Nothing fails there.
  [[nodiscard]] SimCluster::Machine& outside() { return network_.machine(hosts_.size()); }
  [[nodiscard]] std::vector<Host*> Hosts(const std::function<bool(Host&)>& matches);
  /// The hosts that are nodes of the cluster, or about to join it.
  [[nodiscard]] std::vector<Host*> Members();
  /// A host without a use, or nullptr.
  [[nodiscard]] Host* Unused();
  [[nodiscard]] Host* HostOf(NodeId node);
  /// Gives a host an address that it has not had. Nobody answers at the old one.
  void GiveAddress(Host& host);
  /// Lets nothing pass from one host to another for a while.
  void Cut(const Host& from, const Host& to, int64_t span_ms);
  void EndCut(const Host& from, const Host& to);
  /// Ends all cuts and hangs, and starts all servers that are to come back.
  void Heal();

  // The cluster, as no client sees it.

  /// The newest topology that a node has known.
  [[nodiscard]] const Topology& topology() const { return topology_; }
  /// Whether all nodes run and hear each other, and know a topology in which they are all there is,
  /// each shard has a primary, and each copy is in step.
  [[nodiscard]] bool IsWhole();
  /// The primary of the shard that has the slot of `name`, or nullptr.
  [[nodiscard]] Host* PrimaryOf(std::string_view name);
  /// Whether the slot of `name` is being copied to another shard.
  [[nodiscard]] bool IsMoving(std::string_view name) const;
  /// How often a shard has lost or got a primary. A failover counts twice.
  [[nodiscard]] uint64_t primary_changes() const { return primary_changes_; }
  /// False once maxmemory may have evicted records of ended sessions.
  [[nodiscard]] bool keeps_history() const { return memory == Memory::kAmple; }

  const Weather weather;
  const Outages outages;
  const bool has_log;
  const size_t replicas;  // of each shard, at first
  bool has_audit_log = false;
  bool has_replica_reads = false;  // the option of all servers; it makes keys and rows stale
  bool has_slow_scripts = false;   // work takes time, so that a long script pauses
  Words shared_policy;             // policy items for the namespaces that episodes share
  /// Whether faults and changes go on.
  [[nodiscard]] bool storms() const { return good() && !is_healed_; }
  /// Whether clients go on. Afterwards they check all that they were told once more.
  [[nodiscard]] bool is_open() const { return good() && !closes; }
  bool closes = false;
  Memory memory = Memory::kAmple;
  /// Whether an outage has left a replica that was out of sync with the newest records. That
  /// replica takes over without its sessions.
  bool has_dropped_sessions = false;
  /// When the last node that has forgotten something was back with the other copies, at the latest.
  int64_t forgot_ms = -10'000;

 private:
  [[nodiscard]] std::vector<Words> OptionsOf(const Host& host);
  void Step();
  void StepHost(Host& host);
  void Watch(const Topology& newest);
  void RunActors();

  SimCluster network_;
  std::vector<std::unique_ptr<Host>> hosts_;
  std::vector<int64_t> cut_until_ms_;  // for each direction; 0: it is open
  size_t cuts_ = 0;
  const bool has_names_;  // and so TLS, whose handshakes would take most of a large run
  const size_t zones_;
  size_t addresses_ = 0;  // how many were given
  bool is_healed_ = false;
  Topology topology_;
  uint64_t primary_changes_ = 0;
  std::map<std::string, uint64_t> counts_;
  std::list<Actor> actors_;
  Actor* actor_ = nullptr;  // the one that runs
};

}  // namespace cloakroom
