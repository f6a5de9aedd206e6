#include "tests/sim/cluster/restores.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "store/restore/restore_driver.h"
#include "store/shard/shard.h"
#include "tests/sim/cluster/backups.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/nemesis.h"
#include "tests/sim/cluster/operator.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

// A month in seconds, which exceeds any difference between the simulated wall clocks.
constexpr const char* kMonth = "2592000";

/// A client that repeats one kind of cross-shard write in the cluster that is being backed up.
struct Chain {
  enum Kind : uint8_t { kRename, kRotation, kLogin, kEmail, kFriend, kKinds };
  size_t number = 0;
  size_t confirmed = 0;             // the number of acknowledged steps; one more may be in flight
  std::string anonymous_session{};  // the token of the session that is logging in
  std::string secret{};             // resumes the user's session

  [[nodiscard]] Kind kind() const { return static_cast<Kind>(number % kKinds); }
  [[nodiscard]] std::string user() const { return fmt::format("user{}", number); }
  [[nodiscard]] std::string Name(size_t step) const {
    return fmt::format("step-{}-of-the-chain-number-{}", step, number);
  }

  void Start(RespClient& client) {
    client.Insist({"SET", Name(0), "value"});
    client.Insist({"SESSION.PUT", "web", Name(0), user()});
    secret = client.Insist({"SESSION.REMEMBER", Name(0), kMonth})["secret"].text;
    client.Insist({"USER.CREATE", "web", user(), "FIELDS", "1", "email", Name(0)});
  }

  [[nodiscard]] Words NextStep(RespClient& client) {
    const std::string next = Name(confirmed + 1);
    if (kind() == kRename) return {"RENAME", Name(confirmed), next};
    if (kind() == kRotation) return {"SESSION.ROTATE", Name(confirmed), "TO", next};
    if (kind() == kEmail) return {"USER.SET", "web", user(), "FIELDS", "1", "email", next};
    if (kind() == kFriend) return {"FRIEND.ADD", "web", user(), next};
    anonymous_session.clear();
    anonymous_session = client.Insist({"SESSION.ANON", "app"}).At(1).text;
    return {"SESSION.ROTATE", anonymous_session, "USER", next};
  }

  /// Whether the restored cluster has applied the in-flight step either completely or not at all.
  [[nodiscard]] bool IsWhole(RespClient& client) const {
    const std::string last = Name(confirmed);
    const std::string next = Name(confirmed + 1);
    const auto has = [&client](const Words& args) { return !client.Insist(args).is_null(); };
    if (kind() == kRename) return has({"GET", last}) != has({"GET", next});
    if (kind() == kRotation)
      return has({"SESSION.GET", next}) != has({"SESSION.GET", last}) &&
             has({"SESSION.RESUME", "web", secret}) &&
             client.Insist({"SESSION.REVOKE", "web", user(), "ALL"}).number() == 1;
    if (kind() == kEmail)
      return has({"USER.ID", "web", "email", last}) != has({"USER.ID", "web", "email", next});
    if (kind() == kFriend)
      return client.Insist({"FRIEND.CHECK", "web", user(), next}).Shown() ==
             client.Insist({"FRIEND.CHECK", "web", next, user()}).Shown();
    return anonymous_session.empty() ||
           has({"SESSION.GET", anonymous_session}) ==
               client.Insist({"SESSION.LIST", "app", next}).At(1).elements.empty();
  }
};

class RestoreSimulator {
 public:
  RestoreSimulator() {
    disk_.Replace();
    options_.piece_blocks = 1;
    options_.request_bytes = 100;
  }

