#include "tests/sim/cluster/simulation.h"

#include <algorithm>
#include <memory>
#include <set>

#include "redis_compat/command/cluster_health.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/nemesis.h"
#include "tests/sim/cluster/operator.h"

namespace cloakroom {
namespace {

constexpr int64_t kServesMs = 10'000;  // after the faults

void Bootstrap(World& world) {
  for (size_t nodes = 3 + world.random().Below(4); nodes > 0; --nodes) {
    Host& host = *world.Unused();
    host.use = Host::Use::kNode;
    host.starts_ms = 0;
  }
  world.Sleep(2);
  RespClient client(world);
  client.GoTo(*world.Members().front());
  static_cast<void>(client.Insist({"CLUSTER", "CREATE"}));
  WriteFixtures(world, client);
}

void SpawnClients(World& world) {
  for (size_t i = 0; i < 3; ++i) {
    world.Spawn([&world, i] { UseOwnKeys(world, i, i == 0); });
    world.Spawn([&world, i] { UseSessions(world, i, i == 0); });
  }
  world.Spawn([&world] { AskAllShards(world); });
  if (world.weather == World::Weather::kCalm || world.Chance(15))
    world.Spawn([&world] { RushLogins(world); });
  if (world.Chance(15)) world.Spawn([&world] { UseLargeValues(world); });
  if (world.Chance(30)) UseQueues(world);
}

void CheckAllServe(World& world) {
  const int64_t until_ms = world.now_ms() + kServesMs;
  for (Host* const host : world.Members()) {
    const auto serves = [&] { return host->use != Host::Use::kNode || ServesAll(world, *host); };
    if (!world.Await(until_ms - world.now_ms(), serves) || world.now_ms() > until_ms)
      world.Problem("host {} does not serve all keys 10 s after the faults", host->number);
  }
}

void AwaitWhole(World& world) {
  RespClient client(world);
  const auto is_direct = [&client](const Host* host) {
    client.GoTo(*host);
    return client.Ask({"CLUSTER", "STATUS"}).text.find("through") == std::string::npos;
  };
  const auto is_level = [&world] {
    return world.IsWhole() &&
           world.Members().front()->server().control().cluster->moves().slots == 0 &&
           std::ranges::none_of(world.topology().nodes, &TopologyNode::leaves) &&
           std::ranges::none_of(world.topology().shards, &TopologyShard::leaves);
  };
  if (!world.Await(30'000, is_level)) world.Problem("the cluster does not become whole");
  if (!world.Await(5000, [&] { return std::ranges::all_of(world.Members(), is_direct); }))
    world.Problem("{} stays on a detour", client.node());
  std::string why;
  const auto is_ready = [&why](Host* host) {
    why =
        host->runs() ? host->server().control().cluster->Health().why_not_ready : "it does not run";
    return why.empty();
  };
  if (!world.Await(5000, [&] { return std::ranges::all_of(world.Members(), is_ready); }))
    world.Problem("a node of a whole cluster is not ready: {}", why);
}

void CheckCopies(World& world) {
  RespClient client(world);
  const auto are_equal = [&](const TopologyShard& shard) {
    std::set<std::string> digests;
    for (const ShardReplica& copy : shard.replicas) {
      if (const Host* const host = world.HostOf(copy.node)) client.GoTo(*host);
      digests.insert(client.Ask({"DEBUG", "DIGEST"}).text);
    }
    return digests.size() == 1;
  };
  if (!world.Await(
          5000, [&] { return std::ranges::all_of(Topology(world.topology()).shards, are_equal); }))
    world.Problem("the copies of a shard differ");
}

void Direct(World& world, uint64_t seed, const ClusterOptions& options) {
  using Clients = ClusterOptions::Clients;
  Bootstrap(world);
  if (!world.good()) return;
  const bool by_seed = options.clients == Clients::kBySeed;
  if (by_seed) SpawnClients(world);
  if (options.clients == Clients::kOnlyRows || (by_seed && seed % 5 == 3)) UseRows(world);
  if (options.clients == Clients::kOnlyRenames || (by_seed && seed % 5 == 1)) UseRenames(world);
  if (options.clients == Clients::kOnlyTransactions || (by_seed && seed % 5 == 2))
    UseSplitTransactions(world);
  if (options.clients == Clients::kOnlyScripts || (by_seed && seed % 5 == 4)) UseScripts(world);
  if ((by_seed || options.clients == Clients::kOnlySharedKeys) &&
      world.weather != World::Weather::kFaults)
    UseSharedKeys(world);
  world.Spawn([&world] { Operate(world); });
  world.Spawn([&world] { TidyNodes(world); });
  const auto does_harm = std::make_shared<bool>(true);
  world.Spawn([&world, does_harm, only = options.fault] {
    DoHarm(world, only);
    *does_harm = false;
  });
  world.Sleep(world.weather == World::Weather::kCalm ? 2000 : 5500);
  world.Heal();
  while (world.good() && *does_harm) world.Sleep(10);
  CheckAllServe(world);
  AwaitWhole(world);
  world.closes = true;
  while (world.good() && world.actors() > 1) world.Sleep(10);
  CheckCopies(world);
}

}  // namespace

ClusterSimulation SimulateCluster(uint64_t seed, const ClusterOptions& options) {
  using Weather = World::Weather;
  Weather weather = options.fault == ClusterOptions::kNoFault ? Weather::kCalm : Weather::kFaults;
  if (options.fault.empty() && seed % 4 == 1)
    weather = seed % 8 == 1 ? Weather::kCalm : Weather::kRestarts;
  World world(seed, weather, options.trace);
  return world.Run([&] { Direct(world, seed, options); });
}

}  // namespace cloakroom
