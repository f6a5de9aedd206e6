// Tests what clients see while a node stops or starts, or a slot changes its owner.

#include <gtest/gtest.h>

#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "store/cluster/failover/in_sync_replicas.h"
#include "tests/sim/cluster/lost_nodes.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/subscriber_counts.h"
#include "tests/sim/cluster/world.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

void WriteWithoutErrors(World& world, const Host& host) {
  RespClient client(world);
  client.GoTo(host);
  for (; world.is_open(); world.SleepUpTo(5))
    if (const RespValue reply = client.Ask({"INCR", "k"}); !reply.ok())
      world.Problem("a client of host {} gets '{}'", host.number, reply.text);
}

/// Stops a replica `offset_ms` after the handover to it has begun, or if that is negative, just
/// before the handover is requested.
void StopSuccessor(World& world, int64_t offset_ms) {
  Bootstrap(world, 3);
  world.Sleep(3000);
  if (!world.Await(20'000, [&] { return world.IsWhole(); }))
    return world.Problem("the cluster does not form");
  Host* const primary = world.PrimaryOf("k");
  const std::vector<Host*> replicas = world.Hosts([&](const Host& host) {
    return &host != primary && world.topology().ShardWith(host.id) != nullptr;
  });
  Host* const successor = world.Any(replicas);
  for (const Host* const host : world.Members())
    if (host != successor) world.Spawn([&world, host] { WriteWithoutErrors(world, *host); });
  // Leave a large reply unread, which prolongs the node's shutdown.
  world.Spawn([&world, successor] {
    RespClient client(world);
    client.GoTo(*successor);
    client.AskAndStall({{"ECHO", std::string(1'000'000, 'x')}}, 3000, 0);
  });
  world.Spawn([&world, primary, id = successor->id] {
    world.Sleep(300);
    RespClient client(world);
    client.GoTo(*primary);
    client.Ask({"CLUSTER", "FAILOVER", "TO", NodeIdText(id)});
  });
  world.Sleep(300 + std::min<int64_t>(offset_ms, 0));
  if (offset_ms >= 0 && world.Await(1000, [&] { return !primary->serves(); }))
    world.Sleep(offset_ms);
  successor->server().SaveAndStop();
  if (!world.Await(5000, [&] { return !successor->runs(); })) world.Problem("the node stays");
  if (world.PrimaryOf("k") == successor) world.Problem("the node has exited as the primary");
  world.Sleep(1500);
  world.closes = true;
}

// Different seeds stop the node before, during and after each step of the failover.
TEST(ShutdownSimTest, FailoverToAStoppingNodeCausesNoClientErrors) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(30)); ++seed) {
    World world(seed, World::Weather::kRestarts, World::Outages::kNone, trace);
    const int64_t offset_ms = static_cast<int64_t>(seed % 30) - 2;
    EXPECT_EQ(world.Run([&] { StopSuccessor(world, offset_ms); }).problem, "")
        << "CLOAKROOM_SIM_SEED=" << seed;
  }
}