  void BackUp(World& world) {
    RespClient client(world);
    StartEmpty(world, client, 2);
    client.Insist({"SESSION.POLICY", "default", "SET", "idle", kMonth, "abs", kMonth, "anon-idle",
                   kMonth, "anon-abs", kMonth});
    WriteFixtures(world, client);
    client.Insist({"ACL", "SETUSER", "shop", "on", ">secret", "+get"});
    client.Insist({"ID.NEXT", "orders", "ABOVE", "41"});
    for (int i = 0; i < 8; ++i)
      client.Insist(
          {"SESSION.PUT", "web", fmt::format("session-{}-of-the-blocked-user", i), "eve"});
    Words push = {"RPUSH", "list"};
    push.resize(2 + kListSize, std::string(1000, 'x'));
    client.Insist(push);
    for (size_t i = 0; i < running_.size(); ++i) (running_[i] = {i}).Start(client);
    unique_values_ = CountUniqueValues(world);
    for (Chain& chain : running_)
      world.Spawn([&world, &chain] {
        for (RespClient own(world); world.is_open() && own.Ask(chain.NextStep(own)).ok();)
          ++chain.confirmed;
      });
    if (world.Chance(50)) MoveSlotsAway(world, *world.Members().front());
    world.SleepUpTo(100);
    world.Spawn([this, &world] { WatchForCut(world); });
    for (const auto& [shard, bytes] : FetchBackup(world, client).value_or(BackupSnapshots())) {
      const std::string& path = options_.snapshots.emplace_back(fmt::format("/{}.img", shard));
      CHECK(disk_.OpenNow(path, Disk::Mode::kCreate).value()->WriteNow(0, bytes).has_value());
    }
    if (options_.snapshots.empty()) world.Problem("no backup");
    world.closes = true;
  }

