#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

/// Returns a random login command for the episode's user, and appends the ids that it may use to
/// `ids`. Returns an empty command if the anonymous session could not be created.
Words AnyLogin(Episode& episode, RespClient& client, Words& ids) {
  const std::string id = ids.emplace_back(episode.NewId());
  const uint64_t random = episode.world.random().Below(10);
  if (random >= 8) {
    const RespValue saved = episode.Send(client, {"SESSION.SAVE", episode.ns, id});
    if (!saved.ok() || saved.is_null()) return {};
    Words adoption = {"SESSION.SAVE", episode.ns, id, "IFHANDLE", saved.At(1).text};
    adoption.insert(adoption.end(), {"USER", episode.user, "ADOPT", "1"});
    return adoption;
  }
  if (random < 4 && !episode.Send(client, {"SESSION.PUT", episode.ns, id, ""}).ok()) return {};
  if (random < 2)
    return {"SESSION.ROTATE", id, "USER", episode.user, "TO", ids.emplace_back(episode.NewId())};
  if (random == 2) return {"SESSION.ROTATE", id, "USER", episode.user};
  if (random == 4) return {"SESSION.CREATE", episode.ns, episode.user};
  if (random == 5) return {"SESSION.SAVE", episode.ns, id, "USER", episode.user};
  return {"SESSION.PUT", episode.ns, id, episode.user};
}

/// Sends a random login command, and returns whether it succeeded.
bool TryLogin(Episode& episode, RespClient& client, Words& ids) {
  const Words login = AnyLogin(episode, client, ids);
  if (login.empty()) return false;
  const RespValue reply = episode.Send(client, login, episode.AnyForm());
  if (reply.Says("BLOCKED")) episode.world.Count("logins of blocked users");
  if (!reply["token"].text.empty()) ids.push_back(reply["token"].text);
  return reply.ok() && !reply.is_null();
}

/// Returns the audit log lines of all nodes that record `event` for the episode's user.
Words AuditedEvents(const Episode& episode, std::string_view event) {
  const std::string wanted =
      fmt::format(R"("event":"{}","namespace":"{}","user":"{}")", event, episode.ns, episode.user);
  Words found;
  for (const Host* const host : episode.world.Hosts([](Host&) { return true; }))
    for (const std::string& line : host->audit_log.lines)
      if (line.find(wanted) != std::string::npos) found.push_back(line);
  return found;
}

}  // namespace

void RaceBlock(Episode& episode) {
  World& world = episode.world;
  if (world.Chance(30)) episode.UseFreshNamespace();
  Words ids = {episode.NewId()};
  bool is_blocked = false;
  bool is_blocking = true;
  const auto block = [&](RespClient& client) {
    is_blocked = episode.Send(client, {"SESSION.BLOCK", episode.ns, episode.user}).ok();
    is_blocking = false;
  };
  const auto log_in = [&](RespClient& client) {
    for (int i = 0; i < 6 && (i == 0 || is_blocking); ++i) {
      const bool is_late = is_blocked;
      episode.Expect(!TryLogin(episode, client, ids) || !is_late, "a blocked user logs in");
    }
  };
  episode.Race({episode.user, episode.user, ids[0]}, {block, log_in, log_in, log_in});
  if (!is_blocked) return;
  episode.verify = [&episode, ids]() mutable {
    episode.Expect(!TryLogin(episode, episode.client, ids), "a block is forgotten");
    episode.Expect(episode.LiveHandles(ids).empty(), "a session outlives a block");
    episode.ExpectListed({});
    const Words blocked = {"SESSION.BLOCKED", episode.ns, "USER", episode.user};
    episode.Expect(!episode.client.Insist(blocked).is_null(), "BLOCKED misses a block");
    const size_t lines = AuditedEvents(episode, "block").size();
    episode.ExpectUnless(!episode.HasExactCounts(), lines == 1, "a block is audited {} times",
                         lines);
    for (const std::string& line : AuditedEvents(episode, "login"))
      episode.Expect(line.find(R"("account":"")") == std::string::npos, "no account in {}", line);
  };
}

void LiftBlock(Episode& episode) {
  if (!episode.Prepare({{"SESSION.BLOCK", episode.ns, episode.user},
                        {"SESSION.UNBLOCK", episode.ns, episode.user}}))
    return;
  episode.verify = [&episode] {
    const Words login = {"SESSION.PUT", episode.ns, episode.NewId(), episode.user};
    episode.Expect(!episode.Send(episode.client, login).Says("BLOCKED"), "a lifted block is back");
  };
}

void RevokeMatches(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  Words ids = {episode.NewId(), episode.NewId(episode.user)};
  const std::string other = episode.NewId();
  const auto put = [&](const std::string& id, const char* address) {
    return Words{"SESSION.PUT", episode.ns, id, episode.user, "META", "1", "ip", address};
  };
  if (!episode.Prepare({put(ids[0], "10.0.0.1"), put(ids[1], "10.0.0.2"), put(other, "10.0.1.1")}))
    return;
  std::string cursor = "0";
  bool is_complete = false;
  const auto revoke = [&](RespClient& client) {
    while (!is_complete) {
      const RespValue page = episode.Send(client, {"SESSION.REVOKEMATCH", episode.ns, "CURSOR",
                                                   cursor, "COUNT", "2", "IP", "10.0.0.0/24"});
      if (!page.ok()) return;
      is_complete = (cursor = page.At(0).text) == "0";
    }
  };
  const auto rotate = [&](RespClient& client) {
    for (std::string id = ids[0]; ids.size() < 6; id = ids.back(), world.SleepUpTo(10))
      if (!episode.Send(client, {"SESSION.ROTATE", id, "TO", ids.emplace_back(episode.NewId())})
               .ok())
        return;
  };
  episode.Race(ids, {revoke, rotate});
  if (!is_complete) return;
  episode.verify = [&episode, ids, other] {
    episode.Expect(episode.LiveHandles(ids).empty(), "REVOKEMATCH misses a session");
    episode.Expect(!episode.LiveHandles({other}).empty(), "REVOKEMATCH ends another session");
  };
}

}  // namespace cloakroom
