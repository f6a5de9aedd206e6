#include <set>
#include <string>
#include <vector>

#include "store/base/hash.h"
#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

/// Logs a phone in, and renews its token `first`. Returns the successor, or "" after a fault.
std::string LogInAndRenew(Episode& episode, const std::string& first) {
  episode.ns = "phones";
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, first, episode.user}})) return "";
  return episode.Send(episode.client, {"SESSION.ROTATE", first})["token"].text;
}

/// Repeats a command until the server has executed it, even if the reply is NOSESSION.
RespValue AskUntilExecuted(Episode& episode, const Words& words) {
  RespValue reply;
  const bool has_verdict = episode.world.Await(20'000, [&] {
    reply = episode.client.Ask(words);
    return reply.ok() || reply.Says("NOSESSION");
  });
  episode.Expect(has_verdict, "{} does not succeed: {}", words[0], reply.Shown());
  return reply;
}

/// Presents `token` at any node of its shard. Returns whether the reply shows a live session.
bool Present(Episode& episode, RespClient& client, const std::string& token) {
  World& world = episode.world;
  const TopologyShard* const shard = world.topology().OwnerOf(SlotOf(token));
  const std::vector<Host*> nodes = world.Hosts([&](const Host& host) {
    return host.is_member() && world.topology().ShardWith(host.id) == shard;
  });
  if (!nodes.empty() && world.Chance(70)) client.GoTo(*world.Any(nodes));
  const std::vector<Words> uses = {{"SESSION.GET", token},
                                   {"SESSION.GET", token, "NOGRACE", "NOTOUCH"},
                                   {"SESSION.LOAD", episode.ns, token},
                                   {"SESSION.INCR", token, "n", "1"}};
  const RespValue reply = episode.Send(client, world.Any(uses));
  return reply.ok() && !reply.is_null();
}

}  // namespace

void LoseRefreshReplies(Episode& episode) {
  World& world = episode.world;
  const std::string first = episode.NewId(world.Chance(50) ? episode.user : "");
  std::set<std::string> issued = {LogInAndRenew(episode, first)};
  if (issued.contains("")) return;
  for (uint64_t left = world.Chance(10) ? 10 : world.random().Below(3); left > 0; --left) {
    const RespValue reply =
        episode.Send(episode.client, {"SESSION.ROTATE", first}, episode.AnyForm());
    episode.Expect(!reply.Says("NOSESSION"), "a repeat is refused");
    episode.Expect(!reply.ok() || issued.insert(reply["token"].text).second,
                   "a repeat without a grace period returns an earlier token");
  }
  Words twins;
  const auto repeat = [&](RespClient& client) {
    const RespValue reply = episode.Send(client, {"SESSION.ROTATE", first, "GRACE", "600000"});
    episode.Expect(!reply.Says("NOSESSION"), "a parallel repeat is refused");
    if (reply.ok()) twins.push_back(reply["token"].text);
  };
  const auto read = [&](RespClient& client) {
    episode.Expect(!Present(episode, client, first), "the previous token gives access");
  };
  episode.Race({first}, {repeat, repeat, read});
  episode.ExpectUnless(episode.is_in_doubt, twins.size() < 2 || twins[0] == twins[1],
                       "parallel repeats get different tokens");

  episode.is_in_doubt = true;  // The check ends the session, so it runs only once.
  episode.verify = [&episode, first] {
    const RespValue retired = AskUntilExecuted(episode, {"SESSION.ROTATE", first});
    const RespValue newest = AskUntilExecuted(episode, {"SESSION.ROTATE", first});
    episode.Expect(retired.ok() && newest.ok(), "a phone that has lost replies is logged out");
    episode.Expect(!AskUntilExecuted(episode, {"SESSION.TOUCH", retired["token"].text}).ok() &&
                       episode.LiveHandles({newest["token"].text}).empty(),
                   "a retired token is not reuse");
  };
}

void RaceFirstUse(Episode& episode) {
  World& world = episode.world;
  const std::string first = episode.NewId(episode.user);
  const std::string second = LogInAndRenew(episode, first);
  if (second.empty()) return;
  world.SleepUpTo(300);
  bool is_used = false;
  bool is_repeated = false;
  const auto use = [&](RespClient& client) {
    if (Present(episode, client, second)) is_used = true;
  };
  const auto repeat = [&](RespClient& client) {
    is_repeated = world.Chance(25) && episode.Send(client, {"SESSION.ROTATE", first}).ok();
  };
  episode.Race({first}, {use, use, repeat});
  if (!is_used) return;
  world.Count("first uses");
  episode.Expect(!is_repeated, "a token is both used and retired");

  episode.is_in_doubt = true;  // The check ends the session, so it runs only once.
  episode.verify = [&episode, first, second] {
    episode.Expect(!AskUntilExecuted(episode, {"SESSION.ROTATE", first}).ok(),
                   "a first use is forgotten");
    episode.Expect(episode.LiveHandles({second}).empty(), "the previous token is not reuse");
  };
}

}  // namespace cloakroom
