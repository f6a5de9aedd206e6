#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/nemesis.h"

namespace cloakroom {
namespace {

// The time limits that docs/guarantees.md and docs/cluster.md state.
constexpr int64_t kLeaseMs = 330;
constexpr int64_t kFailoverMs = 1000;
constexpr int64_t kSynchronousPauseMs = 1200;
constexpr int64_t kReadLeasePauseMs = 200;
constexpr int64_t kClusterDownMs = 2300 + 5000;  // to notice the silent link, and to wait
constexpr int64_t kStaleMs = 3000;

/// A limit that a node measures, in true time. Its clock may be 8 % slow, and messages take time.
constexpr int64_t WithMargin(int64_t limit_ms) { return limit_ms * 109 / 100 + 20; }

/// A key to which one client appends. Its final value shows which writes no failover has lost.
struct Journal {
  struct Event {
    int64_t at_ms;  // when a write was acknowledged, or when a read was sent
    std::string text;
    std::string node{};
  };
  std::string key;
  std::vector<Event> writes{};
  std::vector<Event> reads{};
};
using Journals = std::vector<Journal>;

void CheckStaleness(World& world, const Journal& journal, const std::string& last) {
  for (const Journal::Event& write : journal.writes) {
    if (last.find(write.text) == std::string::npos) continue;
    for (const Journal::Event& read : journal.reads)
      if (read.at_ms > write.at_ms + WithMargin(kStaleMs) &&
          read.text.find(write.text) == std::string::npos)
        return world.Problem("{} at {} lacks {} at {} ms, {} ms after it was written", journal.key,
                             read.node, write.text, read.at_ms, read.at_ms - write.at_ms);
  }
}

void Append(World& world, Journals& journals) {
  RespClient client(world);
  client.patience_ms = world.weather == World::Weather::kFaults ? 300 : client.patience_ms;
  for (size_t number = 0; world.is_open(); world.SleepUpTo(150)) {
    Journal& journal = world.Any(journals);
    const std::string text = fmt::format("<{}>", ++number);
    if (client.Ask({"APPEND", journal.key, text}).ok())
      journal.writes.push_back({world.now_ms(), text});
  }
  client.patience_ms = 7000;
  // A script that may write runs at the primary, whatever replica-reads says.
  for (const Journal& journal : journals)
    CheckStaleness(
        world, journal,
        client.Insist({"EVAL", "return redis.call('GET', KEYS[1])", "1", journal.key}).text);
}

void ReadAt(World& world, const Host& host, Journals& journals) {
  RespClient client(world);
  client.patience_ms = world.weather == World::Weather::kFaults ? 100 : client.patience_ms;
  for (bool is_connected = false; world.is_open() && host.is_member(); world.SleepUpTo(400)) {
    Journal& journal = world.Any(journals);
    if (!is_connected) client.GoTo(host);
    const int64_t sent_ms = world.now_ms();
    const RespValue value = client.AskAll({{"READONLY"}, {"GET", journal.key}}).back();
    is_connected = value.ok();
    if (!value.ok()) continue;
    world.Count("reads that may be stale");
    journal.reads.push_back({sent_ms, value.text, client.node()});
  }
}

/// Sends a command, and checks how long its reply takes.
RespValue AskWithin(World& world, RespClient& client, const Words& words, int64_t since_ms,
                    int64_t limit_ms) {
  RespValue reply = client.Ask(words);
  if (world.now_ms() - since_ms > WithMargin(limit_ms))
    world.Problem("{} at {} takes {} ms, not {}: {}", words[0], client.node(),
                  world.now_ms() - since_ms, limit_ms, reply.Shown());
  return reply;
}

/// The primary of `id` has just been cut off, and runs a logout whose script pauses.
void LogOutSlowly(World& world, Host& primary, const std::string& id) {
  RespClient client(world);
  client.GoTo(primary);
  client.patience_ms = 10'000;
  const int64_t sent_ms = world.now_ms();
  const RespValue reply = client.AskAll({{"SESSION.DESTROY", id}}, Form::kSlowScript).front();
  if (world.now_ms() - sent_ms >= client.patience_ms)
    return world.Problem("a script at a replaced primary gets no reply, and stays connected");
  world.Count("slow logouts at a lost primary");
  while (world.is_open()) world.Sleep(100);
  if (reply.ok() && !client.Insist({"SESSION.GET", id}).is_null())
    world.Problem("a script has confirmed a logout that a failover has lost");
}

void LosePrimary(World& world, Host& primary, RespClient& elsewhere, const std::string& id) {
  const int64_t cut_ms = world.now_ms();
  if (world.has_slow_scripts)
    world.Spawn([&world, &primary, id] { LogOutSlowly(world, primary, id); });
  world.Sleep(WithMargin(kLeaseMs));
  if (primary.serves()) world.Problem("a primary serves {} ms after it was cut off", kLeaseMs);
  if (!AskWithin(world, elsewhere, {"SESSION.GET", id}, cut_ms, kFailoverMs).ok())
    world.Problem("no replica has taken over");
}

void LoseReplica(World& world, RespClient& elsewhere, const std::string& id) {
  const int64_t cut_ms = world.now_ms();
  AskWithin(world, elsewhere, {"SESSION.SET", id, "FIELDS", "1", "cart", "1"}, cut_ms,
            world.has_replica_reads ? kReadLeasePauseMs : 50);
  if (!AskWithin(world, elsewhere, {"SESSION.DESTROY", id}, cut_ms, kSynchronousPauseMs).ok())
    world.Problem("a logout fails without a replica");
}

}  // namespace

void ReadStaleKeys(World& world) {
  const auto journals = std::make_shared<Journals>();
  for (int i = 0; i < 3; ++i)
    journals->push_back({fmt::format("journal:{}", world.random().Next())});
  world.Spawn([&world, journals] { Append(world, *journals); });
  for (const Host* const host : world.Members())
    world.Spawn([&world, host, journals] { ReadAt(world, *host, *journals); });
}

void CheckTimeLimits(World& world) {
  const auto is_settled = [&world] {
    return world.IsWhole() &&
           world.Members().front()->server().control().cluster->moves().slots == 0;
  };
  world.Sleep(1000);  // Shards are still being added.
  if (!world.Await(1000, is_settled)) return;
  const std::string id =
      fmt::format("a-session-whose-shard-loses-a-node-{}", world.random().Next());
  Host& primary = *world.PrimaryOf(id);
  Host& lost = *world.HostOf(world.Any(world.topology().ShardWith(primary.id)->replicas).node);
  const std::vector<Host*> others =
      world.Hosts([&lost](Host& host) { return host.is_member() && &host != &lost; });
  RespClient elsewhere(world);
  elsewhere.GoTo(*world.Any(others));
  elsewhere.Insist({"SESSION.PUT", "web", id, "ana"});
  world.Sleep(300);

  const bool is_frozen = Exile(world, lost);
  world.Count("time limits");
  if (!is_frozen)
    world.Spawn([&world, &lost] {
      RespClient client(world);
      client.GoTo(lost);
      client.patience_ms = 2 * kClusterDownMs;
      world.Sleep(WithMargin(kLeaseMs) + 150);
      // A PING waits for the replies before it, and so separates the requests.
      const int64_t sent_ms = world.now_ms();
      const std::vector<RespValue> replies = client.AskAll({{"SET", "a", "1"},
                                                            {"PING"},
                                                            {"DBSIZE"},
                                                            {"PING"},
                                                            {"DBSIZE"},
                                                            {"PING"},
                                                            {"SET", "c", "1"}});
      if (world.now_ms() - sent_ms > WithMargin(kClusterDownMs))
        world.Problem("a pipeline at a node that is cut off takes {} ms", world.now_ms() - sent_ms);
      if (replies.front().ok() || replies.back().ok())
        world.Problem("a node that is cut off accepts a write");
    });
  if (&lost != &primary)
    LoseReplica(world, elsewhere, id);
  else if (!is_frozen)
    LosePrimary(world, primary, elsewhere, id);
}

}  // namespace cloakroom
