#include <string>
#include <vector>

#include "store/operations/sessions/remembered.h"
#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

/// A command that ends the remembered session, or none.
Words AnyEnding(Episode& episode, const std::string& secret, const std::string& handle) {
  const std::vector<Words> endings = {
      {},
      {},
      {"SESSION.FORGET", episode.ns, secret},
      {"SESSION.REVOKE", episode.ns, episode.user, "ALL"},
      {"SESSION.REVOKE", episode.ns, episode.user, "HANDLE", "1", handle}};
  return episode.world.Any(endings);
}

struct RememberedDevice {
  std::string id;
  std::string secret;  // empty: the login has failed
};

/// Logs in with a remembered session in a random shard.
RememberedDevice LogInRemembered(Episode& episode, const std::string& idle_s) {
  const std::string id = episode.NewId();
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, id, episode.user, "IDLE", idle_s, "FIELDS", "1",
                         "cart", "3"}}))
    return {};
  return {id, episode.Send(episode.client, {"SESSION.REMEMBER", id, "86400"})["secret"].text};
}

}  // namespace

void ResumeInTabs(Episode& episode) {
  World& world = episode.world;
  const bool scatters = world.Chance(50);
  if (!scatters) episode.ns = "devices";
  const auto new_id = [&] { return episode.NewId(scatters ? "" : episode.user); };
  Words ids = {new_id(), new_id()};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], episode.user, "IDLE", "1"}})) return;
  const Words handles = episode.LiveHandles(ids);
  const RespValue remembered = episode.Send(episode.client, {"SESSION.REMEMBER", ids[0], "86400"});
  if (!remembered.ok() || handles.empty()) return;
  const std::string& secret = remembered["secret"].text;
  const std::string mark =
      episode.Send(episode.client, {"SESSION.GET", ids[0], "NOTOUCH", "MARK"})["mark"].text;
  if (world.Chance(30)) world.Sleep(1100);  // The token times out.

  const Words ending = AnyEnding(episode, secret, handles[0]);
  const bool has_tabs = world.Chance(70);
  const bool tabs_renew = world.Chance(40);
  bool has_ended = false;
  Words tokens;
  const auto resume = [&](RespClient& client) {
    if (!has_tabs) return;
    const RespValue reply = episode.Send(
        client, {"SESSION.RESUME", episode.ns, secret, "TO", new_id(), "IDLE", "86400"});
    episode.Expect(!reply.is_null() || !ending.empty(), "RESUME misses its session");
    episode.Expect(!reply.Says("EXISTS"), "RESUME finds a fresh id in use");
    const std::string& token = reply["token"].text;
    if (token.empty()) return;
    tokens.push_back(token);
    if (tabs_renew) episode.Send(client, {"SESSION.ROTATE", token, "NOREUSE"});
  };
  const auto renew = [&](RespClient& client) {
    episode.Send(client, {"SESSION.ROTATE", ids[0], "TO", ids[1], "NOREUSE"});
  };
  const auto end = [&](RespClient& client) {
    has_ended = !ending.empty() && episode.Send(client, ending).ok();
  };
  const int64_t began_ms = world.now_ms();
  episode.Race({episode.user, ids[0]}, {resume, resume, renew, end});
  if (tokens.size() == 2 && !tabs_renew && world.now_ms() - began_ms < kDuplicateMs / 2) {
    episode.Expect(tokens[0] == tokens[1], "two tabs get different tokens");
    world.Count("twins of a resumed session");
  }
  // Sockets close when the mark changes.
  if (!tokens.empty() && !mark.empty()) {
    const RespValue resumed =
        episode.Send(episode.client, {"SESSION.GET", tokens[0], "NOTOUCH", "NOREUSE", "MARK"});
    episode.Expect(resumed["mark"].text != mark, "RESUME keeps the session's mark");
  }
  if (!ending.empty() && !has_ended) return;
  episode.verify = [&episode, secret, handles, ids, tokens, has_ended] {
    const RespValue found = episode.client.Insist({"SESSION.RESUME", episode.ns, secret, "PEEK"});
    episode.Expect(found["handle"].text == (has_ended ? "" : handles[0]), "PEEK gets {}",
                   found.Shown());
    episode.ExpectListed(has_ended ? Words() : handles);
    episode.Expect(!has_ended || episode.LiveHandles(tokens).empty(), "a resumed token lives on");
    episode.Expect(tokens.empty() || episode.LiveHandles(ids).empty(), "an earlier id lives on");
  };
}

void LogInBesideTimedOut(Episode& episode) {
  World& world = episode.world;
  episode.ns = "reject";  // It allows two sessions.
  const RememberedDevice running = LogInRemembered(episode, "86400");
  const RememberedDevice timed_out = LogInRemembered(episode, "1");
  if (running.secret.empty() || timed_out.secret.empty()) return;
  world.Sleep(1100);
  if (!episode.client.Insist({"SESSION.GET", timed_out.id, "NOTOUCH"}).is_null()) return;

  const bool resumes = world.Chance(30);
  size_t logins = 0;
  size_t refusals = 0;
  bool has_forgotten = false;
  const auto log_in = [&](RespClient& client) {
    Words login = {"SESSION.PUT", episode.ns, episode.NewId(), episode.user};
    if (world.Chance(50)) {
      if (!episode.Send(client, {"SESSION.PUT", episode.ns, login[2], ""}).ok()) return;
      login = {"SESSION.ROTATE", login[2], "USER", episode.user, "TO", episode.NewId()};
    }
    const RespValue reply = episode.Send(client, login);
    if (reply.ok()) ++logins;
    if (reply.Says("SESSLIMIT")) ++refusals;
  };
  const auto resume = [&](RespClient& client) {
    if (resumes) episode.Send(client, {"SESSION.RESUME", episode.ns, timed_out.secret});
  };
  const auto forget = [&](RespClient& client) {
    has_forgotten =
        episode.Send(client, {"SESSION.FORGET", episode.ns, running.secret, "KEEP"}).ok();
  };
  episode.Race({episode.user, timed_out.id}, {log_in, log_in, resume, forget});
  if (episode.HasExactCounts() && episode.failovers() == 0) {
    episode.Expect(resumes || refusals < 2, "a timed-out device keeps its user out");
    episode.Expect(logins < 2, "two logins have taken the place of one timed-out device");
  }
  episode.verify = [&episode, running, has_forgotten, failovers = episode.failovers()] {
    episode.Expect(episode.LiveHandles({running.id}).size() == 1, "a running session has ended");
    const RespValue found =
        episode.client.Insist({"SESSION.RESUME", episode.ns, running.secret, "PEEK"});
    episode.Expect(!has_forgotten || found.is_null(), "FORGET ... KEEP leaves the secret");
    if (episode.is_in_doubt || failovers > 0) return;
    const RespValue list = episode.client.Insist({"SESSION.LIST", episode.ns, episode.user});
    const size_t listed = HandlesOf(list.At(1)).size();
    episode.Expect(listed == 2, "{} devices are left under a limit of 2", listed);
  };
}

}  // namespace cloakroom