  void Restore(World& world) {
    RespClient client(world);
    StartEmpty(world, client, 1);
    client.Insist({"SESSION.BLOCK", "web", "eve"});
    world.Spawn([&world] { TidyNodes(world); });
    while (world.good() && !RunTool(world)) world.Count("killed restore");
    world.Heal();
    // Count the index entries before any lookup, because lookups remove stale entries.
    if (!world.Await(30'000, [&] { return CountUniqueValues(world) == unique_values_; }))
      world.Problem("the index has {} values, not {}", CountUniqueValues(world), unique_values_);
    for (const Chain& chain : chains_)
      if (!chain.IsWhole(client))
        world.Problem("{} is not restored whole", chain.Name(chain.confirmed));
    if (client.Insist({"LLEN", "list"}).number() != kListSize) world.Problem("the list differs");
    if (client.Insist({"ID.NEXT", "orders"}).number() <= 42 + kIdMarginDefault)
      world.Problem("the sequence has not skipped ahead");
    if (client.Insist({"SESSION.BLOCKED", "web", "USER", "eve"}).is_null())
      world.Problem("the target's block is lost");
    if (!client.Insist({"SESSION.LIST", "web", "eve"}).At(1).elements.empty())
      world.Problem("a session of a blocked user is restored");
    if (!world.topology().settings.contains("user:shop")) world.Problem("an account is missing");
    world.closes = true;
  }

 private:
  static constexpr int64_t kListSize = 150;

  static void StartEmpty(World& world, RespClient& client, size_t shards_min) {
    const size_t nodes_min = std::max<size_t>(3, shards_min * (world.replicas + 1));
    const size_t nodes = nodes_min + world.random().Below(7 - nodes_min);
    Bootstrap(world, nodes);
    const auto is_level = [&] {
      return world.IsWhole() && world.topology().shards.size() == nodes / (world.replicas + 1) &&
             world.Members().front()->server().control().cluster->moves().slots == 0;
    };
    world.Await(10'000, is_level);
    if (world.topology().shards.size() > shards_min && world.Chance(30))
      client.Insist({"CLUSTER", "DEDICATE", "1", "FRIENDS"});
    world.Await(10'000, is_level);
    client.Insist({"FLUSHALL"});
  }

  static size_t CountUniqueValues(World& world) {
    size_t count = 0;
    for (Host* const host : world.Hosts([](Host& each) { return each.serves(); }))
      count += host->shard().keys().OwnSize(kUniqueDb);
    return count;
  }

  /// Records each client's progress whenever all primaries are paused for the backup.
  void WatchForCut(World& world) {
    const auto executes = [](Host& host) { return host.serves() && !IsPausedForBackup(host); };
    for (; world.is_open(); world.Yield())
      if (world.Hosts(executes).empty()) chains_ = running_;
  }

  /// Starts injecting faults. Must be called after all shards are marked as being restored.
  static void StartFaults(World& world) {
    world.Spawn([&world] { DoHarm(world, world.Chance(30) ? "doom" : ""); });
    world.Spawn([&world] { KeepSlotsMoving(world); });
    world.Spawn([&world] {
      RespClient client(world);
      for (const int64_t until_ms = world.now_ms() + 5000;
           world.storms() && world.now_ms() < until_ms; world.SleepUpTo(100))
        if (const RespValue size = client.Ask({"LLEN", "list"});
            size.ok() && size.number() != kListSize)
          world.Problem("a client sees a part of the backup");
      world.Heal();
    });
  }

  /// Runs the restore tool, which may be killed midway. Returns whether the restore is complete.
  bool RunTool(World& world) {
    RespClient client(world);
    const bool is_doomed = world.storms() && world.Chance(60);
    const auto fatal_operation = static_cast<RestoreRequest::Operation>(world.random().Below(9));
    bool is_killed = false;
    bool is_retry = false;
    const auto call = [&](const RestoreLink::Commands& commands) -> Result<std::string> {
      const RestoreRequest::Operation operation = DecodeRestoreRequest(commands[0][2])->operation;
      if (is_doomed && operation == fatal_operation && !is_retry && world.Chance(50))
        is_killed = true;
      if (is_killed || !world.good()) return Fail(Code::kVerbatim, "killed");
      if (operation == RestoreRequest::Operation::kClear && !std::exchange(has_faults_, true))
        StartFaults(world);
      if (world.storms()) world.SleepUpTo(40);
      RespValue reply = client.AskAll(commands).back();
      // Lose some replies. A shard that has opened may move slots before the tool retries.
      const bool opens = operation == RestoreRequest::Operation::kOpen;
      if (world.Chance(opens ? 50 : 5)) reply = {};
      if (opens && !reply.ok()) world.SleepUpTo(200);
      is_retry = !reply.ok();
      if (reply.ok()) return reply.text;
      return Fail(reply.Says("") ? Code::kVerbatim : Code::kUnavailable, "{}", reply.text);
    };
    const RestoreLink link{world.outside().clock, call, [&world](TimeMs ms) { world.Sleep(ms); }};
    TargetShards target(link, world.random().Next());
    const Result<RestoreReport> report = RestoreBackup(disk_, options_, target);
    if (!report && !is_killed) world.Problem("the restore fails: {}", report.error().message);
    return report.has_value();
  }

  ManualClock clock_;
  SimDisk disk_{clock_, 1};  // the disk of the restore tool
  RestoreOptions options_;
  std::array<Chain, 4 * size_t{Chain::kKinds}> running_;
  decltype(running_) chains_;  // each client's progress at the time of the backup
  size_t unique_values_ = 0;   // the expected size of the unique index, which stays constant
  bool has_faults_ = false;
};

}  // namespace

ClusterSimulation SimulateRestore(uint64_t seed, bool trace) {
  using Outages = World::Outages;
  RestoreSimulator simulator;
  {
    World source(2 * seed, World::Weather::kCalm, Outages::kNone, trace);
    ClusterSimulation backup = source.Run([&] { simulator.BackUp(source); });
    if (!backup.problem.empty()) return backup;
  }
  World target(2 * seed + 1, World::Weather::kFaults,
               seed % 4 == 3 ? Outages::kSyncEverySecond : Outages::kNone, trace);
  return target.Run([&] { simulator.Restore(target); });
}

}  // namespace cloakroom
