#include "tests/sim/cluster/large_cluster.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_health.h"
#include "store/base/hash.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {
namespace {

class LargeCluster {
 public:
  static constexpr size_t kZones = 3;

  explicit LargeCluster(World& world) : world_(world) {}

  void Run() {
    for (const auto step :
         {&LargeCluster::Form, &LargeCluster::CheckHealth, &LargeCluster::Partition,
          &LargeCluster::LosePrimary, &LargeCluster::LoseZone, &LargeCluster::CheckHealth})
      if (world_.good()) (this->*step)();
  }

 private:
  static ClusterControl& ControlOf(Host& host) { return *host.server().control().cluster; }
  [[nodiscard]] const Topology& topology() const { return world_.topology(); }
  [[nodiscard]] bool Votes(const Host& host) const { return HasNode(topology().voters, host.id); }

  void Form() {
    while (Host* const host = world_.Unused()) {
      host->use = Host::Use::kNode;
      host->starts_ms = 0;
    }
    const std::vector<Host*> hosts = world_.Members();
    world_.Sleep(2);
    RespClient client(world_);
    client.GoTo(*hosts.front());
    static_cast<void>(client.Insist({"CLUSTER", "CREATE"}));
    const auto is_balanced = [&] {
      return topology().shards.size() == hosts.size() / (world_.replicas + 1) && world_.IsWhole() &&
             ControlOf(*hosts.front()).moves().slots == 0;
    };
    if (!world_.Await(30'000, is_balanced)) return world_.Problem("the cluster does not form");
    Measure("ms to form", world_.now_ms(), 30'000);
    Measure("versions to form", static_cast<int64_t>(topology().version), 40 + std::ssize(hosts));
    Measure("failovers while forming", static_cast<int64_t>(world_.count("failover")), 0);
    std::array<size_t, kZones> votes{};
    for (const NodeId voter : topology().voters) ++votes[world_.HostOf(voter)->number % kZones];
    const auto votes_of_zone = [&votes](const Host* host) { return votes[host->number % kZones]; };
    doomed_zone_ =
        std::ranges::max(world_.Hosts(&Host::serves), {}, votes_of_zone)->number % kZones;
    const std::vector<Host*> entries = world_.Hosts([this](Host& host) {
      return !Votes(host) && !host.serves() && host.number % kZones != doomed_zone_;
    });
    entry_ = entries.empty() ? hosts[(doomed_zone_ + 1) % kZones] : entries.front();
  }

  void CheckHealth() {
    // A node counts as unreachable after 2 s, measured by a clock that may run 8% slow.
    world_.Sleep(2200);
    const std::vector<Host*> running = world_.Hosts(&Host::runs);
    for (Host* const host : running) {
      const ClusterHealth health = ControlOf(*host).Health();
      if (health.unreachable_nodes != topology().nodes.size() - running.size())
        world_.Problem("host {} misses {} nodes", host->number, health.unreachable_nodes);
      if (!health.why_not_ready.empty())
        world_.Problem("host {} is not ready: {}", host->number, health.why_not_ready);
    }
  }

  /// Returns a primary, preferably one in the zone that is going to fail.
  [[nodiscard]] Host& AnyPrimary() {
    const std::vector<Host*> primaries = world_.Hosts(&Host::serves);
    return **std::ranges::max_element(
        primaries, {}, [this](const Host* host) { return host->number % kZones == doomed_zone_; });
  }

  void Partition() {
    const Host& primary = AnyPrimary();
    world_.Cut(*entry_, primary, 1000);
    world_.Cut(primary, *entry_, 1000);
    Measure("ms to a detour", MsToServe({*topology().ShardWith(primary.id)}), 1000);
  }

  void LosePrimary() {
    Host& primary = AnyPrimary();
    if (primary.number % kZones != doomed_zone_)
      return world_.Problem("the zone has no primary to lose");
    PowerOff(primary);
    Measure("ms to fail over", MsToServe({*topology().ShardWith(primary.id)}), 1000);
  }

  void LoseZone() {
    for (Host* const host : world_.Members())
      if (host->number % kZones == doomed_zone_) PowerOff(*host);
    Measure("ms to survive a zone", MsToServe(topology().shards), 5000);
  }

  /// Cuts the host's power without notifying its peers that the connections are gone.
  static void PowerOff(Host& host) {
    host.machine.vanishes = host.machine.off = true;
    host.CutPower();
    host.starts_ms = Host::kNever;
  }

  /// Returns the time until each of `shards` has acknowledged a write.
  [[nodiscard]] int64_t MsToServe(const std::vector<TopologyShard>& shards) {
    const int64_t began_ms = world_.now_ms();
    for (const TopologyShard& shard : shards) {
      size_t key = 0;
      while (topology().OwnerOf(SlotOf(std::to_string(key)))->id != shard.id) ++key;
      world_.Spawn([this, key] {
        RespClient client(world_);
        do {
          client.GoTo(*entry_);
        } while (world_.good() && !client.Ask({"SET", std::to_string(key), "v"}).ok());
      });
    }
    if (!world_.Await(10'000, [this] { return world_.actors() == 1; }))
      world_.Problem("{} shards do not serve", world_.actors() - 1);
    return world_.now_ms() - began_ms;
  }

  void Measure(const std::string& what, int64_t value, int64_t limit) {
    world_.Count(what, static_cast<uint64_t>(value));
    if (value > limit) world_.Problem("{} {}, limit {}", value, what, limit);
  }

  World& world_;
  size_t doomed_zone_ = 0;
  Host* entry_ = nullptr;  // the node that clients connect to
};

}  // namespace

ClusterSimulation SimulateLargeCluster(uint64_t seed, size_t nodes, bool trace) {
  World world(seed, World::Weather::kCalm, World::Outages::kNone, trace,
              {.hosts = nodes, .zones = LargeCluster::kZones});
  LargeCluster cluster(world);
  return world.Run([&cluster] { cluster.Run(); });
}

}  // namespace cloakroom
