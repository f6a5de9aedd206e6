#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

/// Whether every command of the episode is known to have been applied exactly once and not lost.
bool IsExact(const Episode& episode) {
  return !episode.is_in_doubt && !episode.MayHaveLostWrites();
}

size_t Occurrences(const std::string& text, const std::string& part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

}  // namespace

void RaceWithWatch(Episode& episode) {
  const std::string& key = episode.user;
  int64_t increments = 0;
  const auto increment = [&](RespClient& client) {
    const std::vector<RespValue> read = episode.SendAll(
        client, {{"UNWATCH"}, {"GET", episode.NewId()}, {"WATCH", key}, {"GET", key}},
        Form::kPlain);
    const uint64_t connection = client.connections();
    episode.world.SleepUpTo(30);
    const RespValue set =
        episode.Send(client, {"SET", key, std::to_string(read[3].number() + 1)}, Form::kMulti);
    if (client.connections() != connection) episode.is_in_doubt = true;
    if (set.text == "OK") ++increments;
    if (set.is_null()) episode.world.Count("WATCH conflicts");
  };
  episode.Race({key}, {increment, increment, increment});
  const int64_t value = episode.client.Insist({"GET", key}).number();
  episode.Expect(value == increments || !IsExact(episode), "{} increments under WATCH give {}",
                 increments, value);
}

void SendDeepPipeline(Episode& episode) {
  World& world = episode.world;
  std::vector<Words> commands;
  Words wanted;
  const auto add = [&](Words args, std::string reply) {
    commands.push_back(std::move(args));
    wanted.push_back(std::move(reply));
  };
  std::array<int, 4> counters{};
  for (size_t left = world.Chance(15) ? 1500 : 60; left > 0; --left) {
    const size_t key = world.random().Below(counters.size());
    add({"INCR", fmt::format("{}:{}", key, episode.user)}, std::to_string(++counters[key]));
    if (left > 60 || !world.Chance(5)) continue;
    add({"CLIENT", "SETNAME", std::to_string(left)}, "OK");
    add({"CLIENT", left % 2 == 0 ? "NO-TOUCH" : "NO-EVICT", "ON"}, "OK");
    add({"SELECT", "1"}, "OK");
    add({"MGET", "rest:0", "rest:1"}, "[rests rests]");
    add({"SELECT", "0"}, "OK");
  }
  RespClient client(world);
  const std::vector<RespValue> replies = episode.SendAll(client, commands, Form::kPlain);
  if (!IsExact(episode)) return;
  world.Count("deep pipelines");
  for (size_t i = 0; i < replies.size(); ++i)
    episode.Expect(replies[i].Shown() == wanted[i], "reply {} of a pipeline is {}, not {}", i,
                   replies[i].Shown(), wanted[i]);
}

void Subscribe(Episode& episode) {
  World& world = episode.world;
  const std::string& name = episode.user;
  if (!episode.client.Ask({"CONFIG", "SET", "notify-keyspace-events", "Ks"}).ok()) return;
  std::optional<std::string> received;
  const auto listen = [&](RespClient& client) {
    received = client.Listen({"SUBSCRIBE", name, "__keyspace@0__:" + name}, 700);
  };
  bool is_in_time = false;
  const auto send = [&, until_ms = world.now_ms() + 600](RespClient& client) {
    world.Sleep(400);
    const Form form = episode.AnyForm();
    const auto replies =
        episode.SendAll(client, {{"SADD", name, "x"}, {"PUBLISH", name, "hello"}}, form);
    is_in_time = replies[0].ok() && replies[1].ok() && world.now_ms() < until_ms;
  };
  const bool was_whole = world.IsWhole();
  episode.Race({}, {listen, send});
  if (!received) return;
  const bool must_arrive = is_in_time && was_whole && world.IsWhole() && episode.failovers() == 0 &&
                           world.weather == World::Weather::kCalm;
  for (const char* const text : {"sadd", "hello"}) {
    const size_t count = Occurrences(*received, text);
    if (count == 1) world.Count("messages heard");
    // Under faults, a message arrives at most once.
    episode.ExpectUnless(episode.MayHaveLostWrites(), count == 1 || (count == 0 && !must_arrive),
                         "a subscriber hears '{}' {} times", text, count);
  }
}

