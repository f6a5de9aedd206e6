#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/linearizability.h"

namespace cloakroom {
namespace {

constexpr int kRestingDb = 1;
constexpr int kFlushedDb = 2;
constexpr size_t kResting = 24;  // keys and sessions: enough to be in each shard
constexpr int64_t kLifeMs = 3'600'000;

bool LosesNothing(const World& world) { return world.weather != World::Weather::kFaults; }

/// `command` with the resting keys, each followed by `value` if there is one.
Words WithResting(const std::string& command, const std::string& value = "") {
  Words words = {command};
  for (size_t i = 0; i < kResting; ++i) {
    words.push_back(fmt::format("rest:{}", i));
    if (!value.empty()) words.push_back(value);
  }
  return words;
}

/// Sends commands that can be repeated, until replicas have them all.
void WriteSafely(World& world, RespClient& client, const std::vector<Words>& commands) {
  while (world.good()) {
    static_cast<void>(client.Insist({"PING"}));
    const uint64_t connection = client.connections();
    const bool all = std::ranges::all_of(commands, [&](const Words& words) {
      return client.Ask(words).ok() && client.connections() == connection;
    });
    if (all && client.Ask({"WAIT", "1", "2000"}).number() > 0 && client.connections() == connection)
      return;
    world.Sleep(100);
    if (world.now_ms() > 120'000) world.Problem("{} is never confirmed", commands[0][0]);
  }
}

/// A key with rising numbers, of which one client is the only writer.
struct Register {
  std::string key;
  int64_t sent = 0;
  int64_t promised = 0;
  int64_t written_ms = 0;
};

void CheckRead(World& world, const Register& known, const RespValue& reply,
               const RespClient& client) {
  if (!reply.ok() || (reply.number() >= known.promised && reply.number() <= known.sent)) return;
  world.Problem("{} is {} at {}, but {} was promised and {} was sent last", known.key,
                reply.number(), client.node(), known.promised, known.sent);
}

class OwnKeys {
 public:
  OwnKeys(World& world, size_t number, bool is_aware)
      : world_(world), client_(world, is_aware), number_(number) {
    for (size_t i = 0; i < 4; ++i) in_use_.push_back(NewKey());
  }

  void Run() {
    while (world_.is_open()) {
      const uint64_t draw = world_.random().Below(10);
      if (draw < 4) Write(world_.Any(in_use_));
      if (draw >= 3 && draw < 6) Wait();
      if (draw < 6) continue;
      const Register& known = keys_[world_.Any(in_use_)];
      CheckRead(world_, known, client_.Use({"GET", known.key}), client_);
    }
    for (const Register& known : keys_) {
      const RespValue value = client_.Insist({"GET", known.key});
      CheckRead(world_, known, value, client_);
      if (value.is_null() || value.number() != known.sent) continue;
      const int64_t left_ms = client_.Insist({"PTTL", known.key}).number();
      const int64_t wanted_ms = kLifeMs - (world_.now_ms() - known.written_ms);
      if (std::abs(left_ms - wanted_ms) > 15'000)
        world_.Problem("{} ends in {} ms, not in {}", known.key, left_ms, wanted_ms);
    }
  }

 private:
  size_t NewKey() {
    keys_.push_back({fmt::format("key:{}:{}", number_, keys_.size())});
    return keys_.size() - 1;
  }

  void Write(size_t& key) {
    Register& known = keys_[key];
    known.written_ms = world_.now_ms();
    const std::string value = std::to_string(++known.sent);
    if (std::exchange(has_waited_, false)) unconfirmed_.clear();
    if (!client_.Use({"SET", known.key, value, "PX", std::to_string(kLifeMs)}).ok()) {
      key = NewKey();  // the write may still come, and must not overtake a later one
      return;
    }
    if (LosesNothing(world_)) known.promised = known.sent;
    if (std::exchange(connection_, client_.connections()) != connection_) unconfirmed_.clear();
    unconfirmed_.emplace_back(key, known.sent);
  }

  /// WAIT speaks of all writes of the connection since the WAIT before them.
  void Wait() {
    if (world_.Chance(15)) world_.SleepUpTo(1500);  // time for a failover
    RespValue copies = client_.Ask({"WAIT", "1", "300"});
    for (int again = 0; again < 3 && copies.ok() && copies.number() == 0; ++again)
      copies = client_.Ask({"WAIT", "1", "300"});
    has_waited_ = true;
    if (copies.number() == 0 || client_.connections() != connection_) return;
    world_.Count("WAIT confirms");
    for (const auto& [key, value] : unconfirmed_)
      keys_[key].promised = std::max(keys_[key].promised, value);
  }

  World& world_;
  RespClient client_;
  const size_t number_;
  std::vector<Register> keys_;
  std::vector<size_t> in_use_;
  std::vector<std::pair<size_t, int64_t>> unconfirmed_;  // keys and values, of connection_
  uint64_t connection_ = 0;
  bool has_waited_ = false;  // since the last write
};

struct SharedKeys {
  std::vector<std::vector<KeyOperation>> histories{3};
  uint64_t written = 0;
  size_t clients = 3;
};

void Share(World& world, SharedKeys& shared) {
  RespClient client(world, world.Chance(30));
  while (world.is_open()) {
    world.SleepUpTo(30);
    const size_t key = world.random().Below(shared.histories.size());
    const std::string name = fmt::format("shared:{}", key);
    KeyOperation operation{.invoked_ms = world.now_ms()};
    if (world.Chance(50)) operation.wrote = ++shared.written;
    const RespValue reply =
        client.Ask(operation.wrote ? Words{"SET", name, std::to_string(*operation.wrote), "GET"}
                                   : Words{"GET", name});
    if (reply.ok()) {
      operation.answered_ms = world.now_ms();
      operation.saw = reply.number();
    }
    if (reply.ok() || operation.wrote) shared.histories[key].push_back(operation);
  }
  if (--shared.clients > 0 || !world.good()) return;
  world.Count("histories");
  for (const std::vector<KeyOperation>& history : shared.histories)
    if (const std::string wrong = CheckLinearizable(history); !wrong.empty())
      world.Problem("a shared key is not linearizable: {}", wrong);
}

struct JobQueue {
  std::string key;
  bool is_sorted = false;
  std::set<int64_t> pushed{};  // with a reply, and not popped yet
  int64_t sent = 0;
  size_t uncertain_pops = 0;
  bool is_fed = true;
};

void Produce(World& world, JobQueue& queue) {
  RespClient client(world, world.Chance(30));
  while (world.is_open()) {
    const std::string job = std::to_string(++queue.sent);
    queue.pushed.insert(queue.sent);
    if (!client
             .Use(queue.is_sorted ? Words{"ZADD", queue.key, job, job}
                                  : Words{"RPUSH", queue.key, job})
             .ok())
      queue.pushed.erase(queue.sent);
  }
  queue.is_fed = false;
}

void Consume(World& world, JobQueue& queue) {
  RespClient client(world, world.Chance(30));
  client.pause_ms = 20;
  std::set<int64_t> popped;
  for (bool is_drained = false; !is_drained && world.good();) {
    const bool was_fed = queue.is_fed;
    const int64_t began_ms = world.now_ms();
    const RespValue reply = client.Use({queue.is_sorted ? "BZPOPMIN" : "BLPOP", queue.key, "1"});
    is_drained = !was_fed && (reply.is_null() || !LosesNothing(world));
    if (!reply.ok()) ++queue.uncertain_pops;
    // The clocks of hosts differ in speed.
    if (reply.is_null() && world.now_ms() - began_ms < 900) world.Problem("a wait ends early");
    if (reply.elements.empty()) continue;
    world.Count("blocking pops");
    const int64_t job = reply.elements[1].number();
    queue.pushed.erase(job);
    if (job < 1 || job > queue.sent || (!popped.insert(job).second && LosesNothing(world)))
      world.Problem("job {} of {} comes twice, or was never pushed", job, queue.sent);
  }
  if (LosesNothing(world) && queue.pushed.size() > queue.uncertain_pops)
    world.Problem("job {} is lost", *queue.pushed.begin());
}

/// Turns a list round and round that moves in parts.
void TurnLargeList(World& world) {
  constexpr size_t kElements = 150;
  const std::string key = fmt::format("ring:{}", world.random().Below(1000));
  Words fill = {"EVAL",
                "redis.call('del', KEYS[1]) return redis.call('rpush', KEYS[1], unpack(ARGV))", "1",
                key};
  for (size_t i = 0; i < kElements; ++i) fill.push_back(fmt::format("{:<500}", i));
  RespClient client(world);
  WriteSafely(world, client, {fill});
  while (world.is_open())
    static_cast<void>(
        client.Use({"LMOVE", key, key, world.Chance(70) ? "LEFT" : "RIGHT", "RIGHT"}));
  Words ring;
  for (const RespValue& each : client.Insist({"LRANGE", key, "0", "-1"}).elements)
    ring.push_back(each.text);
  std::rotate(ring.begin(), std::find(ring.begin(), ring.end(), fill[4]), ring.end());
  if (!std::ranges::equal(ring, std::span(fill).subspan(4)))
    world.Problem("the large list differs");
}

void Expect(World& world, const RespClient& client, std::string_view what, size_t found,
            size_t wanted) {
  if (found != wanted) world.Problem("{} at {} finds {} of {}", what, client.node(), found, wanted);
}

/// Returns whether the node has answered.
bool CheckResting(World& world, const RespClient& client, const Words& words,
                  const RespValue& reply) {
  if (!reply.ok()) return false;
  size_t found =
      static_cast<size_t>(std::ranges::count(reply.elements, false, &RespValue::is_null));
  if (words[0] == "DBSIZE") found = static_cast<size_t>(reply.number());
  if (words[0] == "SESSION.STATS") {
    found = static_cast<size_t>(reply.elements.at(1).number());
    const bool is_excused = world.has_dropped_sessions && found < kResting;
    if (world.Passes("resting sessions stay", found == kResting, is_excused)) return true;
  }
  Expect(world, client, words[0], found, kResting);
  return true;
}

std::vector<Words> QuestionsForAll() {
  return {{"DBSIZE"}, {"SESSION.STATS", "rest"}, {"KEYS", "*"}, WithResting("MGET")};
}

}  // namespace

void WriteFixtures(World& world, RespClient& client) {
  std::vector<Words> commands;
  const bool needs_sync = world.outages == World::Outages::kSyncEverySecond;
  for (const Words& policy :
       std::vector<Words>{{"default", "ack", needs_sync ? "disk" : "server"},
                          {"safe", "ack", "replicas 1"},
                          {"put", "ack", "replicas 1"},
                          {"cap", "max", "2"},
                          {"reuse", "on-reuse", "revoke"},
                          {"final", "on-reuse", "revoke", "ack", "server"},
                          {"phones", "on-reuse", "revoke", "repeat-rotation", "yes"},
                          {"evict", "max", "2"},
                          {"reject", "max", "2", "on-limit", "reject"}}) {
    Words& words =
        commands.emplace_back(Words{"SESSION.POLICY", policy[0], "SET", "tombstone", "3600",
                                    "history", "3600", "ack-timeout-ms", "1500"});
    words.insert(words.end(), policy.begin() + 1, policy.end());
  }
  for (const char* const ns : {"scattered", "devices"}) {
    if (world.shared_policy.empty()) break;
    Words& words = commands.emplace_back(Words{"SESSION.POLICY", ns, "SET"});
    words.insert(words.end(), world.shared_policy.begin(), world.shared_policy.end());
  }
  for (size_t i = 0; i < kResting; ++i)
    commands.push_back(
        {"SESSION.PUT", "rest", fmt::format("a-resting-session-{:08}", i), "", "IDLE", "86400"});
  commands.push_back({"SELECT", std::to_string(kRestingDb)});
  commands.push_back(WithResting("MSET", "rests"));
  commands.push_back({"SELECT", "0"});
  if (needs_sync) commands.push_back({"WAITAOF", "1", "0", "0"});
  WriteSafely(world, client, commands);
}

bool ServesAll(World& world, const Host& host) {
  RespClient client(world, false, kRestingDb);
  client.GoTo(host);
  const auto answers = [&](const Words& words) {
    return CheckResting(world, client, words, client.Ask(words));
  };
  return std::ranges::all_of(QuestionsForAll(), answers) &&
         client.Ask(WithResting("MSET", "rests")).ok() && client.node() == host.address;
}

void UseOwnKeys(World& world, size_t number, bool is_aware) {
  OwnKeys(world, number, is_aware).Run();
}

void UseSharedKeys(World& world) {
  const auto shared = std::make_shared<SharedKeys>();
  for (size_t i = 0; i < shared->clients; ++i)
    world.Spawn([&world, shared] { Share(world, *shared); });
}

void UseLargeValues(World& world) {
  constexpr size_t kElements = 80;
  const std::string name = fmt::format("large:{}", world.random().Below(1000));
  Words hash = {"HSET", name};
  Words set = {"SADD", name + ":set"};
  std::string text;
  for (size_t i = 0; i < kElements; ++i) {
    const std::string element = fmt::format("{:x>1000}", world.random().Next());
    hash.insert(hash.end(), {std::to_string(i), element});
    set.push_back(element);
    text += element;
  }
  RespClient client(world);
  WriteSafely(world, client, {hash, set, {"SET", name + ":text", text}});
  std::vector<Register> fields = {{"field:0"}};
  while (world.is_open()) {
    Register& field = fields.back();
    const bool is_written =
        client.Use({"HSET", name, field.key, std::to_string(++field.sent)}).ok();
    const uint64_t connection = client.connections();
    if (!is_written)
      fields.push_back({fmt::format("field:{}", fields.size())});
    else if (client.Ask({"WAIT", "1", "300"}).number() > 0 && client.connections() == connection)
      field.promised = field.sent;
  }
  for (const Register& field : fields)
    CheckRead(world, field, client.Insist({"HGET", name, field.key}), client);
  for (size_t i = 0; i < kElements; i += 7)
    if (client.Insist({"HGET", name, std::to_string(i)}).text != set[2 + i])
      world.Problem("the large hash has lost field {}", i);
  set[0] = "SMISMEMBER";
  const std::vector<RespValue> members = client.Insist(set).elements;
  Expect(world, client, "SMISMEMBER",
         static_cast<size_t>(std::ranges::count(members, 1, &RespValue::number)), kElements);
  if (client.Insist({"GET", name + ":text"}).text != text)
    world.Problem("the large string differs");
  world.Count("large values");
}

void UseQueues(World& world) {
  const auto queue = std::make_shared<JobQueue>();
  queue->key = fmt::format("jobs:{}", world.random().Below(1000));
  queue->is_sorted = world.Chance(40);
  world.Spawn([&world, queue] { Produce(world, *queue); });
  world.Spawn([&world, queue] { Consume(world, *queue); });
  if (world.Chance(40)) world.Spawn([&world] { TurnLargeList(world); });
}

void AskAllShards(World& world) {
  RespClient client(world, false, kRestingDb);
  RespClient flusher(world, false, kFlushedDb);
  client.pause_ms = 250;  // each of these goes through all slots
  const std::vector<Words> questions = QuestionsForAll();
  while (world.is_open()) {
    const Words& words = world.Any(questions);
    if (CheckResting(world, client, words, client.Use(words))) world.Count("replies of all shards");
    if (!LosesNothing(world) || !world.Chance(20)) continue;
    if (!flusher.Use(WithResting("MSET", "goes")).ok() || !flusher.Use({"FLUSHDB"}).ok()) continue;
    if (const RespValue left = flusher.Use({"DBSIZE"}); left.number() != 0)
      world.Problem("FLUSHDB has left {} keys", left.number());
  }
}

}  // namespace cloakroom
