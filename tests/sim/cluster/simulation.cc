#include "tests/sim/cluster/simulation.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <set>

#include "redis_compat/command/cluster/cluster_health.h"
#include "store/base/check.h"
#include "tests/sim/cluster/backups.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/episode.h"
#include "tests/sim/cluster/nemesis.h"
#include "tests/sim/cluster/operator.h"
#include "tests/sim/cluster/pressure.h"
#include "tests/sim/cluster/row_post.h"
#include "tests/sim/cluster/slow_readers.h"

namespace cloakroom {
namespace {

constexpr int64_t kServesMs = 10'000;  // after the faults

/// Clients that can run alone. Those with episodes get several shards, whose slots keep moving.
struct Workload {
  std::string_view name;
  std::vector<Story> stories{};
  void (*spawn)(World&) = [](World& /*world*/) {};
};

const std::vector<Workload>& Workloads() {
  static const std::vector<Workload> all = {
      {""},
      {"SharedKeys", {}, UseSharedKeys},
      {"Rows", {}, UseRows},
      {"SlowReaders", {}, ReadSlowly},
      {"Caches", {}, UseCaches},
      {"Renames", {}, UseRenames},
      {"Transactions", {}, UseSplitTransactions},
      {"Scripts", {}, UseScripts},
      {"Transit", {RaceRotation}},
      {"LatePuts", {PutAfterLogout}},
      {"LateSaves", {SaveLate}},
      {"StaleLogins", {RaceStaleLogin}},
      {"FirstStray", {ScatterNamespace}},
      {"Databases", {RaceForDatabase}},
      {"Caps", {RaceForCap}},
      {"Evictions", {NameEvicted}},
      {"Pipelines", {SendPipelines}},
      {"Atomic", {SendAtomically}},
      {"Pages", {PageThroughSessions, ScanWhileRotating}},
      {"Refusals", {RefuseLogin}},
      {"Except", {SpareDevice, SpareTraveller}},
      {"FinalEvictions", {EvictFinally}},
      {"FinalRevocations", {RevokeFinally}},
      {"LateRevocations", {RepeatRevocationElsewhere}},
      {"LostUpdates", {SaveAfterLostUpdate}},
      {"Blocks", {RaceBlock, RaceBlock, RaceBlock, LiftBlock}},
      {"Streams", {AwaitStreamEntry}},
      {"Groups", {WorkInGroup}},
      {"Matches", {RevokeMatches}},
      {"Updates", {UpdateAllSessions, UpdateByHandle}},
      {"Seen", {SaveAfterUpdate}},
      {"Presets",
       {OutlivePreset},
       [](World& world) { world.Spawn([&world] { SkipIdleTimeouts(world); }); }},
      {"TimeLimits", {}, [](World& world) { world.Spawn([&world] { CheckTimeLimits(world); }); }},
      {"FinalUpdates", {UpdateFinally}},
      {"Devices", {RefreshDevice}},
      {"Remembered", {ResumeInTabs}},
      {"TimedOut", {LogInBesideTimedOut}},
      {"Phones", {LoseRefreshReplies, RaceFirstUse, RaceFirstUse}},
      {"Unread", {ReadFirstAtReplica}},
      {"Admission", {RefuseWithoutTrace}},
      {"QueuedLogins", {QueueLogin}},
      {"Backups", {RaceBackup}},
      {"Reuse", {ReuseOldId}},
      {"ReplicaReads", {ReadEverywhere, ReadEverywhere, ReadEverywhere, ExtendAtReplica}},
      {"Sockets", {CheckSockets, CheckSockets, HearLogins}},
      {"Detours", {RepeatRevocation}},
      {"Connections",
       {RaceWithWatch, RaceWithWatch, SendDeepPipeline, Subscribe, UseAccount, SendMixedTransaction,
        AbandonBlockingPop}},
      {"Memory",
       {DeleteWhenFull},
       [](World& world) { world.Spawn([&world] { FillMemory(world); }); }},
      {"Pauses", {RaceRotation, RaceForCap, WriteDurably}},
      {"Outages", {WriteDurably, WriteDurably, PutAfterLogout, RaceRotation, RaceStaleLogin}}};
  return all;
}

const Workload& WorkloadNamed(std::string_view name) {
  const auto found = std::ranges::find(Workloads(), name, &Workload::name);
  CHECK(found != Workloads().end());
  return *found;
}

/// Whether a workload can run with replica-reads. The others expect keys and rows to be current.
bool AllowsReplicaReads(std::string_view workload) {
  constexpr std::string_view kAllowing[] = {
      "Transit", "LatePuts", "StaleLogins", "FirstStray", "Caps",       "Evictions",
      "Atomic",  "Reuse",    "Sockets",     "Devices",    "Remembered", "Pipelines",
      "Phones",  "Updates",  "Seen",        "Presets",    "TimeLimits"};
  return std::ranges::count(kAllowing, workload) > 0;
}

/// Draws the settings of a run. Each is independent of the others, and of the faults.
void DrawSettings(World& world, std::string_view workload) {
  world.has_audit_log = workload == "Blocks";
  const bool needs_disk = world.outages == World::Outages::kSyncEverySecond;
  const bool may_read = AllowsReplicaReads(workload) || (workload.empty() && !needs_disk);
  world.has_replica_reads = workload == "ReplicaReads" || workload == "Unread" ||
                            (may_read && world.Chance(workload.empty() ? 12 : 30));
  world.has_slow_scripts = world.Chance(workload == "TimeLimits" ? 60 : 20);
  for (Host* const host : world.Hosts([&](Host& /*each*/) { return world.has_slow_scripts; }))
    host->tick_us = 4;
  // The limit is never reached, but each login has to check it in all shards.
  if (world.Chance(20)) world.shared_policy = {"max", "100"};
  const Words acks = {"os", "disk", "replicas 1"};
  if (world.has_log && !needs_disk && world.Chance(25))
    world.shared_policy.insert(world.shared_policy.end(), {"ack", world.Any(acks)});
  world.Trace("replica-reads {}, slow scripts {}, policy {}", world.has_replica_reads,
              world.has_slow_scripts, world.shared_policy);
}

void SpawnMixedEpisodes(World& world, bool may_set_events) {
  std::vector<Story> stories;
  for (const Workload& each : Workloads())
    if (!world.has_replica_reads || AllowsReplicaReads(each.name))
      stories.insert(stories.end(), each.stories.begin(), each.stories.end());
  // A block would make other stories' transactions fail in the namespace that they share.
  std::erase_if(stories, [](Story story) { return story == RaceBlock || story == LiftBlock; });
  std::erase(stories, AwaitStreamEntry);  // a slow link could delay the start of its wait
  std::erase(stories, NameEvicted);       // it checks nothing under faults
  // These cut links, move slots or take long.
  for (const char* const name :
       {"Detours", "LateRevocations", "Except", "FinalRevocations", "ReplicaReads", "Sockets",
        "Devices", "FinalUpdates", "Presets", "Unread", "Admission", "QueuedLogins", "Groups",
        "Phones", "LostUpdates"})
    for (const Story story : WorkloadNamed(name).stories) std::erase(stories, story);
  if (!may_set_events) std::erase(stories, Subscribe);
  // A run has some kinds of commands, so that each of them is met often.
  std::erase_if(stories,
                [&world](Story story) { return story != RaceRotation && world.Chance(40); });
  PlayEpisodes(world, 2, stories);
  if (world.weather == World::Weather::kFaults && world.Chance(25))
    world.Spawn([&world] { FillMemory(world); });
}

void SpawnMixedClients(World& world, uint64_t seed) {
  if (world.outages == World::Outages::kSyncEverySecond) {
    // The other clients rely on replicas, which an outage takes along.
    PlayEpisodes(world, 2, WorkloadNamed("Outages").stories);
    return UseRows(world);
  }
  if (seed % 3 != 0 || world.has_replica_reads) SpawnMixedEpisodes(world, seed % 5 != 4);
  for (size_t i = 0; i < 3; ++i) world.Spawn([&world, i] { UseSessions(world, i, i == 0); });
  if (world.has_replica_reads) return;
  for (size_t i = 0; i < 3; ++i) world.Spawn([&world, i] { UseOwnKeys(world, i, i == 0); });
  world.Spawn([&world] { AskAllShards(world); });
  if (world.weather == World::Weather::kCalm || world.Chance(15))
    world.Spawn([&world] { RushLogins(world); });
  if (world.Chance(15)) world.Spawn([&world] { UseLargeValues(world); });
  if (world.Chance(30)) UseQueues(world);
  if (seed % 5 == 1) UseRenames(world);
  if (seed % 5 == 2) UseSplitTransactions(world);
  if (seed % 5 == 3) UseRows(world);
  if (seed % 5 == 4) UseScripts(world);
  if (world.weather != World::Weather::kFaults) UseSharedKeys(world);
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
  // Replicas drop history by themselves. Once all nodes have dropped it, the digests ignore it.
  const std::vector<Host*> full =
      world.Hosts([&](Host& host) { return host.runs() && !world.keeps_history(); });
  for (Host* const host : full) host->Configure("maxmemory", "1");
  if (!world.Await(
          5000, [&] { return std::ranges::all_of(Topology(world.topology()).shards, are_equal); }))
    world.Problem("the copies of a shard differ");
  for (Host* const host : full) host->Configure("maxmemory", "0");
}

void CheckReadLeases(World& world) {
  const auto reads = [&world](Host* host) {
    const TopologyShard* const shard = world.topology().ShardWith(host->id);
    return !host->runs() || shard == nullptr || shard->primary == host->id ||
           host->server().control().cluster->HoldsReadLease();
  };
  if (!world.Await(5000, [&] { return std::ranges::all_of(world.Members(), reads); }))
    world.Problem("a replica of a whole cluster gets no read lease");
}

void Direct(World& world, uint64_t seed, const ClusterOptions& options) {
  const Workload& workload = WorkloadNamed(options.workload);
  const bool has_episodes = !workload.stories.empty();
  const size_t nodes_min = has_episodes ? 2 * (world.replicas + 1) : 3;
  Bootstrap(world, nodes_min + world.random().Below(7 - nodes_min) + options.more_nodes);
  if (!world.good()) return;
  if (has_episodes) {
    world.Await(5000, [&world] { return world.topology().slots.size() > 1; });
    PlayEpisodes(world, 3, workload.stories);
    if (world.Chance(70)) world.Spawn([&world] { KeepSlotsMoving(world); });
    if (world.Chance(30)) world.Spawn([&world] { DisturbRowMessages(world); });
    if (world.Chance(30)) RespClient(world).Insist({"CLUSTER", "SET", "MULTI", "SPLIT"});
  }
  if (workload.name.empty()) SpawnMixedClients(world, seed);
  workload.spawn(world);
  const bool is_timed = workload.name == "TimeLimits";  // so nothing else may disturb the cluster
  const bool reads_stale_keys = is_timed || (workload.name.empty() && world.Chance(15));
  if (reads_stale_keys) ReadStaleKeys(world);
  if (world.Chance(30)) world.Spawn([&world] { ChangePresets(world); });
  if (!is_timed && (!has_episodes || world.Chance(30))) world.Spawn([&world] { Operate(world); });
  world.Spawn([&world] { TidyNodes(world); });
  const auto does_harm = std::make_shared<bool>(true);
  world.Spawn([&world, does_harm, is_timed, only = options.fault] {
    if (!is_timed && only != ClusterOptions::kOwnFaults) DoHarm(world, only);
    *does_harm = false;
  });
  int64_t storm_ms = reads_stale_keys ? 8000 : 5500;
  if (is_timed) storm_ms = 12'500;
  world.Sleep(world.weather == World::Weather::kCalm ? 2000 : storm_ms);
  world.Heal();
  while (world.good() && *does_harm) world.Sleep(10);
  CheckAllServe(world);
  AwaitWhole(world);
  world.closes = true;
  while (world.good() && world.actors() > 1) world.Sleep(10);
  CheckCopies(world);
  if (world.has_replica_reads) CheckReadLeases(world);
}

}  // namespace

void Bootstrap(World& world, size_t nodes) {
  for (; nodes > 0; --nodes) {
    Host& host = *world.Unused();
    host.use = Host::Use::kNode;
    host.starts_ms = 0;
  }
  world.Sleep(2);
  RespClient client(world);
  client.GoTo(*world.Members().front());
  static_cast<void>(client.Insist({"CLUSTER", "CREATE"}));
  // The checks excuse every closed connection, so they are stricter with the other setting.
  if (world.Chance(60)) static_cast<void>(client.Insist({"CLUSTER", "SET", "UNCERTAIN", "ERROR"}));
  WriteFixtures(world, client);
}

ClusterSimulation SimulateCluster(uint64_t seed, ClusterOptions options) {
  using Weather = World::Weather;
  using Outages = World::Outages;
  const bool is_final =
      options.workload == "FinalRevocations" || options.workload == "FinalUpdates";
  const bool has_outages = options.workload.empty() ? options.fault.empty() && seed % 8 == 6
                                                    : options.workload == "Outages" || is_final;
  if (options.workload == "Evictions" || options.workload == "QueuedLogins")
    options.fault = ClusterOptions::kNoFault;
  if (options.workload == "Streams")
    options.fault = seed % 2 == 0 ? "kill" : ClusterOptions::kNoFault;
  if (options.workload == "FinalEvictions" || (options.workload == "Phones" && seed % 4 == 0))
    options.fault = "doom";
  if (options.workload == "LateRevocations" || options.workload == "TimeLimits")
    options.fault = "cut";
  if (options.workload == "LostUpdates") options.fault = ClusterOptions::kOwnFaults;
  if (options.workload == "Seen" && seed % 2 == 0) options.fault = "doom";
  if (is_final) options.fault = seed % 3 == 2 ? "doom" : "outage";
  if (options.workload == "Detours") options.fault = seed % 2 == 0 ? "pause" : "cut";
  if (options.fault.empty() && !WorkloadNamed(options.workload).stories.empty()) {
    // The faults that disturb the work between shards most.
    constexpr std::string_view kFaults[] = {"pause", "", "doom", "", "cut", "", "hang", ""};
    options.fault = has_outages && seed % 4 == 1 ? "outage" : kFaults[seed % 8];
  }
  Weather weather = options.fault == ClusterOptions::kNoFault ? Weather::kCalm : Weather::kFaults;
  if (options.fault.empty() && seed % 4 == 1)
    weather = seed % 8 == 1 ? Weather::kCalm : Weather::kRestarts;
  Outages outages = Outages::kNone;
  if (has_outages) outages = seed % 3 == 2 ? Outages::kSyncAlways : Outages::kSyncEverySecond;
  World world(seed, weather, outages, options.trace,
              {.hosts = WorldLayout().hosts + options.more_nodes});
  DrawSettings(world, options.workload);
  return world.Run([&] { Direct(world, seed, options); });
}

}  // namespace cloakroom
