#include "tests/sim/cluster/episode.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

/// Whether the error is a normal outcome of a session command rather than a failure.
bool IsVerdict(const RespValue& reply) {
  return reply.SaysAny(
      {"NOSESSION", "REVOKED", "SESSLIMIT", "VERCONFLICT", "EXISTS", "BLOCKED", "REPLACED"});
}

void Play(World& world, const std::vector<Story>& stories, size_t player) {
  Episode::Clients clients = {RespClient(world), RespClient(world), RespClient(world),
                              RespClient(world)};
  std::deque<Episode> episodes;
  for (; world.storms(); world.SleepUpTo(150)) {
    const std::vector<Host*> members = world.Members();
    world.Any(clients).GoTo(*world.Any(members));
    Episode& episode =
        episodes.emplace_back(world, clients, fmt::format("p{}e{:03}", player, episodes.size()));
    world.Any(stories)(episode);
    if (!episode.is_in_doubt) episode.verify();
  }
  while (world.is_open()) world.Sleep(100);
  for (const Episode& episode : episodes) episode.verify();
}

}  // namespace

Episode::Episode(World& its_world, Clients& clients, std::string name)
    : world(its_world),
      client(clients[0]),
      user(std::move(name)),
      clients_(clients),
      primary_changes_(world.primary_changes()) {}

std::string Episode::NewId(const std::string& neighbour) {
  std::string tag = neighbour.empty() ? std::to_string(world.random().Below(100'000)) : neighbour;
  if (tag.starts_with('{')) tag = tag.substr(1, tag.find('}') - 1);
  return fmt::format("{{{}}}{}-session-id-{}", tag, user, ++ids_);
}

Form Episode::AnyForm() {
  if (world.Chance(75)) return Form::kPlain;
  if (world.has_slow_scripts && world.Chance(50)) return Form::kSlowScript;
  return world.Chance(50) ? Form::kMulti : Form::kScript;
}

std::vector<RespValue> Episode::SendAll(RespClient& via, const std::vector<Words>& commands,
                                        Form form) {
  std::vector<RespValue> replies = via.AskAll(commands, form);
  for (size_t i = 0; i < replies.size(); ++i) {
    const RespValue& reply = replies[i];
    if (reply.ok() || IsVerdict(reply) || IsRefusal(reply, form)) continue;
    // A shard that discards its part of a transaction does so for all of its commands.
    const bool is_shared = commands.size() > 1 && reply.text.contains("EXECABORT");
    // CROSSSLOT is expected if a namespace's sessions spread over several shards after a
    // transaction was split by shard.
    if (form != Form::kMulti || !reply.IsPartialFor("CROSSSLOT session."))
      via.CheckError(is_shared ? Words{"EXEC"} : commands[i], reply);
    if (commands[i][0] != "SESSION.GET") is_in_doubt = true;
  }
  return replies;
}

bool Episode::Prepare(const std::vector<Words>& commands) {
  if (!client.Ask({"PING"}).ok()) return false;
  const uint64_t connection = client.connections();
  if (!std::ranges::all_of(commands, [&](const Words& args) { return Send(client, args).ok(); }))
    return false;
  return world.weather != World::Weather::kFaults ||
         (client.Ask({"WAIT", "1", "300"}).number() > 0 && client.connections() == connection);
}

void Episode::Hinder(const std::string& name, uint64_t span_ms) {
  Host* const primary = world.PrimaryOf(name);
  if (primary == nullptr || !world.storms()) return;
  const bool pauses = world.weather == World::Weather::kFaults && world.Chance(60);
  world.Spawn([&all = world, primary, pauses, span_ms] {
    if (all.Chance(50)) all.SleepUpTo(span_ms);
    (pauses ? PauseClients : SlowLinks)(all, *primary, static_cast<int64_t>(span_ms));
  });
  if (span_ms < 100 || !world.Chance(50)) return;
  world.Spawn([&all = world, primary, span_ms] {
    all.SleepUpTo(span_ms / 2);
    MoveSlotsAway(all, *primary);
  });
}

void Episode::Race(const Words& names, const std::vector<Lane>& lanes) {
  constexpr std::array<uint64_t, 4> kSpansMs = {4, 15, 50, 250};
  const uint64_t span_ms = world.Any(kSpansMs);
  for (const std::string& name : names)
    if (world.Chance(50)) Hinder(name, span_ms);
  size_t running = lanes.size();
  for (size_t i = 0; i < lanes.size(); ++i) {
    world.Spawn([&, i] {
      world.SleepUpTo(world.Chance(50) ? span_ms : 8);
      lanes[i](clients_.at(i));
      --running;
    });
  }
  while (running > 0) world.Yield();
}

Words Episode::LiveHandles(const Words& ids) {
  Words handles;
  for (const std::string& id : ids) {
    const RespValue session = client.Insist({"SESSION.GET", id, "NOTOUCH"});
    if (!session["user"].text.empty()) handles.push_back(session["handle"].text);
  }
  std::ranges::sort(handles);
  return handles;
}

void Episode::ExpectListed(const Words& handles) {
  const Words listed = HandlesOf(client.Insist({"SESSION.LIST", ns, user}).At(1));
  Expect(listed == handles, "LIST shows {}, but GET finds {}", listed, handles);
}

Words HandlesOf(const RespValue& sessions) {
  Words handles;
  for (const RespValue& session : sessions.elements) handles.push_back(session["handle"].text);
  std::ranges::sort(handles);
  return handles;
}

void PlayEpisodes(World& world, size_t players, const std::vector<Story>& stories) {
  for (size_t i = 0; i < players; ++i)
    world.Spawn([&world, stories, i] { Play(world, stories, i); });
}

}  // namespace cloakroom
