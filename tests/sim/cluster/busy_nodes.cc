#include "tests/sim/cluster/busy_nodes.h"

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_health.h"
#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/resp/command_text.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {
namespace {

// A stall of this length stays below the 5 s allowed to a busy node, even if its clock runs fast.
constexpr uint64_t kToleratedMs = 4500;
constexpr size_t kClientsMax = 7;

enum class Scenario : uint8_t {
  kPrimary,
  kVoters,
  kAllButPrimary,
  kLargeRecord,
  kAnyNodes,
  kSlowNetwork,
  kKilled,
  kFrozen,
  kCutOff,
  kEndless,
  kSuccessor,
  kLongerTimeout,
  kScriptAtReplica,
  kScriptsAtHandOver,
  kScriptsAtSuccessor,
  kDeadShard,
  kCount,
};

class BusyNodes {
 public:
  BusyNodes(World& world, Scenario scenario) : world_(world), scenario_(scenario) {}

  void Run(size_t more_nodes) {
    Bootstrap(world_, 3 + more_nodes + world_.random().Below(5));
    // The first session of a namespace changes the topology.
    static_cast<void>(RespClient(world_).Insist({"SESSION.ANON", "safe"}));
    for (uint64_t version = 0; world_.good() && version != world_.topology().version;) {
      version = world_.topology().version;
      world_.Sleep(2500);
    }
    if (!world_.good()) return;
    primary_ = world_.PrimaryOf("k");
    others_ = world_.Members();
    std::erase(others_, primary_);
    changes_ = world_.primary_changes();
    if (scenario_ <= Scenario::kSlowNetwork) return Tolerate();
    if (scenario_ == Scenario::kSuccessor) return StallSuccessor();
    if (scenario_ == Scenario::kLongerTimeout) return WaitLonger();
    if (scenario_ == Scenario::kScriptAtReplica) return RunScriptsAtReplica();
    if (scenario_ == Scenario::kScriptsAtHandOver) return HandOverDuringScripts();
    if (scenario_ == Scenario::kScriptsAtSuccessor) return HandOverToScripts();
    if (scenario_ == Scenario::kDeadShard) return QueueForDeadShard();
    LosePrimary();
  }

 private:
  void LogInAndOut(const Host& host) {
    RespClient client(world_);
    client.patience_ms = 15'000;
    client.GoTo(host);
    for (; world_.is_open(); world_.SleepUpTo(40)) {
      RespValue reply = client.Ask({"SESSION.CREATE", "safe", std::to_string(world_.now_ms())});
      if (reply.ok()) reply = client.Ask({"SESSION.DESTROY", reply.At(1).text});
      if (!reply.ok()) world_.Problem("a client of host {} gets '{}'", host.number, reply.text);
    }
  }

  void ExpectUnreachableNodes(size_t expected) {
    for (Host* const host : others_) {
      if (host->is_busy) continue;
      const size_t silent = host->server().control().cluster->Health().unreachable_nodes;
      if (silent != expected) world_.Problem("host {} misses {} nodes", host->number, silent);
    }
  }

  void Stall(const std::vector<Host*>& hosts) {
    for (Host* const host : hosts) {
      world_.Trace("FAULT busy: host {}", host->number);
      host->is_busy = true;
    }
    world_.SleepUpTo(world_.Chance(30) ? 900 : kToleratedMs);
    if (scenario_ == Scenario::kVoters) ExpectUnreachableNodes(0);
    for (Host* const host : hosts) host->is_busy = false;
  }

  /// Sets all links to the longest round-trip time that the manual allows, with 50% jitter.
  void SlowDown() {
    for (const Host* const from : world_.Members())
      for (const Host* const to : world_.Members())
        world_.network().direction(from->number, to->number).delay_us = 25'000;
    world_.Sleep(2000);
  }

  void Tolerate() {
    for (const Host* const host : world_.Members())
      if (host == primary_ || host->number < kClientsMax)
        world_.Spawn([this, host] { LogInAndOut(*host); });
    if (scenario_ == Scenario::kSlowNetwork) SlowDown();
    const uint64_t version = world_.topology().version;
    for (int round = 0; round < 2; ++round) {
      world_.Sleep(500);
      world_.SleepUpTo(100);
      if (scenario_ == Scenario::kVoters)
        Stall(world_.Hosts(
            [this](Host& host) { return HasNode(world_.topology().voters, host.id); }));
      else if (scenario_ == Scenario::kAnyNodes)
        Stall(world_.Hosts([this](Host& host) { return host.runs() && world_.Chance(60); }));
      else
        Stall(scenario_ == Scenario::kAllButPrimary ? others_ : std::vector{primary_});
      if (scenario_ == Scenario::kLargeRecord) Stall(others_);
    }
    world_.Sleep(1000);
    world_.closes = true;
    if (world_.primary_changes() != changes_) world_.Problem("a busy node has cost a failover");
    if (scenario_ == Scenario::kPrimary && world_.topology().version != version)
      world_.Problem("a busy primary has changed the topology");
  }

