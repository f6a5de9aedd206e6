#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include "store/operations/sessions/user_update.h"
#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

/// Rotates the last of `ids` a few times into random shards, and appends the new ids to `ids`.
void RenewAcrossShards(Episode& episode, RespClient& client, Words& ids,
                       const Words& options = {}) {
  for (int left = 4; left > 0; --left, episode.world.SleepUpTo(10)) {
    Words command = {"SESSION.ROTATE", ids.back(), "TO", episode.NewId()};
    ids.push_back(command.back());
    command.insert(command.end(), options.begin(), options.end());
    if (!episode.Send(client, command).ok()) return;
  }
}

/// Returns the newest version that a request sees while it writes for a while.
int64_t WriteAndSeeVersion(Episode& episode, const std::string& id) {
  int64_t seen = 1;
  for (auto left = episode.world.random().Below(20); left > 0; --left) {
    const RespValue version = episode.Send(
        episode.client, {"SESSION.SET", id, "FIELDS", "1", "cart", std::to_string(left)});
    seen = std::max(seen, version.number());
    if (!version.ok() || episode.failovers() > 0) break;
    episode.world.SleepUpTo(80);
  }
  return seen;
}

void ExpectRole(Episode& episode, const Words& ids, const std::string& role) {
  for (const std::string& id : ids) {
    const RespValue session =
        episode.client.Insist({"SESSION.GET", id, "NOTOUCH", "FIELDS", "1", "role"});
    episode.Expect(session.is_null() || session["fields"]["role"].text == role,
                   "an UPDATE is missing in {}", session.Shown());
  }
}

}  // namespace

void UpdateAllSessions(Episode& episode) {
  World& world = episode.world;
  if (world.Chance(50)) episode.UseFreshNamespace();
  Words ids = {episode.NewId(episode.user), episode.NewId(episode.user),
               episode.NewId(world.Chance(50) ? episode.user : "")};
  std::vector<Words> logins;
  logins.reserve(ids.size());
  for (const std::string& id : ids)
    logins.push_back({"SESSION.PUT", episode.ns, id, episode.user, "FIELDS", "1", "role", "admin"});
  if (!episode.Prepare(logins)) return;
  // Sometimes give the sessions time to reach the disk.
  if (world.Chance(30)) world.SleepUpTo(1500);
  Words command = {"SESSION.UPDATE", episode.ns, episode.user, "ALL",
                   "FIELDS",         "1",        "role",       "guest"};
  const bool takes_slices = world.Chance(10);
  if (takes_slices)
    command.insert(command.end(), {"DEL", "1", std::string(SessionSlice::kBytesMax / 2, 'x')});
  RespValue reply;
  const auto update = [&](RespClient& client) {
    reply = episode.Send(client, command, takes_slices ? Form::kPlain : episode.AnyForm());
  };
  const auto renew = [&](RespClient& client) {
    RenewAcrossShards(episode, client, ids, {"SEEN", "1", "FIELDS", "1", "role", "admin"});
  };
  // A count delays the start of a rotation to another shard.
  const auto count = [&](RespClient& client) {
    for (int left = 4; left > 0; --left, world.SleepUpTo(10))
      static_cast<void>(client.Ask({"SESSION.STATS", episode.ns}));
  };
  episode.Race(ids, {update, renew, count});
  if (!reply.ok()) return;
  episode.ExpectUnless(!episode.HasExactCounts(), reply.number() == 3,
                       "UPDATE counts {} of 3 sessions", reply.text);
  episode.verify = [&episode, ids] {
    // Requests that read their sessions before the update now save them.
    for (const std::string& id : ids)
      episode.Send(episode.client,
                   {"SESSION.SET", id, "SEEN", "1", "FIELDS", "1", "role", "admin"});
    ExpectRole(episode, ids, "guest");
  };
}

