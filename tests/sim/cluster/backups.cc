#include "tests/sim/cluster/backups.h"

#include <algorithm>
#include <utility>

#include "redis_compat/jobs/backup/backups.h"
#include "store/cluster/topology/topology_document.h"
#include "store/snapshot/snapshot_stream.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

RespValue AskForBackup(World& world, RespClient& client, const Words& args) {
  const int64_t patience_ms = std::exchange(client.patience_ms, 20'000);
  RespValue reply = client.Ask(args);
  client.patience_ms = patience_ms;
  if (world.weather == World::Weather::kCalm && reply.Says("ERR The backup failed: shard") &&
      args[1] == "BEGIN" && world.count("remove") == 0)
    world.Problem("a healthy cluster takes no backup: {}", reply.text);
  return reply;
}

/// Backs up all primaries like `cloakroom-cli cluster backup`, and returns the snapshot files.
std::optional<BackupSnapshots> SaveBackup(World& world, RespClient& client,
                                          const std::string& name) {
  const RespValue reply = AskForBackup(world, client, {"BACKUP", name, "CLUSTER"});
  if (!reply.ok()) return std::nullopt;
  BackupSnapshots snapshots;
  for (Host* const host : world.Hosts([](Host& each) { return each.runs(); })) {
    const Result<DiskFilePtr> file = host->disk.OpenNow("/backups/" + name, Disk::Mode::kRead);
    if (!file) continue;
    std::string bytes((*file)->SizeNow().value_or(0), '\0');
    if (!(*file)->ReadNow(0, bytes)) continue;
    Keyspace keys(3, 1);
    SnapshotStream stream(keys);
    if (stream.Feed(bytes).value_or(false))
      snapshots[ShardOfEpoch(stream.header()->epoch)] = bytes;
    else
      world.Problem("{} on host {} does not load", name, host->number);
  }
  if (std::ssize(snapshots) != std::ranges::count(reply.text, '\n')) return std::nullopt;
  world.Count("backups saved by all shards");
  return snapshots;
}

/// Waits until a slot migration is about to transfer ownership.
void AwaitHeldSlots(World& world) {
  const auto holds_slots = [](Host& host) {
    const SlotSet* const held =
        host.runs() ? host.server().control().cluster->held_slots() : nullptr;
    return held != nullptr && held->any();
  };
  for (int left = 300; left > 0 && world.Hosts(holds_slots).empty(); --left) world.Sleep(1);
  world.SleepUpTo(8);
}

/// Returns a string with a 1 for each of `names` that is in the backup, and a 0 for the others.
std::string KeysInBackup(Episode& episode, const BackupSnapshots& snapshots, const Words& names) {
  std::string found(names.size(), '0');
  SlotSet covered;
  for (const auto& [shard, bytes] : snapshots) {
    Keyspace keys(3, 1);
    SnapshotStream stream(keys);
    episode.Expect(stream.Feed(bytes).value_or(false), "image {} does not load", shard);
    if (!episode.world.good()) break;
    const Result<TopologyDocumentPtr> origin = DecodeTopology(std::string(keys.origin()));
    const SlotSet own = origin ? SlotsOwnedBy((*origin)->topology, shard) : ~SlotSet();
    episode.Expect((covered & own).none(), "a backup has a slot twice");
    covered |= own;
    for (size_t i = 0; i < names.size(); ++i)
      if (const KeyRef key = keys.Ref(names[i]);
          own[key.position.slot] && keys.Find(0, key, stream.header()->time_ms) != nullptr)
        found[i] = '1';
  }
  episode.Expect(covered.all(), "a backup lacks a slot");
  return found;
}

}  // namespace

std::optional<BackupSnapshots> FetchBackup(World& world, RespClient& client) {
  const RespValue begun = AskForBackup(world, client, {"SNAPSHOT", "BEGIN"});
  if (!begun.ok()) return std::nullopt;
  BackupSnapshots snapshots;
  for (int number = 0;; ++number) {
    const RespValue chunk = client.Ask({"SNAPSHOT", "READ", std::to_string(number)});
    if (!chunk.ok()) return std::nullopt;
    if (chunk.is_null()) break;
    const RespValue& snapshot = begun.At(4).At(static_cast<size_t>(chunk.At(0).number()));
    snapshots[static_cast<ShardId>(snapshot.At(0).number())] += chunk.At(2).text;
  }
  world.Count("backups fetched");
  return snapshots;
}

bool IsPausedForBackup(Host& host) {
  return static_cast<Backups*>(host.server().control().persistence.backups())->source().is_paused();
}

void RaceBackup(Episode& episode) {
  World& world = episode.world;
  Words names;
  for (int i = 0; i < 120; ++i) names.push_back(fmt::format("backup:{}:{}", episode.user, i));
  size_t confirmed = 0;
  size_t required = 0;
  bool is_over = false;
  std::optional<BackupSnapshots> snapshots;
  const auto write = [&](RespClient& /*client*/) {
    while (!is_over && confirmed < names.size() &&
           episode.Prepare({{"SET", names[confirmed], "1"}}))
      ++confirmed;
  };
  const auto back_up = [&](RespClient& /*client*/) {
    // Use a separate connection, because closing it aborts a backup that has failed halfway.
    RespClient client(world);
    world.SleepUpTo(60);
    if (world.Chance(50))
      AwaitHeldSlots(world);
    else if (Host* const host = world.PrimaryOf(names[0]); host != nullptr && world.storms())
      world.Spawn([&all = world, host] { SlowLinks(all, *host, 100); });
    required = confirmed;
    snapshots = world.Chance(25) ? SaveBackup(world, client, episode.user + ".img")
                                 : FetchBackup(world, client);
    is_over = true;
  };
  episode.Race({names[0], names[1]}, {write, back_up});
  if (!snapshots) return;
  const std::string found = KeysInBackup(episode, *snapshots, names);
  episode.Expect(found.find('0') >= required, "a backup lacks one of {} confirmed writes: {}",
                 required, found);
  episode.Expect(found.find("01") == found.npos, "a backup is not of one instant: {}", found);
}

ClusterSimulation SimulateLostCoordinator(uint64_t seed) {
  World world(seed, World::Weather::kCalm, World::Outages::kNone, false);
  return world.Run([&world] {
    Bootstrap(world, 6);
    world.Await(10'000, [&world] { return world.IsWhole() && world.topology().slots.size() > 1; });
    Host& primary = *world.HostOf(world.topology().shards.front().primary);
    Host& coordinator = *world.HostOf(world.topology().shards.back().primary);
    world.Spawn([&world, &primary, &coordinator] {
      RespClient client(world);
      client.GoTo(coordinator);
      if (!FetchBackup(world, client)) world.Problem("the backup is not retried");
      world.network().direction(primary.number, coordinator.number).delay_us = 75'000;
      if (!FetchBackup(world, client)) world.Problem("a slow network prevents the backup");
    });
    while (world.good() && world.actors() > 1 && !IsPausedForBackup(primary)) world.Yield();
    world.Cut(coordinator, primary, 200);
    world.Sleep(30);
    if (IsPausedForBackup(primary)) world.Count("pauses without a coordinator");
    world.Sleep(70);
    if (IsPausedForBackup(primary)) world.Problem("a pause lasts for more than 100 ms");
  });
}

}  // namespace cloakroom