  void ExpectSuccessor(int64_t within_ms) {
    const auto has_successor = [this] {
      Host* const next = world_.PrimaryOf("k");
      return next != nullptr && next != primary_ && next->serves();
    };
    if (world_.primary_changes() != changes_) world_.Problem("the primary is replaced too early");
    if (!world_.Await(within_ms, has_successor)) world_.Problem("the primary is not replaced");
  }

  void Read(const Host& host) {
    RespClient client(world_);
    client.GoTo(host);
    const RespValue reply = client.Ask({"GET", "k"});
    if (!reply.ok()) world_.Problem("a read at host {} gets '{}'", host.number, reply.text);
  }

  void LosePrimary() {
    const Host* const entry = world_.Any(others_);
    RespClient first(world_);
    first.GoTo(*entry);
    // Send one read first, so that the client's node opens its forwarding connection to the
    // primary.
    static_cast<void>(first.Ask({"GET", "k"}));
    std::string large_read;
    AppendCommand(large_read, {"HGETALL", "k"});
    primary_->server().control().cluster->SetRunningRequest(large_read);
    primary_->is_busy = true;
    world_.Spawn([this, entry] {
      RespClient client(world_);
      client.GoTo(*entry);
      const auto replies = client.AskAll({{"HGETALL", "k"}, {"HGETALL", "{k}small"}});
      const bool closes = kCloseIfUncertain.IsOn(&world_.topology());
      if (closes ? replies[0].kind != RespValue::Kind::kLost : !replies[0].Says("UNCERTAIN"))
        world_.Problem("the large read is sent to the successor");
      if (!closes && !replies[1].ok()) world_.Problem("a small read gets '{}'", replies[1].text);
    });
    for (const Host* const other : others_) world_.Spawn([this, other] { Read(*other); });
    if (scenario_ == Scenario::kEndless) {
      primary_->drift = 0;
      world_.Sleep(5000);
    } else {
      world_.Sleep(500);
      world_.SleepUpTo(3000);
    }
    if (scenario_ == Scenario::kKilled) primary_->Kill();
    if (scenario_ == Scenario::kFrozen) primary_->hangs_until_ms = Host::kNever;
    if (scenario_ == Scenario::kCutOff)
      for (const Host* const other : others_) world_.Cut(*primary_, *other, 10'000);
    ExpectSuccessor(1000);
    world_.Sleep(2000);
    ExpectUnreachableNodes(1);
  }

  void StallSuccessor() {
    primary_->hangs_until_ms = Host::kNever;
    for (int ms = 0; ms < 1000 && world_.primary_changes() < changes_ + 2; ++ms) world_.Sleep(1);
    Host* const successor = world_.PrimaryOf("k");
    if (successor == nullptr) return world_.Problem("the primary is not replaced");
    Stall({successor});
    world_.Sleep(1000);
    if (world_.primary_changes() != changes_ + 2) world_.Problem("a busy successor is deposed");
  }

  void WaitLonger() {
    RespClient(world_).Insist({"CLUSTER", "SET", "FAILOVER-TIMEOUT", "3000"});
    for (const Host* const other : others_) world_.Cut(*primary_, *other, 10'000);
    world_.Sleep(400);
    if (primary_->serves()) world_.Problem("the failover timeout has extended a lease");
    world_.Sleep(2100);
    ExpectSuccessor(1200);
  }

  void BeginEndlessScript(Host& host) {
    host.Configure("busy-reply-threshold", "100");
    host.tick_us = 20;
    world_.Spawn([this, &host] {
      RespClient client(world_);
      client.GoTo(host);
      static_cast<void>(client.AskAll(
          {{"READONLY"}, {"EVAL_RO", "while true do redis.call('GET', KEYS[1]) end", "1", "k"}}));
      host.tick_us = 0;
    });
    world_.Sleep(300);
    RespClient client(world_);
    client.GoTo(host);
    if (!client.Ask({"PING"}).Says("BUSY"))
      world_.Problem("the script does not run at the replica");
  }

  [[nodiscard]] Host& AnyReplica() const {
    const Topology& topology = world_.topology();
    return **std::ranges::find_if(others_, [&](const Host* host) {
      return topology.ShardWith(host->id) == topology.ShardWith(primary_->id);
    });
  }

  /// Makes a slow script take about a second. A node among many reads its clock far more often.
  [[nodiscard]] int64_t ScriptTickUs() const { return others_.size() < 30 ? 100 : 25; }

  void RunSlowScripts(const Host& host) {
    RespClient client(world_);
    client.patience_ms = 15'000;
    client.GoTo(host);
    while (world_.is_open()) {
      const RespValue reply = client.AskAll({{"INCR", "k"}}, Form::kSlowScript).front();
      if (!reply.ok()) world_.Problem("a script at host {} gets '{}'", host.number, reply.text);
    }
  }

  /// The login of an anonymous session may move it to another shard.
  void LogVisitorsIn(const Host& host) {
    RespClient client(world_);
    client.patience_ms = 15'000;
    client.GoTo(host);
    for (; world_.is_open(); world_.SleepUpTo(10)) {
      RespValue reply = client.Ask({"SESSION.ANON", "safe"});
      const std::string user = std::to_string(world_.random().Below(1'000'000));
      if (reply.ok()) reply = client.Ask({"SESSION.ROTATE", reply.At(1).text, "USER", user});
      if (!reply.ok()) world_.Problem("a login at host {} gets '{}'", host.number, reply.text);
    }
  }

  void HandOverDuringScripts() {
    Host& replica = AnyReplica();
    primary_->tick_us = replica.tick_us = ScriptTickUs();
    for (const Host* const host : {primary_, primary_, &replica, world_.Any(others_)}) {
      world_.Spawn([this, host] { RunSlowScripts(*host); });
      for (int i = 0; i < 3; ++i) world_.Spawn([this, host] { LogVisitorsIn(*host); });
    }
    world_.Sleep(500);
    world_.SleepUpTo(500);
    RespClient client(world_);
    client.GoTo(replica);
    const RespValue reply = client.Ask({"CLUSTER", "FAILOVER"});
    if (!reply.ok()) world_.Problem("a planned failover during scripts gets '{}'", reply.text);
    world_.Sleep(5000);
    world_.closes = true;
  }

  void ReadInSlowScripts(const Host& host) {
    RespClient client(world_);
    client.patience_ms = 15'000;
    client.GoTo(host);
    while (world_.is_open()) {
      const RespValue reply =
          client
              .AskAll({{"READONLY"},
                       {"EVAL_RO", "for i = 1, 7000 do redis.call('TIME') end return 1", "1", "k"}})
              .back();
      if (!reply.ok()) world_.Problem("a script at the replica gets '{}'", reply.text);
    }
  }

  /// The scripts make the replica fall out of sync again and again.
  void HandOverToScripts() {
    Host& replica = AnyReplica();
    replica.tick_us = ScriptTickUs();
    for (int i = 0; i < 2; ++i) world_.Spawn([&] { ReadInSlowScripts(replica); });
    world_.Spawn([this] {
      RespClient client(world_);
      client.patience_ms = 15'000;
      client.GoTo(*primary_);
      for (; world_.is_open(); world_.SleepUpTo(100))
        if (!client.Ask({"GET", "k"}).ok()) world_.Problem("a read fails during the handover");
    });
    RespClient client(world_);
    client.patience_ms = 15'000;
    client.GoTo(*primary_);
    world_.SleepUpTo(2000);
    client.Insist({"SET", "k", "1"});
    world_.SleepUpTo(2000);
    const RespValue reply = client.Ask({"CLUSTER", "FAILOVER", "TO", NodeIdText(replica.id)});
    if (!reply.ok()) world_.Problem("a failover to a replica with scripts gets '{}'", reply.text);
    world_.Sleep(1000);
    world_.closes = true;
  }

  /// Pipelines at all other nodes need a dead shard as their second one.
  void QueueForDeadShard() {
    const TopologyShard dead = *world_.topology().ShardWith(primary_->id);
    const auto is_of_dead = [&dead](const Host& host) {
      return std::ranges::count(dead.replicas, host.id, &ShardReplica::node) > 0;
    };
    const std::vector<NodeId>& voters = world_.topology().voters;
    const auto dead_voters = std::ranges::count_if(
        voters, [&](NodeId voter) { return is_of_dead(*world_.HostOf(voter)); });
    if (2 * static_cast<size_t>(dead_voters) >= voters.size()) return;
    std::string live = "{0}";
    for (int i = 1; world_.PrimaryOf(live) == primary_; ++i) live = fmt::format("{{{}}}", i);
    std::erase_if(others_, [&](const Host* host) { return is_of_dead(*host); });
    for (const ShardReplica& replica : dead.replicas) world_.HostOf(replica.node)->Kill();
    for (const Host* const host : others_)
      world_.Spawn([this, host, name = fmt::format("{}-of-host-{}", live, host->number)] {
        const std::string id = name + "-anonymous-session";
        std::vector<Words> pipeline;
        for (int i = 0; i < 4; ++i)
          pipeline.insert(pipeline.end(), {{"SESSION.PUT", "safe", id + std::to_string(i), ""},
                                           {"SESSION.ROTATE", id + std::to_string(i), "USER", "k"},
                                           {"SESSION.DESTROY", id + std::to_string(i)},
                                           {"SESSION.STATS", "safe"},
                                           {"SESSION.CREATE", "safe", name},
                                           {"SESSION.REVOKE", "safe", name, "ALL", "EXCEPT",
                                            "{k}-a-session-of-the-dead-shard"},
                                           {"SET", name + std::to_string(i), "1"},
                                           {"RENAME", name + std::to_string(i), "k"}});
        RespClient client(world_);
        client.patience_ms = 60'000;
        client.GoTo(*host);
        const int64_t sent_ms = world_.now_ms();
        const std::vector<RespValue> replies = client.AskAll(pipeline);
        if (!replies[0].ok() || replies[1].ok())
          world_.Problem("a login gets '{}' and '{}'", replies[0].text, replies[1].text);
        if (world_.now_ms() - sent_ms > 7000)
          world_.Problem("a pipeline towards a dead shard takes {} ms", world_.now_ms() - sent_ms);
      });
    world_.Spawn([this] { SendBacklogInParts(*others_.front()); });
    world_.Sleep(8000);
  }

  /// The first part is more than the node reads, and the client is slow to send the others.
  void SendBacklogInParts(const Host& host) {
    RespClient client(world_);
    client.GoTo(host);
    const int64_t sent_ms = world_.now_ms();
    for (const size_t count : {40U, 1U, 1U, 1U}) {
      const std::vector<Words> part(count, {"SET", "k", std::string(100'000, 'v')});
      if (client.AskAll(part).back().ok()) world_.Problem("a dead shard has answered");
      world_.Sleep(120);
    }
    if (world_.now_ms() - sent_ms > 7500)
      world_.Problem("a backlog for a dead shard takes {} ms", world_.now_ms() - sent_ms);
  }

  void RunScriptsAtReplica() {
    Host& replica = AnyReplica();
    world_.Spawn([&] {
      RespClient client(world_);
      client.GoTo(replica);
      const auto received = client.Listen({"SUBSCRIBE", "news"}, 1000);
      if (received && received->find("hello") == received->npos)
        world_.Problem("a subscriber of the replica stays connected, and hears nothing");
    });
    world_.Sleep(50);
    BeginEndlessScript(replica);
    RespClient client(world_);
    client.GoTo(replica);
    static_cast<void>(client.Insist({"PUBLISH", "news", "hello"}));
    const std::string token = client.Insist({"SESSION.CREATE", "safe", "ana"}).At(1).text;
    static_cast<void>(client.Insist({"SESSION.DESTROY", token}));
    if (!client.Ask({"SESSION.GET", token}).is_null()) world_.Problem("a logout does not hold");
    world_.Sleep(1000);
    if (!client.Ask({"SCRIPT", "KILL"}).ok()) world_.Problem("SCRIPT KILL misses the script");
    world_.Sleep(500);
    if (!world_.Await(10'000, [this] { return world_.IsWhole(); }))
      world_.Problem("the replica does not catch up");

    BeginEndlessScript(replica);
    primary_->Kill();
    ExpectSuccessor(2000);
    Read(replica);
  }

  World& world_;
  const Scenario scenario_;
  Host* primary_ = nullptr;
  std::vector<Host*> others_;
  uint64_t changes_ = 0;  // the number of primary changes before the first stall
};

}  // namespace

ClusterSimulation SimulateBusyNodes(uint64_t seed, size_t more_nodes, bool trace) {
  World world(seed, World::Weather::kCalm, World::Outages::kNone, trace,
              {.hosts = WorldLayout().hosts + more_nodes});
  const auto scenario = static_cast<Scenario>(seed % static_cast<uint64_t>(Scenario::kCount));
  // Enable replica reads only in scenarios that do not need reads to reach the primary.
  world.has_replica_reads = seed % 7 == 3 && scenario <= Scenario::kSlowNetwork;
  BusyNodes run(world, scenario);
  return world.Run([&] { run.Run(more_nodes); });
}

}  // namespace cloakroom
