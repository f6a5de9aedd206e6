#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

// The session limit that WriteFixtures sets for the namespaces "evict" and "reject".
constexpr size_t kCap = 2;

/// Logs the user in with a random command, and sometimes rotates the token. Appends every id that
/// the session may have to `ids`.
RespValue LogInUnderCap(Episode& episode, RespClient& client, Words& ids) {
  World& world = episode.world;
  std::string id = ids.emplace_back(episode.NewId());
  Words login = {"SESSION.PUT", episode.ns, id, episode.user};
  const uint64_t random = world.random().Below(8);
  if (random < 4 && !episode.Send(client, {"SESSION.PUT", episode.ns, id, ""}).ok()) return {};
  if (random < 3) login = {"SESSION.ROTATE", id, "USER", episode.user};
  if (random < 2) login.insert(login.end(), {"TO", ids.emplace_back(episode.NewId())});
  if (random == 4) login = {"SESSION.CREATE", episode.ns, episode.user};
  if (random == 5) login = {"SESSION.SAVE", episode.ns, id, "USER", episode.user};
  RespValue reply = episode.Send(client, login, episode.AnyForm());
  if (!reply.ok()) return reply;
  if (!reply["token"].text.empty()) id = reply["token"].text;
  if (std::ranges::count(ids, id) == 0) ids.push_back(id);
  for (int left = 3; left > 0 && world.Chance(60); --left) {
    const Words rotation = {"SESSION.ROTATE", id, "TO", ids.emplace_back(episode.NewId())};
    if (!episode.Send(client, rotation).ok()) break;
    id = rotation.back();
  }
  return reply;
}

}  // namespace

void RaceForCap(Episode& episode) {
  World& world = episode.world;
  episode.ns = world.Chance(50) ? "evict" : "reject";
  Words ids;
  size_t logins = 0;
  const auto log_in = [&](RespClient& client) {
    const RespValue reply = LogInUnderCap(episode, client, ids);
    if (reply.ok()) ++logins;
    if (reply.Says("SESSLIMIT")) world.Count("SESSLIMIT");
  };
  if (world.Chance(50)) log_in(episode.client);
  episode.Race({episode.user, episode.NewId()}, {log_in, log_in, log_in});
  episode.verify = [&episode, ids, logins, failovers = episode.failovers()] {
    const auto list = [&episode] {
      return HandlesOf(episode.client.Insist({"SESSION.LIST", episode.ns, episode.user}).At(1));
    };
    const Words live = episode.LiveHandles(ids);
    const Words listed = list();
    const size_t count = std::max(live.size(), listed.size());
    episode.ExpectUnless(count <= kCap + (episode.is_in_doubt ? episode.failovers() : failovers),
                         count <= kCap, "{} sessions exceed the cap of {} ({})", count, kCap,
                         episode.ns);
    if (!episode.is_in_doubt && !episode.MayHaveLostWrites()) {
      episode.Expect(live == listed, "LIST shows {} of {} sessions", listed.size(), live.size());
      episode.ExpectUnless(failovers > 0, count >= std::min(logins, kCap),
                           "the cap leaves {} sessions of {} logins", count, logins);
    }
    if (count <= kCap || episode.ns != "evict" || episode.world.is_open()) return;
    episode.world.Sleep(2000);  // interrupted evictions resume once a second
    episode.Expect(list().size() == kCap, "an interrupted eviction has not resumed");
  };
}

void NameEvicted(Episode& episode) {
  for (int left = 20; left > 0 && episode.world.storms(); --left) {
    const std::string user = fmt::format("{}-{}", episode.user, left);
    if (!episode.Prepare({{"SESSION.PUT", episode.ns, episode.NewId(), user}})) return;
    RespValue login;
    const auto log_in = [&](RespClient& client) {
      login = episode.Send(client, {"SESSION.CREATE", episode.ns, user, "MAX", "1", "EVICT"});
    };
    const auto list = [&](RespClient& client) {
      episode.Send(client, {"SESSION.LIST", episode.ns, user});
    };
    episode.Race({}, {log_in, list});
    const size_t named = login["evicted"].elements.size();
    episode.ExpectUnless(!episode.HasExactCounts() || episode.failovers() > 0, named == 1,
                         "the login of {} names {} evicted sessions", user, named);
  }
}

void EvictFinally(Episode& episode) {
  episode.ns = "unscattered";
  const std::string id = episode.NewId(episode.user);
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, id, episode.user}})) return;
  episode.world.SleepUpTo(300);
  const RespValue login = episode.Send(
      episode.client, {"SESSION.CREATE", episode.ns, episode.user, "MAX", "1", "EVICT"});
  if (login["evicted"].elements.empty()) return;
  episode.verify = [&episode, id] {
    episode.Expect(episode.LiveHandles({id}).empty(), "an eviction is undone");
  };
}

void RefuseLogin(Episode& episode) {
  const std::string device = episode.NewId();
  const std::string anonymous_session = episode.NewId();
  const std::string wanted = episode.NewId();
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, device, episode.user},
                        {"SESSION.PUT", episode.ns, anonymous_session, ""}}))
    return;
  bool is_refused = false;
  episode.Race({anonymous_session, wanted},
               {[&](RespClient& client) {
                  is_refused = episode
                                   .Send(client, {"SESSION.ROTATE", anonymous_session, "TO", wanted,
                                                  "USER", episode.user, "MAX", "1", "EVICT"})
                                   .Says("EXISTS");
                },
                [&](RespClient& client) {
                  episode.Send(client, {"SESSION.PUT", episode.ns, wanted, "", "NX"});
                }});
  if (!is_refused) return;
  episode.world.Count("refused logins");
  episode.verify = [&episode, device] {
    episode.Expect(!episode.LiveHandles({device}).empty(), "a refused login has evicted a device");
  };
}