/// Creates a cluster, and calls `play` with the last shard's primary and one other node.
void ExpectNoProblem(void (*play)(World&, Host& primary, Host& other)) {
  for (uint64_t seed = 0; seed < SeedCount(10); ++seed) {
    World world(seed, World::Weather::kFaults, World::Outages::kNone, /*trace=*/false);
    const auto run = [&] {
      Bootstrap(world, 6);
      world.Sleep(5000);
      if (!world.Await(20'000, [&] { return world.IsWhole(); }))
        return world.Problem("the cluster does not form");
      Host* const primary = world.HostOf(world.topology().shards.back().primary);
      play(world, *primary, *world.Members()[world.Members()[0] == primary ? 1 : 0]);
      world.closes = true;
    };
    EXPECT_EQ(world.Run(run).problem, "") << "seed " << seed;
  }
}

// A restarted node can learn of a subscriber before it has confirmed its topology.
TEST(ShutdownSimTest, SubscribeOnAnotherNodeDoesNotCrashARestartingPrimary) {
  ExpectNoProblem([](World& world, Host& primary, Host& other) {
    primary.Kill();
    primary.starts_ms = world.now_ms() + 1;
    world.SleepUpTo(3);
    RespClient client(world);
    client.GoTo(other);
    if (!client.Listen({"SUBSCRIBE", "news"}, 500)) world.Problem("the subscriber is lost");
    if (!primary.runs()) world.Problem("the node has not come back");
  });
}

// The node learns of the handover late, and meanwhile opens channels to the former primary.
TEST(ShutdownSimTest, ADistantNodeLosesNoWriteWhenItsPrimaryStops) {
  ExpectNoProblem([](World& world, Host& /*primary*/, Host& /*other*/) {
    Host& primary = *world.PrimaryOf("k");
    const Topology& topology = world.topology();
    const std::vector<Host*> others = world.Hosts([&](const Host& host) {
      return host.is_member() && topology.ShardWith(host.id) != topology.ShardWith(primary.id);
    });
    const Host& distant = *world.Any(others);
    for (const Host* const from : world.Members())
      world.network().direction(from->number, distant.number).delay_us = 25'000;
    world.Sleep(1000);
    primary.server().SaveAndStop();
    for (int i = 0; i < 20; ++i, world.Sleep(2))
      world.Spawn([&world, &distant] { WriteWithoutErrors(world, distant); });
    world.Sleep(1500);
    if (primary.runs()) world.Problem("the node stays");
  });
}

RespValue RunReadOnlyScript(World& world, Host& host, int seconds) {
  constexpr const char* kScript = R"(
    local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
    local start = now() while now() - start < tonumber(ARGV[1]) do end return 1)";
  host.tick_us = 100;
  RespClient client(world);
  client.patience_ms = 20'000;
  client.GoTo(host);
  return client.AskAll({{"READONLY"}, {"EVAL_RO", kScript, "1", "k", std::to_string(seconds)}})[1];
}

void ExpectHandOver(World& world, Host& primary, int64_t within_ms) {
  const uint64_t epoch = world.topology().ShardWith(primary.id)->epoch;
  primary.server().SaveAndStop();
  const auto has_left = [&] { return world.topology().ShardWith(primary.id)->epoch != epoch; };
  if (!world.Await(within_ms, has_left) || !primary.runs()) world.Problem("no handover in time");
}

// The replicas have every record, so only their missing acknowledgements show the scripts.
TEST(ShutdownSimTest, AStoppingPrimaryWaitsForTheScriptOfItsSuccessor) {
  ExpectNoProblem([](World& world, Host& /*primary*/, Host& /*other*/) {
    Host& primary = *world.PrimaryOf("k");
    for (const ShardReplica& each : world.topology().ShardWith(primary.id)->replicas) {
      if (each.node == primary.id) continue;
      world.Spawn([&world, replica = world.HostOf(each.node)] {
        const RespValue reply = RunReadOnlyScript(world, *replica, 4);
        if (!reply.ok()) world.Problem("the script gets {}", reply.Shown());
        replica->tick_us = 0;
      });
    }
    world.Sleep(500);
    ExpectHandOver(world, primary, 5000);
    world.Sleep(4000);
  });
}

// The logout's reply waits for all in-sync replicas, and the handover waits for that reply.
TEST(ShutdownSimTest, AReplicaThatHasJustFailedDelaysNoHandover) {
  for (uint64_t seed = 0; seed < SeedCount(10); ++seed) {
    World world(seed, World::Weather::kFaults, World::Outages::kNone, /*trace=*/false);
    const auto run = [&world] {
      Bootstrap(world, 3);
      RespClient(world).Insist({"SESSION.CREATE", "web", "k"});
      world.Sleep(5000);
      Host& primary = *world.PrimaryOf("k");
      const auto& replicas = world.topology().ShardWith(primary.id)->replicas;
      if (InSyncOf(replicas).size() < 3) return world.Problem("the shard has too few replicas");
      Host& failing = *world.HostOf(replicas[replicas[0].node == primary.id ? 1 : 0].node);
      failing.Kill();
      world.Spawn([&world, &primary] {
        RespClient other(world);
        other.GoTo(primary);
        const RespValue reply = other.Ask({"SESSION.REVOKE", "web", "k", "ALL"});
        if (!reply.ok()) world.Problem("the logout gets {}", reply.Shown());
      });
      world.Sleep(20);
      ExpectHandOver(world, primary, 1600);
      world.Sleep(500);
      world.closes = true;
    };
    EXPECT_EQ(world.Run(run).problem, "") << "seed " << seed;
  }
}

TEST(ShutdownSimTest, AStoppingPrimaryBeginsNoFurtherScript) {
  ExpectNoProblem([](World& world, Host& /*primary*/, Host& /*other*/) {
    Host& primary = *world.PrimaryOf("k");
    for (int i = 0; i < 3; ++i, world.Sleep(100))
      world.Spawn([&world, &primary] { static_cast<void>(RunReadOnlyScript(world, primary, 2)); });
    ExpectHandOver(world, primary, 2500);
  });
}

TEST(PartitionSimTest, ALoginBetweenTwoCutPrimariesIsRefusedAtOnce) {
  ExpectNoProblem([](World& world, Host& primary, Host& /*other*/) {
    Host& own = *world.HostOf(world.topology().shards.front().primary);
    std::string token = "a-session-id-of-a-framework-";
    while (world.PrimaryOf(token) != &own) token += 'x';
    std::string user = "u";
    while (world.PrimaryOf(user) != &primary) user += 'u';
    RespClient client(world);
    client.GoTo(own);
    client.Insist({"SESSION.PUT", "web", token, ""});
    world.Cut(own, primary, 10'000);
    world.Cut(primary, own, 10'000);
    world.Sleep(6000);
    if (world.PrimaryOf(user) != &primary || world.PrimaryOf(token) != &own)
      return world.Problem("a partial partition has caused a failover");
    const int64_t sent_ms = world.now_ms();
    const RespValue reply = client.Ask({"SESSION.ROTATE", token, "USER", user});
    if (!reply.Says("TRYAGAIN") || world.now_ms() - sent_ms > 1000)
      world.Problem("the login gets {} after {} ms", reply.Shown(), world.now_ms() - sent_ms);
    if (!client.Ask({"SESSION.GET", token}).ok()) world.Problem("the session is not readable");
  });
}

TEST(ShutdownSimTest, ClusterAwareClientWaitsIfItsNodeStartsDuringAnElection) {
  ExpectNoProblem([](World& world, Host& primary, Host& /*other*/) {
    std::string key = "k";
    while (key.size() < 100 && world.PrimaryOf(key) != &primary) key += 'k';
    primary.server().SaveAndStop();
    while (world.good() && primary.runs()) world.Yield();
    for (Host* const host : world.Members())
      if (host != &primary) host->hangs_until_ms = world.now_ms() + 100;
    primary.starts_ms = world.now_ms() + 1;
    world.Sleep(20);
    RespClient client(world, /*is_aware=*/true);
    client.GoTo(primary);
    if (const RespValue reply = client.Ask({"SET", key, "1"}); !reply.ok())
      world.Problem("SET gets '{}'", reply.text);
  });
}

// The failover starts after a script has run, while the script's reply waits for all primaries to
// learn that a user's sessions may now span several shards.
TEST(ShutdownSimTest, FailoverWaitsForPendingScriptReplies) {
  ExpectNoProblem([](World& world, Host& primary, Host& /*other*/) {
    std::string token = "a-session-id-of-a-framework-";
    while (world.PrimaryOf(token) != &primary) token += 'x';
    Host* const other_primary = world.HostOf(world.topology().shards.front().primary);
    world.network().direction(other_primary->number, primary.number).delay_us = 100'000;
    world.Spawn([&world, &primary] {
      world.SleepUpTo(20);
      const auto& replicas = world.topology().shards.back().replicas;
      const NodeId successor = replicas[replicas[0].node == primary.id ? 1 : 0].node;
      RespClient client(world);
      client.GoTo(primary);
      client.Ask({"CLUSTER", "FAILOVER", "TO", NodeIdText(successor)});
    });
    RespClient client(world);
    client.GoTo(primary);
    const RespValue reply =
        client.AskAll({{"SESSION.PUT", "web", token, "ann"}}, Form::kScript).front();
    if (!reply.ok()) world.Problem("the script gets {}", reply.Shown());
    if (!world.Await(5000, [&] { return !primary.serves(); })) world.Problem("no failover");
  });
}

/// Writes a key like a client library that follows MOVED at once, and gives up after five attempts.
void WriteWithRedirects(World& world, RespClient& client, const std::string& key) {
  for (int attempt = 0; attempt < 5; ++attempt) {
    const RespValue reply = client.AskAll({{"SET", key, "1"}}).front();
    if (reply.ok()) return;
    if (!reply.Says("MOVED")) return world.Problem("SET gets '{}'", reply.text);
    for (const Host* const host : world.Members())
      if (reply.text.find(" " + host->address + ":") != std::string::npos) client.GoTo(*host);
  }
  world.Problem("too many redirects for {}", key);
}

// Redirects could loop if a slot's old owner learns of the migration before its new owner does.
TEST(MigrationSimTest, SlotMigrationCausesNoRedirectLoops) {
  ExpectNoProblem([](World& world, Host& primary, Host& /*other*/) {
    const ShardId target = world.topology().shards.back().id;
    for (const Host* const host : world.Members())
      world.network().direction(host->number, primary.number).delay_us = 40'000;
    for (int writer = 0; writer < 4; ++writer)
      world.Spawn([&world] {
        RespClient client(world, /*is_aware=*/true);
        while (world.is_open())
          WriteWithRedirects(world, client, std::to_string(world.random().Below(100)));
      });
    const auto slots = [&] { return CountSlots(world.topology().slots, target); };
    const auto before = slots();
    RespClient(world).Insist({"CLUSTER", "REWEIGH", std::to_string(target), "4"});
    if (!world.Await(20'000, [&] { return slots() > before; })) world.Problem("no slot migrates");
    world.Sleep(500);
  });
}

TEST(SubscriberCountsTest, PubSubCountsAllNodesDespitePartitionsAndRestarts) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(12)); ++seed)
    EXPECT_EQ(SimulateSubscriberCounts(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

TEST(MaintenanceTest, NodeReplacementAddsNoShardAndOperatorMistakesRaiseWarnings) {
  const std::optional<uint64_t> one = OneSeed();
  const bool trace = one && std::getenv("CLOAKROOM_SIM_TRACE") != nullptr;
  for (uint64_t seed = one.value_or(0); seed < (one ? *one + 1 : SeedCount(8)); ++seed)
    EXPECT_EQ(SimulateMaintenance(seed, trace).problem, "") << "CLOAKROOM_SIM_SEED=" << seed;
}

}  // namespace
}  // namespace cloakroom