void SaveAfterUpdate(Episode& episode) {
  World& world = episode.world;
  Words ids = {episode.NewId(world.Chance(50) ? episode.user : "")};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], episode.user}})) return;
  const std::string seen = std::to_string(WriteAndSeeVersion(episode, ids[0]));
  if (world.Chance(25)) RenewAcrossShards(episode, episode.client, ids);
  const std::vector<Words> changes = {{"FIELDS", "1", "role", "guest"}, {"DEL", "1", "role"}};
  Words update = {"SESSION.UPDATE", episode.ns, episode.user, "ALL"};
  std::ranges::copy(world.Any(changes), std::back_inserter(update));
  if (!episode.Send(episode.client, update).ok()) return;
  if (world.Chance(30))
    episode.Send(episode.client, {"SESSION.SAVE", episode.ns, ids.back(), "IDLE", "3600", "XX",
                                  "RESTART", "SEEN", seen});
  episode.verify = [&episode, ids, seen] {
    for (const std::string& id : ids) {
      const RespValue session = episode.client.Insist({"SESSION.GET", id, "NOTOUCH", "SEEN", seen});
      if (session.is_null()) continue;
      episode.Expect(session["updated"].Shown() == "[role]", "SEEN {} leaves out {}", seen,
                     session["updated"].Shown());
      const RespValue later =
          episode.client.Insist({"SESSION.GET", id, "NOTOUCH", "SEEN", session["version"].text});
      episode.ExpectUnless(episode.is_in_doubt, later["updated"].elements.empty(),
                           "a read after the update misses {}", later["updated"].Shown());
    }
  };
}

void SaveAfterLostUpdate(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  const std::string id = episode.NewId(episode.user);
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, id, episode.user}})) return;
  const auto update = [&episode](const std::string& role) -> Words {
    return {"SESSION.UPDATE", episode.ns, episode.user, "ALL", "FIELDS", "1", "role", role};
  };
  int64_t seen = 1;
  for (int left = 2; left > 0 && world.storms(); --left) {
    Host* const primary = world.PrimaryOf(id);
    if (primary == nullptr || !primary->serves()) break;
    // The primary reads the update, and is replaced before a replica has it.
    for (const Host* const other : world.Members()) world.Cut(*primary, *other, 1200);
    episode.client.GoTo(*primary);
    static_cast<void>(episode.client.Listen(update("editor"), 10));
    episode.client.GoTo(*primary);
    seen = std::max(seen, episode.Send(episode.client, {"SESSION.GET", id})["version"].number());
    world.Await(3000, [&] { return world.IsWhole() && world.PrimaryOf(id) != primary; });
  }
  if (!episode.Send(episode.client, update("guest")).ok()) return;
  episode.verify = [&episode, id, seen = std::to_string(seen)] {
    const RespValue session = episode.client.Insist({"SESSION.GET", id, "NOTOUCH", "SEEN", seen});
    episode.Expect(session["updated"].Shown() == "[role]", "SEEN {} would undo the update in {}",
                   seen, session.Shown());
  };
}

void UpdateFinally(Episode& episode) {
  // Use the namespace "final", the only one that does not fsync every write in power failure runs.
  episode.ns = "final";
  const Words ids = {episode.NewId(episode.user)};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], episode.user}})) return;
  // Wait a random time, so that the session is often on disk before the next step.
  episode.world.SleepUpTo(1500);
  const Words command = {"SESSION.UPDATE", episode.ns, episode.user, "ALL",
                         "FIELDS",         "1",        "role",       "guest"};
  if (episode.Send(episode.client, command, episode.AnyForm()).ok())
    episode.verify = [&episode, ids] { ExpectRole(episode, ids, "guest"); };
}

void UpdateByHandle(Episode& episode) {
  Words ids = {episode.NewId()};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], episode.user}})) return;
  const Words handles = episode.LiveHandles(ids);
  if (handles.empty()) return;
  Words winners;
  size_t conflicts = 0;
  const auto claim = [&](const std::string& role) -> Episode::Lane {
    return [&, role](RespClient& client) {
      const RespValue reply =
          episode.Send(client, {"SESSION.UPDATE", episode.ns, episode.user, "HANDLE", handles[0],
                                "IFVER", "1", "FIELDS", "1", "role", role});
      conflicts += reply.Says("VERCONFLICT") ? 1 : 0;
      if (!reply.ok() || reply.number() == 0) return;
      winners.push_back(role);
      const RespValue read =
          episode.Send(client, {"SESSION.READ", episode.ns, episode.user, handles[0]});
      episode.Expect(!read.ok() || read["fields"]["role"].text == role,
                     "READ after an UPDATE shows {}", read.Shown());
    };
  };
  episode.Race(ids, {claim("editor"), claim("guest"),
                     [&](RespClient& client) { RenewAcrossShards(episode, client, ids); }});
  episode.ExpectUnless(winners.empty() && !episode.HasExactCounts(), winners.size() == 1,
                       "{} updates of one version succeed", winners.size());
  episode.Expect(conflicts < 2, "an UPDATE conflicts with its own repetition");
  if (!winners.empty())
    episode.verify = [&episode, ids, winners] { ExpectRole(episode, ids, winners[0]); };
}

}  // namespace cloakroom
