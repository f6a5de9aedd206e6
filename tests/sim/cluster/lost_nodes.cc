#include "tests/sim/cluster/lost_nodes.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/config/settings.h"
#include "store/base/check.h"
#include "store/shard/shard.h"
#include "tests/sim/cluster/resp_client.h"

namespace cloakroom {
namespace {

void AwaitLevelShards(World& world, size_t shards) {
  if (!world.Await(30'000, [&] {
        return world.topology().shards.size() == shards && world.IsWhole() &&
               world.Members().front()->server().control().cluster->moves().slots == 0;
      }))
    world.Problem("the cluster does not settle with {} shards", shards);
}

void LoseHost(Host& host) {
  host.Kill();
  host.use = Host::Use::kNone;
}

void ExpectWarning(World& world, RespClient& client, std::string_view text) {
  if (!world.Await(5000, [&] {
        return client.Insist({"CLUSTER", "STATUS"}).text.find(text) != std::string::npos;
      }))
    world.Problem("the status does not say \"{}\"", text);
}

void AbandonShard(World& world) {
  Bootstrap(world, 3 * (world.replicas + 1));
  AwaitLevelShards(world, 3);
  // Wait until the voters are spread across the shards.
  world.Sleep(3000);
  if (!world.good()) return;
  RespClient client(world);
  const TopologyShard lost = *world.topology().OwnerOf(SlotOf("web"));
  // Create a user on a surviving shard, with an id far above the ids that recovery skips for
  // safety.
  int64_t highest = client.Insist({"ID.NEXT", "web", "ABOVE", "5000000"}).number();
  while (world.good() &&
         (world.topology().OwnerOf(SlotOf(std::to_string(highest)))->id == lost.id ||
          world.Chance(60)))
    highest = client.Insist({"ID.NEXT", "web"}).number();
  const std::string user = std::to_string(highest);
  client.Insist({"USER.CREATE", "web", user, "FIELDS", "1", "name", "Ana"});
  std::map<std::string, int64_t> issued = {{"web", highest}};
  for (const char* const name : {"x", "y", "z"})
    issued[name] = client.Insist({"ID.BLOCK", name, "1000"}).At(1).number();

  for (const ShardReplica& replica : lost.replicas) LoseHost(*world.HostOf(replica.node));
  world.Sleep(3000);
  Host* const holder = world.PrimaryOf(user);
  if (holder == nullptr) return world.Problem("a surviving shard has no primary");
  client.GoTo(*holder);
  client.Insist({"CLUSTER", "ABANDON", std::to_string(lost.id)});
  holder->hangs_until_ms = world.now_ms() + static_cast<int64_t>(world.random().Below(1500));
  client.GoTo(
      *world.Hosts([holder](Host& host) { return host.runs() && &host != holder; }).front());
  for (int round = 0; round < 3; ++round, world.SleepUpTo(500)) {
    for (auto& [name, last] : issued) {
      const int64_t id = client.Insist({"ID.NEXT", name}).number();
      if (id <= last) world.Problem("sequence {} issues {} after {}", name, id, last);
      last = id;
    }
  }
  ExpectWarning(world, client, "table check users web");
}

void AddReplacementNode(World& world) {
  // The delay before adding a second shard uses wall-clock time, so synchronize the hosts' clocks.
  for (Host* const host : world.Hosts([](Host&) { return true; }))
    host->machine.clock.JumpWall(world.outside().clock.WallMs() - host->machine.clock.WallMs());
  Bootstrap(world, 2 * world.replicas + 1);
  AwaitLevelShards(world, 1);
  RespClient client(world);
  client.Insist({"CLUSTER", "SET", "SHARDS", "0"});
  client.Insist({"MSETNX", "left", "1", "right", "2"});
  world.Sleep(500);
  // Restart every node, so that none remembers the cross-slot MSETNX in memory.
  for (Host* const host : world.Members()) {
    host->Kill();
    host->starts_ms = world.now_ms() + 1000;
    world.Sleep(1500);
    AwaitLevelShards(world, 1);
  }
  Host& added = *world.Unused();
  added.use = Host::Use::kNode;
  added.starts_ms = 0;
  world.Sleep(4000);
  if (world.topology().shards.size() > 1) return world.Problem("the cluster has split");
  client.GoTo(added);
  ExpectWarning(world, client, "would refuse: msetnx (keys)");
  if (world.Chance(30))
    for (Host* const host : world.Members()) host->machine.clock.JumpWall(TimeMs{26} * 3'600'000);
  else
    client.Insist(world.Chance(50) ? Words{"CLUSTER", "SET", "SHARDS", "2"}
                                   : Words{"CONFIG", "RESETSTAT"});
  AwaitLevelShards(world, 2);
}

void StartAndWait(World& world, Host& host, uint64_t span_ms) {
  host.starts_ms = 0;
  world.Sleep(2);
  world.SleepUpTo(span_ms);
}

void RestartAll(World& world) {
  for (Host* const host : world.Members()) world.Chance(50) ? host->Kill() : host->CutPower();
  for (Host* const host : world.Members()) StartAndWait(world, *host, 1500);
  AwaitLevelShards(world, 1);
}

void ExpectValue(World& world, std::string_view wanted) {
  const std::string found = RespClient(world).Insist({"GET", "key"}).text;
  if (found != wanted) world.Problem("the key is \"{}\" instead of \"{}\"", found, wanted);
}

void ExpectSession(World& world, const std::string& token, bool is_wanted) {
  if (RespClient(world).Insist({"SESSION.GET", token}).is_null() == is_wanted)
    world.Problem("the session {}", is_wanted ? "is lost" : "has survived a rollback");
}

/// Creates a shard of three nodes and a session, and sets a key to "good" and then to "bad".
/// Returns the sequence number of the last record before the bad write.
uint64_t MakeMistake(World& world, std::string& token) {
  Bootstrap(world, 3);
  RespClient client(world);
  client.Insist({"CLUSTER", "SET", "SHARDS", "1"});
  client.Insist({"CLUSTER", "SET", "REPLICAS", "4"});
  world.Await(30'000, [&] { return world.topology().shards.front().replicas.size() == 3; });
  AwaitLevelShards(world, 1);
  world.Sleep(1500);
  token = client.Insist({"SESSION.CREATE", "web", "ana"}).At(1).text;
  client.Insist({"SET", "key", "good"});
  Host* const primary = world.PrimaryOf("key");
  const uint64_t before = primary == nullptr ? 0 : primary->shard().newest().sequence;
  client.Insist({"SET", "key", "bad"});
  world.Sleep(2500);  // wait until the write is on every disk
  return before;
}

void RollBackShard(World& world) {
  std::string token;
  const uint64_t before = MakeMistake(world, token);
  const std::vector<Host*> old = world.Members();
  // Add one or two nodes. Two new nodes can form a quorum with a single old one.
  std::vector<Host*> later;
  for (size_t count = 1 + world.random().Below(2); later.size() < count;) {
    later.push_back(world.Unused());
    later.back()->use = Host::Use::kNode;
    later.back()->starts_ms = 0;
  }
  world.Await(30'000, [&] {
    return world.topology().shards.front().replicas.size() == old.size() + later.size();
  });
  AwaitLevelShards(world, 1);
  world.Sleep(2500);
  // Stop the nodes one by one, so that the shard may fail over and drop the stopped replicas.
  std::vector<Host*> order = world.Members();
  for (size_t i = 0; i < order.size(); ++i) {
    std::swap(order[i], order[i + world.random().Below(order.size() - i)]);
    order[i]->Kill();
    world.SleepUpTo(1500);
  }
  if (world.Chance(50)) std::ranges::reverse(order);
  for (Host* const host : order) {
    host->until.sequence = before;
    StartAndWait(world, *host, 3000);
    if (host->runs() && world.Chance(30)) world.Chance(50) ? host->Kill() : host->CutPower();
    if (!host->runs() && world.Chance(70)) StartAndWait(world, *host, 3000);
  }
  if (world.count("rollback refused") != later.size()) world.Problem("a later node rolls back");
  world.Heal();
  AwaitLevelShards(world, 1);
  ExpectValue(world, "good");
  ExpectSession(world, token, false);
  // A write made after the rollback has finished must survive the next restart.
  RespClient(world).Insist({"SET", "key", "new"});
  const std::string fresh = RespClient(world).Insist({"SESSION.CREATE", "web", "ana"}).At(1).text;
  world.Sleep(2500);
  RestartAll(world);
  ExpectValue(world, "new");
  ExpectSession(world, token, false);
  ExpectSession(world, fresh, true);
}

/// A replica stops, a user logs out, and the other nodes return with directories from before that.
void ElectOutdatedReplica(World& world) {
  std::string token;
  MakeMistake(world, token);
  std::vector<Host*> others = world.Members();
  Host* const outdated = world.Any(others);
  std::erase(others, outdated);
  std::vector<SimDisk::Files> copies;
  copies.reserve(others.size());
  for (Host* const host : others) copies.push_back(host->disk.Copy());
  RespClient(world).Insist({"SET", "key", "newest"});
  world.Sleep(1500);
  outdated->Kill();
  RespClient(world).Insist({"SESSION.DESTROY", token});
  for (size_t i = 0; i < others.size(); ++i) {
    others[i]->Kill();
    // The votes stay, because the nodes would otherwise forget that the replica has left.
    for (const auto& [path, bytes] : others[i]->disk.Copy())
      if (path.find("topology.") != std::string::npos) copies[i][path] = bytes;
    others[i]->ReplaceDirectory(copies[i]);
  }
  world.Heal();
  AwaitLevelShards(world, 1);
  ExpectValue(world, "newest");
  ExpectSession(world, token, false);
  const std::string fresh = RespClient(world).Insist({"SESSION.CREATE", "web", "ana"}).At(1).text;
  world.Sleep(2500);
  RestartAll(world);
  ExpectSession(world, fresh, true);
}

void RollBackOneReplica(World& world) {
  std::string token;
  const uint64_t before = MakeMistake(world, token);
  Host* const primary = world.PrimaryOf("key");
  if (primary == nullptr) return world.Problem("the shard has no primary");
  Host* replica = primary;
  for (const std::vector<Host*> members = world.Members(); replica == primary;)
    replica = world.Any(members);
  replica->Kill();
  replica->until.sequence = before;
  if (world.Chance(50)) primary->Kill();
  StartAndWait(world, *replica, 4000);
  world.Heal();
  AwaitLevelShards(world, 1);
  ExpectValue(world, "bad");
  // Wait until the replica has caught up. Stopping all nodes earlier would roll the shard back.
  world.Await(5000, [&] { return replica->shard().newest().sequence > before; });
  RestartAll(world);
  ExpectValue(world, "bad");
  ExpectSession(world, token, true);
}

void ExpectAtAllNodes(World& world, std::string_view warning, bool is_shown) {
  RespClient client(world);
  for (Host* const host : world.Members()) {
    const auto holds = [&] {
      client.GoTo(*host);
      const std::string status = client.Insist({"CLUSTER", "STATUS"}).text;
      if ((status.find(warning) != status.npos) == is_shown) return true;
      world.Sleep(500);
      return false;
    };
    if (!world.Await(15'000, holds))
      world.Problem("host {} {} \"{}\"", host->number, is_shown ? "lacks" : "shows", warning);
  }
}

void RestartHost(World& world, Host& host) {
  host.Kill();
  host.starts_ms = world.now_ms() + 1000;
  world.Sleep(1500);
  AwaitLevelShards(world, 1);
}

void ReplaceLiveNode(World& world) {
  const size_t nodes = 2 * world.replicas + 1;
  Bootstrap(world, nodes);
  AwaitLevelShards(world, 1);
  RespClient client(world);
  client.Insist({"CLUSTER", "SET", "NODES", std::to_string(nodes)});
  const std::vector<Host*> members = world.Members();
  Host& old = *world.Any(members);
  Host& added = *world.Unused();
  added.use = Host::Use::kNode;
  added.starts_ms = 0;
  world.Sleep(4000);
  if (world.topology().shards.size() > 1) return world.Problem("the cluster has split");
  old.use = Host::Use::kLeaves;
  client.GoTo(added);
  client.Ask({"CLUSTER", "FORGET", NodeIdText(old.id)});
  if (!world.Await(30'000, [&] { return world.topology().Find(old.id) == nullptr; }))
    world.Problem("the old node is not removed");
  old.Kill();
  old.use = Host::Use::kNone;
  AwaitLevelShards(world, 1);
  if (world.topology().shards.size() > 1) world.Problem("the cluster has split");
}

/// Returns the path of a temporary file that contains the secret from `path` and a second secret.
/// The file exists until the process exits.
const std::string& FileWithSecondSecret(const std::string& path) {
  static const std::string made = [&path] {
    std::FILE* const old = std::fopen(path.c_str(), "r");
    std::FILE* const file = std::tmpfile();
    CHECK(old != nullptr && file != nullptr);
    for (int c = 0; (c = std::fgetc(old)) != EOF;) std::fputc(c, file);
    fmt::print(file, "\n{}", std::string(64, 't'));
    CHECK(std::fclose(old) == 0 && std::fflush(file) == 0);
    return fmt::format("/proc/self/fd/{}", fileno(file));
  }();
  return made;
}

void MisconfigureOneNode(World& world) {
  Host& host = *world.Members().front();
  const std::string secret_file = host.server().settings().cluster.secret_file;
  const bool has_secret = !secret_file.empty();
  host.Configure("masterauth", "password\n");
  if (has_secret) host.Configure("cluster-secret-file", FileWithSecondSecret(secret_file));
  world.SleepUpTo(2000);
  RestartHost(world, *world.Members().back());
  ExpectAtAllNodes(world, "ends with a newline", true);
  ExpectAtAllNodes(world, "cluster secret differs", has_secret);
  // A restart reverts the password and the cluster secret.
  RestartHost(world, host);
  ExpectAtAllNodes(world, "ends with a newline", false);
  ExpectAtAllNodes(world, "secret", false);
}

void EndCopyOutByFailover(World& world) {
  // The fake target answers the handshake like an empty Redis, and then stays silent.
  std::vector<StreamPtr> streams;
  const PeerAddress target = SimCluster::AddressOf(WorldLayout().hosts);
  ListenAddress address;
  address.host = target.host;
  address.port = target.port;
  const Result<ListenerPtr> listener =
      world.outside().Listen(address, [&streams](StreamPtr stream) {
        static_cast<void>(stream->TryWrite("+OK\r\n$0\r\n\r\n$-1\r\n+OK\r\n$0\r\n\r\n"));
        streams.push_back(std::move(stream));
      });
  Host* primary = world.PrimaryOf("key");
  if (!listener || primary == nullptr) return world.Problem("the copy cannot begin");
  RespClient client(world);
  client.GoTo(*primary);
  const RespValue begun =
      client.Ask({"COPYOUT", "START", fmt::format("redis://{}:{}", target.host, target.port)});
  if (!begun.ok()) return world.Problem("the copy cannot begin: {}", begun.Shown());
  RestartHost(world, *primary);
  ExpectAtAllNodes(world, "copy is stale", true);
  if ((primary = world.PrimaryOf("key")) == nullptr) return world.Problem("there is no primary");
  client.GoTo(*primary);
  client.Insist({"COPYOUT", "STOP"});
  ExpectAtAllNodes(world, "copy is stale", false);
}

}  // namespace

ClusterSimulation SimulateRollback(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kSyncEverySecond, trace);
  constexpr void (*kStories[])(World&) = {RollBackShard, RollBackShard, RollBackShard,
                                          RollBackOneReplica, ElectOutdatedReplica};
  return world.Run([&] { kStories[seed % std::size(kStories)](world); });
}

ClusterSimulation SimulateLostNodes(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kNone, trace);
  return world.Run([&] { seed % 2 == 0 ? AbandonShard(world) : AddReplacementNode(world); });
}

ClusterSimulation SimulateMaintenance(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kNone, trace);
  return world.Run([&] {
    for (const auto step : {ReplaceLiveNode, MisconfigureOneNode, EndCopyOutByFailover})
      if (world.good()) step(world);
  });
}

}  // namespace cloakroom