void PageThroughSessions(Episode& episode) {
  const bool scans = episode.world.Chance(25);
  if (scans) episode.UseFreshNamespace();
  std::vector<Words> logins(5);
  for (Words& login : logins) login = {"SESSION.PUT", episode.ns, episode.NewId(), episode.user};
  if (!episode.Prepare(logins)) return;
  Words args = {"SESSION.LIST", episode.ns, episode.user, "COUNT", "2", "CURSOR", "0"};
  if (scans) args = {"SESSION.SCAN", episode.ns, "COUNT", "1000", "CURSOR", "0"};
  std::set<std::string> handles;
  do {
    const RespValue page = episode.Send(episode.client, args);
    if (!page.ok()) return;
    args.back() = page.At(0).text;
    for (const std::string& handle : HandlesOf(page.At(1))) handles.insert(handle);
  } while (args.back() != "0");
  episode.world.Count("paged lists");
  episode.Expect(handles.size() == logins.size(), "the pages of {} show {} of {} sessions", args[0],
                 handles.size(), logins.size());
}

void ScanWhileRotating(Episode& episode) {
  episode.UseFreshNamespace();
  Words ids;
  std::vector<Words> logins;
  for (const char* suffix : {"0", "1", "2"})
    logins.push_back(
        {"SESSION.PUT", episode.ns, ids.emplace_back(episode.NewId()), episode.user + suffix});
  if (!episode.Prepare(logins)) return;
  Words args = {"SESSION.SCAN", episode.ns, "COUNT", "1", "CURSOR", "0"};
  std::set<std::string> handles;
  const auto scan = [&](RespClient& client) {
    do {
      const RespValue page = episode.Send(client, args);
      if (!page.ok()) return;
      args.back() = page.At(0).text;
      for (const std::string& handle : HandlesOf(page.At(1))) handles.insert(handle);
    } while (args.back() != "0");
    episode.Expect(handles.size() == ids.size(), "SCAN shows {} of {} rotating sessions",
                   handles.size(), ids.size());
  };
  const auto rotate = [&](RespClient& client) {
    for (std::string& id : ids) {
      const std::string old = std::exchange(id, episode.NewId());
      episode.Send(client, {"SESSION.ROTATE", old, "TO", id});
    }
  };
  episode.Race({ids[0], ids[1]}, {scan, rotate});
}

void SaveLate(Episode& episode) {
  World& world = episode.world;
  const std::string id = episode.NewId();
  const auto save = [&episode, id](const Words& options) {
    Words args = {"SESSION.SAVE", episode.ns, id};
    args.insert(args.end(), options.begin(), options.end());
    return args;
  };
  const auto load = [&episode, id] {
    return episode.client.Insist({"SESSION.LOAD", episode.ns, id});
  };
  // If another namespace already uses the id, the session is stored under a namespaced key.
  const bool is_shared = world.Chance(50);
  if (is_shared && !episode.Prepare({{"SESSION.PUT", "put", id, ""}})) return;
  if (!episode.Prepare({save({"USER", episode.user})})) return;
  const std::string handle = load().At(3).text;
  const std::vector<Words> endings = {
      {"SESSION.DESTROY", id, "NS", episode.ns},
      {"SESSION.REVOKE", episode.ns, episode.user, "ALL"},
      save({"IFHANDLE", handle, "LOGOUT"}),
      save({"IFHANDLE", handle, "REPLACE", "USER", episode.user + "-next"})};
  const Words late = save({"IFHANDLE", handle, "FIELDS", "1", "late", "1"});
  bool has_ended = false;
  episode.Race(
      {episode.user, id},
      {[&](RespClient& client) { episode.Send(client, late, episode.AnyForm()); },
       [&](RespClient& client) { has_ended = episode.Send(client, world.Any(endings)).ok(); }});
  if (!has_ended || episode.is_in_doubt || episode.MayHaveLostWrites() ||
      !episode.Prepare({save({"REPLACE", "FIELDS", "1", "next", "1"})}))
    return;
  world.Count("late saves");
  episode.Send(episode.client, late);
  episode.verify = [&episode, load, id, is_shared] {
    const RespValue session = load();
    episode.Expect(session.elements.size() == 7 && session.At(4).text != episode.user,
                   "after a late save, the next session is {}", session.Shown());
    episode.ExpectListed({});
    episode.Expect(!is_shared || episode.client.Insist({"SESSION.GET", id})["ns"].text == "put",
                   "the session of the same id in another namespace has ended");
  };
}

void WriteDurably(Episode& episode) {
  const std::string& user = episode.user;
  const std::string id = episode.NewId();
  // The user record and the key share a slot, so the record's fsync also makes the key durable.
  if (!episode.Prepare({{"SET", user, "synced"},
                        {"USER.CREATE", episode.ns, user, "FIELDS", "1", "email", user},
                        {"SESSION.PUT", episode.ns, id, user}}))
    return;
  episode.world.Count("durable writes");
  episode.verify = [&episode, &user, id] {
    RespClient& client = episode.client;
    episode.Expect(!client.Insist({"USER.FIND", episode.ns, "email", user}).is_null(),
                   "a confirmed user is lost");
    episode.Expect(!client.Insist({"GET", user}).is_null(), "a synced key is lost");
    episode.Expect(!episode.LiveHandles({id}).empty(), "a synced session is lost");
  };
}

}  // namespace cloakroom
