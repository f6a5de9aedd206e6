#include "tests/sim/cluster/disk_faults.h"

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/http/readiness.h"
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

void DirectDiskFault(World& world, uint64_t seed) {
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
  constexpr void (*kFaults[])(World&, Host&) = {
      HangPrimaryDisk, SlowAllDisks,         HangPrimaryDisk,
      HangReplicaDisk, FailPrimaryWrites,    HangMostVoterDisks,
      HangAllSyncs,    HangVoterDiskForLong, HangPrimaryAmongSlowDisks};
  kFaults[seed % std::size(kFaults)](world, *world.PrimaryOf(kCounterKey));
  world.Trace("the disks work again");
  for (Host* const host : world.Members()) {
    host->disk.stalled = 0;
    host->disk.faults = {};
  }
  CheckRolesStay(world, 1000);
  if (!world.Await(10'000, is_well)) world.Problem("the cluster does not recover with its disks");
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

}  // namespace cloakroom
