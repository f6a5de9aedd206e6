#include "tests/sim/cluster/pressure.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "store/shard/shard.h"
#include "tests/sim/cluster/resp_client.h"

namespace cloakroom {

void PauseClients(World& world, Host& host, int64_t span_ms) {
  RespClient client(world);
  client.GoTo(host);
  // Check only the first 90% of the CLIENT PAUSE, because the host's clock may run fast.
  const int64_t until_ms = world.now_ms() + span_ms * 9 / 10 - 2;
  const std::string mode = world.Chance(70) ? "WRITE" : "ALL";
  if (!host.serves() || !client.Ask({"CLIENT", "PAUSE", std::to_string(span_ms), mode}).ok() ||
      client.node() != host.address || !host.serves())
    return;
  world.Count("CLIENT PAUSE " + mode);
  uint64_t last_change = host.shard().last_change();
  std::string origin(host.shard().keys().origin());
  for (; world.good() && world.now_ms() < until_ms && host.serves(); world.Sleep(1)) {
    const Shard& shard = host.shard();
    if (std::exchange(last_change, shard.last_change()) == shard.last_change()) continue;
    // Topology changes may be logged during CLIENT PAUSE, because they change no data.
    if (std::exchange(origin, shard.keys().origin()) == shard.keys().origin())
      world.Problem("host {} logs a change during CLIENT PAUSE {}", host.number, mode);
  }
}

void SlowLinks(World& world, Host& host, int64_t span_ms) {
  std::vector<SimCluster::Direction*> slow;
  for (const Host* const other : world.Members()) {
    if (world.Chance(40)) slow.push_back(&world.network().direction(other->number, host.number));
    if (world.Chance(20)) slow.push_back(&world.network().direction(host.number, other->number));
  }
  for (SimCluster::Direction* const link : slow)
    link->delay_us = std::min<int64_t>(span_ms, 20) * 1000;
  world.Sleep(span_ms);
  for (SimCluster::Direction* const link : slow) link->delay_us = SimCluster::Direction().delay_us;
}

void MoveSlotsAway(World& world, Host& host) {
  const TopologyShard* const shard = world.topology().ShardWith(host.id);
  if (shard == nullptr || !world.storms()) return;
  std::vector<Words> commands;
  for (const TopologyShard& each : world.topology().shards)
    commands.push_back({"CLUSTER", "REWEIGH", std::to_string(each.id), &each == shard ? "1" : "4"});
  host.Configure("migration-bandwidth", world.Chance(60) ? "20000" : "0");
  RespClient client(world);
  client.patience_ms = 500;
  static_cast<void>(client.AskAll(commands));
}

void KeepSlotsMoving(World& world) {
  for (world.SleepUpTo(1000); world.storms(); world.SleepUpTo(1000)) {
    const std::vector<Host*> primaries = world.Hosts(&Host::serves);
    if (!primaries.empty()) MoveSlotsAway(world, *world.Any(primaries));
  }
}

void FillMemory(World& world) {
  for (world.SleepUpTo(1000); world.storms(); world.SleepUpTo(1000)) {
    const bool fills_all = world.Chance(50);
    const std::vector<Host*> full =
        world.Hosts([&](Host& host) { return host.runs() && (fills_all || world.Chance(50)); });
    world.Count("maxmemory");
    world.memory = World::Memory::kFull;
    for (Host* const host : full) {
      world.Trace("FAULT maxmemory: host {}", host->number);
      host->Configure("maxmemory", "1");
    }
    world.SleepUpTo(800);
    for (Host* const host : full) host->Configure("maxmemory", "0");
    world.Trace("maxmemory is lifted");
    world.memory = World::Memory::kWasFull;
  }
}

}  // namespace cloakroom