void HearLogins(Episode& episode) {
  World& world = episode.world;
  const std::string& user = episode.user;
  const Words ids = {episode.NewId(), episode.NewId(user), episode.NewId(), episode.NewId()};
  std::optional<std::string> received;
  const auto listen = [&](RespClient& client) {
    received = client.Listen({"SUBSCRIBE", "__sessions__:" + episode.ns}, 1500);
  };
  bool is_in_time = false;
  const auto send = [&, until_ms = world.now_ms() + 1400](RespClient& client) {
    world.Sleep(400);
    if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], ""},
                          {"SESSION.ROTATE", ids[0], "TO", ids[1], "USER", user},
                          {"SESSION.ROTATE", ids[1], "TO", ids[2], "REAUTH"},
                          {"SESSION.ROTATE", ids[2], "TO", ids[3]}}))
      return;
    world.Await(400, [&] { return world.IsMoving(ids[3]); });
    world.SleepUpTo(100);
    is_in_time = episode.Send(client, {"SESSION.REVOKE", episode.ns, user, "ALL"}).ok() &&
                 world.now_ms() < until_ms;
  };
  const bool was_whole = world.IsWhole();
  episode.Race({}, {send, listen});
  if (!received || episode.MayHaveLostWrites()) return;
  const bool must_arrive = is_in_time && was_whole && world.IsWhole() && episode.failovers() == 0 &&
                           world.weather == World::Weather::kCalm;
  for (const char* const event : {"login", "reauth", "end"}) {
    const size_t count = Occurrences(*received, fmt::format(R"("{}","user":"{}")", event, user));
    episode.Expect(count == 1 || (count == 0 && !must_arrive), "'{}' is reported {} times", event,
                   count);
  }
}

void UseAccount(Episode& episode) {
  const std::string& user = episode.user;
  const std::string secret = "secret:" + user;
  if (!episode.client.Ask({"ACL", "SETUSER", user, "on", ">password", "~" + user + "*", "+@all"})
           .ok())
    return;
  episode.world.SleepUpTo(100);
  RespClient client(episode.world);
  const std::vector<RespValue> replies =
      client.AskAll({{"GET", user},
                     {"AUTH", user, "password"},
                     {"SET", user, "1"},
                     {"SET", secret, "1"},
                     {"MSET", user, "1", secret, "1"},
                     {"EVAL", "return redis.call('SET', ARGV[1], 1)", "0", secret}});
  if (!replies[1].ok()) return;  // the new account has not reached the node yet
  if (replies[2].ok()) episode.world.Count("writes of accounts");
  episode.verify = [&episode, secret] {
    episode.Expect(episode.client.Insist({"GET", secret}).is_null(),
                   "an account writes a key without the right to");
  };
}

void SendMixedTransaction(Episode& episode) {
  const std::string& key = episode.user;
  const std::vector<Words> others = {{"CLIENT", "SETNAME", key}, {"DBSIZE"},
                                     {"GET", "another"},         {"SELECT", "0"},
                                     {"MGET", key, "another"},   {"NO-SUCH-COMMAND"}};
  RespClient client(episode.world, episode.world.Chance(30));
  const RespValue reply =
      episode.SendAll(client, {{"INCR", key}, episode.world.Any(others)}, Form::kMulti).front();
  const int64_t value = episode.client.Insist({"GET", key}).number();
  episode.Expect(value == reply.number() || !IsExact(episode),
                 "EXEC answers {}, and its counter is {}", reply.Shown(), value);
}

void AbandonBlockingPop(Episode& episode) {
  const std::string& key = episode.user;
  static_cast<void>(episode.client.Listen({"BLPOP", key, "0"}, 50));
  episode.world.Sleep(200);
  if (!episode.Prepare({{"RPUSH", key, "job"}}) || episode.world.weather != World::Weather::kCalm)
    return;
  episode.verify = [&episode, &key] {
    episode.Expect(episode.client.Insist({"LLEN", key}).number() == 1,
                   "a client that has left pops a job");
  };
}

}  // namespace cloakroom
