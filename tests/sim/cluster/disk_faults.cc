#include "tests/sim/cluster/disk_faults.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "redis_compat/http/readiness.h"
#include "store/cluster/failover/shard_plan.h"
#include "tests/sim/cluster/clients.h"

namespace cloakroom {
namespace {

constexpr int64_t kTakeOverWithinMs = 10'000;
constexpr const char* kCounterKey = "{disk}count";

std::string WhyHostNotReady(Host& host) {
  return WhyNotReady(host.server().control(), host.server().dispatcher());
}

std::string StatusAt(World& world, const Host& host) {
  RespClient client(world);
  client.GoTo(host);
  return client.Ask({"CLUSTER", "STATUS"}).text;
}

/// Increments a counter and checks that it never goes back: a planned failover must not lose an
/// acknowledged write.
void CountUp(World& world) {
  RespClient client(world);
  for (int64_t count = 0; world.is_open(); world.SleepUpTo(200)) {
    const RespValue reply = client.Ask({"INCR", kCounterKey});
    if (!reply.ok()) continue;
    if (reply.number() <= count) world.Problem("the counter has lost its value {}", count);
    count = reply.number();
  }
}

void CheckDiskIsNamed(World& world, Host& faulty, const std::string& fault) {
  const std::string warning =
      fmt::format("{}:{} cannot write to its disk: {}", faulty.address, Host::kPort, fault);
  for (const Host* const host : world.Members())
    if (StatusAt(world, *host).find(warning) == std::string::npos)
      world.Problem("host {} does not say that {}", host->number, warning);
  if (!DescribeDiskFault(faulty.server().control().persistence.status()).starts_with(fault))
    world.Problem("/readyz does not say {}", fault);
}

void CheckRolesStay(World& world, int64_t span_ms) {
  const uint64_t changes = world.primary_changes();
  world.Sleep(span_ms);
  if (world.primary_changes() != changes) world.Problem("a primary changes for no gain");
}

void CheckNodeIsBypassed(World& world, Host& faulty, const std::string& fault) {
  const uint64_t syncs = faulty.disk.blocking_syncs;
  const auto is_bypassed = [&] {
    Host* const primary = world.PrimaryOf(kCounterKey);
    return primary != nullptr && primary != &faulty && primary->serves() &&
           WhyHostNotReady(faulty).starts_with(fault);
  };
  if (!world.Await(kTakeOverWithinMs, is_bypassed))
    return world.Problem("no replica takes over: {}", fault);
  world.Sleep(500);
  CheckDiskIsNamed(world, faulty, fault);
  for (const Host* const host : world.Members())
    if (!ServesAll(world, *host)) world.Problem("host {} does not serve: {}", host->number, fault);
  world.Spawn([&world, &faulty] {
    RespClient client(world);
    client.GoTo(faulty);
    static_cast<void>(client.Ask({"ACL", "SETUSER", "saved-on-each-node"}));
    static_cast<void>(client.Ask({"CLUSTER", "FAILOVER"}));
  });
  CheckRolesStay(world, 3000);
  if (faulty.disk.stalled != 0 && faulty.disk.blocking_syncs != syncs)
    world.Problem("the loop blocks on a hung disk");
}

void HangPrimaryDisk(World& world, Host& primary) {
  HangDisk(world, primary);
  if (world.Chance(50)) {
    // Write a record that is too large for the backlog and cannot reach the log on the hung disk.
    primary.Configure("repl-backlog-size", "16384");
    world.Spawn([&world] {
      static_cast<void>(RespClient(world).Ask({"SET", "{disk}large", std::string(50'000, 'x')}));
    });
  }
  CheckNodeIsBypassed(world, primary, "the disk is hung");
}

/// Checks that a failover takes at most nine consecutive fsyncs, as the manual says. Competing
/// proposals or premature retries would add more.
void HangPrimaryAmongSlowDisks(World& world, Host& primary) {
  const TimeMs sync_ms = world.Chance(50) ? 400 : 800;
  for (Host* const host : world.Members()) {
    if (host == &primary) continue;
    host->disk.stalled = SimDisk::kSyncs;
    host->disk.stall_ms = sync_ms;
  }
  // Keep writing, so that replicas that fsync before acknowledging always lag. Skip the load for
  // the slowest disks, where all replicas would lag by over a second and drop out of sync.
  world.Spawn([&world, &primary, sync_ms] {
    if (sync_ms > 400) return;
    for (RespClient client(world); world.is_open() && primary.disk.stalled != 0;) {
      client.GoTo(primary);
      client.AskAndStall({{"INCR", "{disk}load"}}, 100, 0);
    }
  });
  HangDisk(world, primary);
  world.Await(kTakeOverWithinMs, [&] { return !primary.serves(); });
  const int64_t began_ms = world.now_ms();
  world.Await(30'000, [&] {
    Host* const next = world.PrimaryOf(kCounterKey);
    return next != nullptr && next != &primary && next->serves();
  });
  if (const int64_t took_ms = world.now_ms() - began_ms; took_ms > 9 * sync_ms + 300)
    world.Problem("a takeover takes {} ms with syncs of {} ms", took_ms, sync_ms);
}

void FailPrimaryWrites(World& world, Host& primary) {
  primary.disk.faults.write_fails = 1000;
  CheckNodeIsBypassed(world, primary, "the disk is full");
}

void HangReplicaDisk(World& world, Host& primary) {
  const std::vector<Host*> replicas = world.Hosts([&](const Host& host) {
    return &host != &primary &&
           world.topology().ShardWith(host.id) == world.topology().ShardWith(primary.id);
  });
  Host& replica = *world.Any(replicas);
  HangDisk(world, replica);
  CheckNodeIsBypassed(world, replica, "the disk is hung");
}

void SlowAllDisks(World& world, Host& /*primary*/) {
  const uint8_t kinds = world.Chance(70) ? SimDisk::kSyncs : SimDisk::kAll;
  const uint64_t least_ms = 1500 + world.random().Below(4000);
  for (Host* const host : world.Members()) {
    host->disk.stalled = kinds;
    host->disk.stall_ms = static_cast<TimeMs>(least_ms + world.random().Below(least_ms));
  }
  CheckRolesStay(world, 20'000);
}

void HangMostVoterDisks(World& world, Host& primary) {
  HangDisk(world, primary);
  const std::vector<NodeId>& voters = world.topology().voters;
  for (size_t i = 0; i <= voters.size() / 2; ++i) HangDisk(world, *world.HostOf(voters[i]));
  CheckRolesStay(world, kTakeOverWithinMs);
  CheckDiskIsNamed(world, primary, "the disk is hung");
  if (std::ranges::any_of(world.Members(), [](Host* host) { return host->disk.stalled == 0; }) &&
      WhyHostNotReady(primary).empty())
    world.Problem("a node with a hung disk is ready, though another one is healthy");
  if (!primary.serves()) world.Problem("a primary stops for a handover that cannot succeed");
}

void HangAllSyncs(World& world, Host& primary) {
  for (Host* const host : world.Members()) host->Configure("appendfsync", "everysec");
  world.Sleep(500);
  for (Host* const host : world.Members()) host->disk.stalled = SimDisk::kSyncs;
  const auto is_unready = [&] { return !WhyHostNotReady(primary).empty(); };
  if (world.Await(kTakeOverWithinMs, is_unready))
    world.Problem("a primary that serves is not ready: {}", WhyHostNotReady(primary));
  CheckDiskIsNamed(world, primary, "the disk is hung");
}

void HangVoterDiskForLong(World& world, Host& /*primary*/) {
  const std::vector<NodeId> voters = world.topology().voters;
  if (voters.size() == world.Members().size()) return;
  const NodeId voter = voters[world.random().Below(voters.size())];
  HangDisk(world, *world.HostOf(voter));
  if (!world.Await(70'000, [&] { return !HasNode(world.topology().voters, voter); }))
    world.Problem("a node with a hung disk keeps its vote");
}

/// Checks that a session can be read through the node that the client has, with pauses no longer
/// than a failover.
void KeepReading(World& world, const std::string& token, const bool& goes_on) {
  constexpr int64_t kPauseMaxMs = 3000;
  RespClient client(world);
  client.patience_ms = 1000;
  for (int64_t read_ms = world.now_ms(); world.is_open() && goes_on; world.SleepUpTo(100)) {
    const RespValue reply = client.Ask({"SESSION.GET", token});
    if (world.now_ms() - read_ms > kPauseMaxMs)
      return world.Problem("full disks stop reads: {}", reply.Shown());
    if (reply["user"].text == "reader") read_ms = world.now_ms();
  }
}

/// Writes until no node that could become the primary of `shard` has room in its log.
void UseUpLogs(World& world, ShardId shard) {
  std::string key = "large";
  while (world.topology().OwnerOf(SlotOf(key))->id != shard) key += '+';
  RespClient client(world);
  const size_t bytes = 20'000 + world.random().Below(200'000);
  for (int refusals = 0; refusals < 10 && world.is_open();) {
    const bool is_refused = client.Ask({"SET", key, std::string(bytes, 'x')}).Says("MISCONF");
    refusals = is_refused ? refusals + 1 : 0;
    if (is_refused) world.Sleep(200);
  }
}

void CheckLogoutsWork(World& world, const Words& tokens) {
  const std::vector<Words> logouts = {{"SESSION.DESTROY", tokens[1]},
                                      {"SESSION.REVOKE", "disk", "revoked", "ALL"},
                                      {"SESSION.BLOCK", "disk", "blocked"}};
  RespClient client(world);
  for (size_t i = 0; i < logouts.size(); ++i) {
    const RespValue reply = client.Ask(logouts[i]);
    if (reply.number() != 1 || !client.Ask({"SESSION.GET", tokens[i + 1]}).is_null())
      world.Problem("{} fails on full disks: {}", logouts[i][0], reply.Shown());
  }
}

/// Another program fills all disks, and takes each block that becomes free. The primary may die
/// too, while the logs still have room.
void FillAllDisks(World& world, Host& primary) {
  RespClient client(world);
  Words tokens;
  for (const char* const user : {"reader", "leaving", "revoked", "blocked"}) {
    tokens.push_back(fmt::format("{{disk}}-the-session-of-the-{}-user", user));
    client.Insist({"SESSION.PUT", "disk", tokens.back(), user});
  }
  client.Insist({"SESSION.DESTROY", tokens[0] + "-unknown"});  // waits for the replicas
  for (Host* const host : world.Members()) {
    host->disk.block_bytes = 4096;
    host->disk.capacity_bytes = 0;
  }
  const auto reads = std::make_shared<bool>(true);
  world.Spawn([&world, token = tokens[0], reads] { KeepReading(world, token, *reads); });
  if (!world.has_log || world.Chance(50)) {
    primary.Kill();
    primary.starts_ms = Host::kNever;
    world.Sleep(4000);
  }
  for (const TopologyShard& shard : std::vector(world.topology().shards))
    if (world.has_log && HasSlots(world.topology(), shard.id)) UseUpLogs(world, shard.id);
  if (primary.disk.reserves) CheckLogoutsWork(world, tokens);
  CheckRolesStay(world, 12'000);
  if (std::ranges::none_of(world.Members(), [](Host* host) {
        return host->runs() && WhyHostNotReady(*host).empty();
      }))
    world.Problem("no node with a full disk is ready");
  *reads = false;
  // A node that returned before the others have noticed their space would rightly take over.
  for (Host* const host : world.Members()) host->disk.capacity_bytes = UINT64_MAX;
  world.Sleep(2500);
  primary.starts_ms = 0;
}

void DirectDiskFault(World& world, uint64_t seed) {
  constexpr void (*kFaults[])(World&, Host&) = {
      HangPrimaryDisk,           SlowAllDisks,       HangPrimaryDisk, HangReplicaDisk,
      FailPrimaryWrites,         HangMostVoterDisks, HangAllSyncs,    HangVoterDiskForLong,
      HangPrimaryAmongSlowDisks, FillAllDisks,       FillAllDisks};
  const auto fault = kFaults[seed % std::size(kFaults)];
  const bool reserves = world.Chance(70);
  for (Host* const host : world.Hosts([&](Host& /*each*/) { return fault == FillAllDisks; }))
    host->disk.reserves = reserves;
  Bootstrap(world, 3 + world.random().Below(2));
  const auto is_well = [&world] {
    return world.IsWhole() && std::ranges::all_of(world.Members(), [&](Host* host) {
             return WhyHostNotReady(*host).empty() &&
                    host->server().control().cluster->moves().slots == 0 &&
                    StatusAt(world, *host).find("its disk") == std::string::npos;
           });
  };
  world.Sleep(3000);
  if (!world.Await(20'000, is_well)) return world.Problem("the cluster does not form");
  constexpr const char* kPolicies[] = {"always", "everysec", "no"};
  const char* const policy = kPolicies[world.random().Below(3)];
  for (Host* const host : world.Members()) host->Configure("appendfsync", policy);
  if (world.Chance(75)) world.Spawn([&world] { CountUp(world); });
  world.SleepUpTo(2000);
  fault(world, *world.PrimaryOf(kCounterKey));
  world.Trace("the disks work again");
  for (Host* const host : world.Members()) {
    host->disk.stalled = 0;
    host->disk.faults = {};
  }
  CheckRolesStay(world, 1000);
  if (!world.Await(10'000, is_well)) world.Problem("the cluster does not recover with its disks");
  world.closes = true;
}

void PipelineLogouts(World& world, const Host& entry) {
  RespClient other(world);
  Words tokens;
  std::vector<Words> pipeline;
  for (int i = 0; i < 12; ++i) {
    const std::string user = fmt::format("user-{}-{}", entry.number, i);
    const std::string token = other.Insist({"SESSION.CREATE", "leaving", user})["token"].text;
    const std::vector<Words> logouts = {{"SESSION.DESTROY", token},
                                        {"SESSION.SET", token, "LOGOUT"},
                                        {"SESSION.REVOKE", "leaving", user, "ALL"}};
    tokens.push_back(token);
    pipeline.push_back(world.Any(logouts));
    pipeline.push_back({"SESSION.GET", token});
  }
  for (Host* const host : world.Members()) host->disk.stalled = SimDisk::kSyncs;
  const auto replies = std::make_shared<std::vector<RespValue>>();
  world.Spawn([&world, &entry, pipeline, replies] {
    RespClient client(world);
    client.GoTo(entry);
    *replies = client.AskAll(pipeline);
  });
  const int64_t until_ms = world.now_ms() + 1500;
  for (const std::string& token : tokens)
    while (world.good() && !other.Insist({"SESSION.GET", token})["user"].text.empty()) {
      if (world.now_ms() > until_ms) world.Problem("a logout waits for the fsync of another");
      world.Sleep(5);
    }
  if (!replies->empty()) world.Problem("logouts are confirmed without an fsync");
  for (Host* const host : world.Members()) host->disk.stalled = 0;
  if (!world.Await(5000, [&] { return !replies->empty(); }))
    world.Problem("no logout is confirmed");
  for (size_t i = 0; i < replies->size(); ++i) {
    const RespValue& reply = (*replies)[i];
    if (i % 2 == 0 ? reply.number() < 1 : !reply.ok() || !reply["user"].text.empty())
      world.Problem("{} in a pipeline of logouts answers {}", pipeline[i][0], reply.Shown());
  }
}

void DirectPipelinedLogouts(World& world, size_t shards) {
  Bootstrap(world, shards * (world.replicas + 1));
  const auto is_level = [&] {
    return world.IsWhole() && world.topology().shards.size() == shards &&
           std::ranges::all_of(world.Members(), [](Host* host) {
             return host->server().control().cluster->moves().slots == 0;
           });
  };
  world.Sleep(3000);
  if (!world.Await(60'000, is_level)) return world.Problem("the cluster does not form");
  if (world.Chance(30))
    RespClient(world).Insist({"SESSION.POLICY", "leaving", "SET", "ack", "replicas 1"});
  for (const Host* const entry : world.Members()) PipelineLogouts(world, *entry);
  world.closes = true;
}

}  // namespace

void HangDisk(World& world, Host& host) {
  constexpr uint8_t kKinds[] = {SimDisk::kWrites, SimDisk::kSyncs, SimDisk::kAll};
  host.disk.stalled = kKinds[world.random().Below(3)];
  world.Count("hung disk");
  world.Trace("FAULT hung disk, kinds {}: host {}", host.disk.stalled, host.number);
}

ClusterSimulation SimulateDiskFault(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kNone, trace);
  return world.Run([&] { DirectDiskFault(world, seed); });
}

ClusterSimulation SimulatePipelinedLogouts(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kCalm, World::Outages::kSyncEverySecond, trace);
  return world.Run([&] { DirectPipelinedLogouts(world, 1 + seed % 3); });
}

}  // namespace cloakroom
