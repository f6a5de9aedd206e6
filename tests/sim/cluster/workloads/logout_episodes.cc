#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/episode.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

/// Returns a random command that ends all of the user's sessions and rejects logins in progress.
Words AnyRevocation(Episode& episode) {
  if (episode.owns_namespace() && episode.world.Chance(40))
    return {"SESSION.REVOKEALL", episode.ns};
  if (episode.world.Chance(40)) return {"USER.DELETE", episode.ns, episode.user};
  return {"SESSION.REVOKE", episode.ns, episode.user, "ALL"};
}

/// Sends a command in a random form, such as a transaction or script. If the command fails, sends
/// it again as a plain command.
RespValue SendWithFallback(Episode& episode, RespClient& client, const Words& args) {
  const RespValue reply = episode.Send(client, args, episode.AnyForm());
  return reply.ok() ? reply : episode.Send(client, args);
}

/// Tracks one session of the episode's user across its id rotations.
class Device {
 public:
  explicit Device(Episode& episode) : episode_(episode), world_(episode.world) {}

  /// Logs in, rotates the id up to twice, and registers the session for the episode's final check.
  /// Returns nullptr on failure.
  static std::shared_ptr<Device> LogIn(Episode& episode) {
    World& world = episode.world;
    if (world.Chance(25)) episode.UseFreshNamespace();
    auto device = std::make_shared<Device>(episode);
    Words& ids = device->ids_;
    ids = {episode.NewId(world.Chance(40) ? episode.user : "")};
    std::vector<Words> commands = {{"SESSION.PUT", episode.ns, ids[0], episode.user, "NX"}};
    for (uint64_t left = world.random().Below(3); left > 0; --left) {
      ids.push_back(episode.NewId(world.Chance(50) ? ids.back() : ""));
      commands.push_back({"SESSION.ROTATE", ids[ids.size() - 2], "TO", ids.back()});
    }
    if (world.Chance(25)) {
      device->other_ = episode.NewId();
      commands.push_back({"SESSION.PUT", episode.ns, device->other_, episode.user, "NX"});
    }
    if (!episode.Prepare(commands)) return nullptr;
    device->confirmed_ = ids.size();
    device->handle_ = episode.client.Insist({"SESSION.GET", ids.back()})["handle"].text;
    episode.Expect(!device->handle_.empty(), "a confirmed login is lost");
    episode.verify = [device] { device->Verify(); };
    return device;
  }

  /// The latest session id that the server has acknowledged.
  [[nodiscard]] std::string id() const { return ids_[confirmed_ - 1]; }

  bool Rotate(RespClient& client, const std::string& to) {
    ids_.push_back(to);
    if (!SendWithFallback(episode_, client, {"SESSION.ROTATE", id(), "TO", to}).ok()) return false;
    ++confirmed_;
    world_.Count("rotations in a race");
    return true;
  }

  /// Looks up the session with SESSION.GET, LIST or STATS while it may be moving between shards.
  void Observe(RespClient& client) {
    if (world_.Chance(30)) return Follow(client);
    const bool counts = episode_.owns_namespace() && world_.Chance(50);
    const Words args = counts ? Words{"SESSION.STATS", episode_.ns}
                              : Words{"SESSION.LIST", episode_.ns, episode_.user};
    const RespValue reply = episode_.Send(client, args);
    if (!reply.ok()) return;
    const int64_t copies = counts ? reply["live"].number() - (other_.empty() ? 0 : 1)
                                  : std::ranges::count(HandlesOf(reply.At(1)), handle_);
    episode_.Expect(copies == 1 || (copies == 0 && !logout_.empty()),
                    "{} shows a rotating session {} times", args[0], copies);
  }

  /// Sends SESSION.CHECK as a WebSocket server does, often with a second user from another slot.
  void Check(RespClient& client, const std::string& mark) {
    Words args = {"SESSION.CHECK", episode_.ns, "USERS", "1", episode_.user, handle_};
    if (world_.Chance(50)) {
      args[3] = "2";
      args.insert(args.end(), {episode_.user + "x", handle_});
    }
    if (world_.Chance(30)) args.emplace_back("TOUCH");
    if (world_.Chance(50)) args.emplace_back("PARTIAL");
    const RespValue reply = client.Ask(args);
    if (!reply.ok()) return client.CheckError(args, reply);
    if (args.back() == "PARTIAL" && reply.At(0).text == "0") return;
    const bool is_right =
        reply.At(0).is_null() ? !logout_.empty() : reply.At(0).text == mark && !has_ended_;
    episode_.Expect(is_right && reply.At(1).number() == 0,
                    "CHECK answers {} for mark {}, logout {}", reply.Shown(), mark, logout_);
  }

  void LogOut(RespClient& client) {
    logout_ = AnyLogout();
    const RespValue reply = SendWithFallback(episode_, client, logout_);
    if (!reply.ok()) return;
    has_ended_ = true;
    world_.Count("logouts in episodes");
    for (size_t i = ids_.size(); i-- > 0;) {
      const RespValue session = episode_.Send(client, {"SESSION.GET", ids_[i]});
      episode_.Expect(session["user"].text.empty(), "{} is logged in right after {}", ids_[i],
                      fmt::join(logout_, " "));
    }
    if (logout_[0].starts_with("SESSION.REVOKE") && episode_.HasExactCounts())
      episode_.Expect(reply.number() == 1, "{} counts one session as {}", logout_[0], reply.text);
  }

 private:
  [[nodiscard]] Words AnyLogout() {
    const uint64_t random = world_.random().Below(10);
    if (random < 3) return {"SESSION.REVOKE", episode_.ns, episode_.user, "HANDLE", "1", handle_};
    if (random < 5) return {"SESSION.DESTROY", ids_[world_.random().Below(confirmed_)]};
    if (random < 6) return {"SESSION.SET", id(), "LOGOUT"};
    if (other_.empty()) return AnyRevocation(episode_);
    return {"SESSION.REVOKE", episode_.ns, episode_.user, "ALL", "EXCEPT", other_};
  }

  /// Checks that one of the session's ids works, and that no id works after its successor has.
  void Follow(RespClient& client) {
    for (size_t i = confirmed_ - 1; i < ids_.size(); ++i) {
      const RespValue session = episode_.Send(client, {"SESSION.GET", ids_[i]});
      if (session.is_null()) continue;
      if (!session.ok() || i == 0) return;
      const RespValue earlier = episode_.Send(client, {"SESSION.GET", ids_[i - 1]});
      return episode_.ExpectUnless(episode_.MayHaveLostWrites(), earlier.elements.empty(),
                                   "{} works after its successor did", ids_[i - 1]);
    }
    episode_.ExpectUnless(episode_.MayHaveLostWrites(), !logout_.empty(),
                          "GET finds a rotating session under none of its ids");
  }

  void Verify() {
    Words live = episode_.LiveHandles(ids_);
    episode_.Expect(!has_ended_ || live.empty(), "logged in after {}", fmt::join(logout_, " "));
    episode_.Expect(live.size() == 1 || (live.empty() && !logout_.empty()),
                    "the session exists {} times", live.size());
    if (!other_.empty()) {
      live.push_back(episode_.client.Insist({"SESSION.GET", other_})["handle"].text);
      episode_.Expect(!live.back().empty(), "the user's other session is lost");
      std::ranges::sort(live);
    }
    episode_.ExpectListed(live);
    if (!has_ended_) return;
    for (size_t i = 0; i < confirmed_; ++i) {
      const Words put = {"SESSION.PUT", episode_.ns, ids_[i], episode_.user};
      episode_.Expect(!episode_.Send(episode_.client, put).ok(),
                      "a late PUT of the {} id {} undoes {}",
                      i + 1 < confirmed_ ? "earlier" : "last", ids_[i], fmt::join(logout_, " "));
      world_.Count("late PUTs");
    }
    const Words ended =
        HandlesOf(episode_.client.Insist({"SESSION.ENDED", episode_.ns, episode_.user}));
    if (ended.empty() && !world_.keeps_history()) return;  // full memory drops the history
    episode_.Expect(ended == (logout_[0] == "USER.DELETE" ? Words() : Words{handle_}),
                    "ENDED has {} records after {}", ended.size(), fmt::join(logout_, " "));
  }

  Episode& episode_;
  World& world_;
  Words ids_;             // the session's ids, oldest first
  size_t confirmed_ = 0;  // the number of ids that the server has acknowledged
  std::string handle_;
  std::string other_;  // the id of an optional second session that must survive the logout
  Words logout_;       // the logout command, or empty if none was sent
  bool has_ended_ = false;
};

}  // namespace

void RaceRotation(Episode& episode) {
  const std::shared_ptr<Device> device = Device::LogIn(episode);
  if (device == nullptr) return;
  World& world = episode.world;
  const std::string next = episode.NewId(world.Chance(25) ? episode.user : "");
  bool rotates = true;
  const auto rotate = [&](RespClient& client) {
    rotates = device->Rotate(client, next);
    for (uint64_t left = world.random().Below(4); rotates && left > 0; --left)
      rotates = device->Rotate(client, episode.NewId());
    rotates = false;
  };
  const auto observe = [&](RespClient& client) {
    for (uint64_t i = 1; i <= 6 && rotates; world.SleepUpTo(4 * i++)) device->Observe(client);
  };
  std::vector<Episode::Lane> lanes = {rotate};
  if (world.Chance(50)) lanes.emplace_back(observe);
  if (world.Chance(75)) lanes.emplace_back([&](RespClient& client) { device->LogOut(client); });
  episode.Race({device->id(), next}, lanes);
}

void CheckSockets(Episode& episode) {
  const std::shared_ptr<Device> device = Device::LogIn(episode);
  if (device == nullptr) return;
  World& world = episode.world;
  const std::string mark =
      episode.client.Insist({"SESSION.GET", device->id(), "MARK"})["mark"].text;
  const std::string next = episode.NewId(world.Chance(25) ? episode.user : "");
  bool rotates = true;
  const auto rotate = [&](RespClient& client) {
    rotates = device->Rotate(client, next);
    for (int i = 0; i < 3 && rotates; ++i) rotates = device->Rotate(client, episode.NewId());
    rotates = false;
  };
  const auto check = [&](RespClient& client) {
    for (uint64_t i = 1; i <= 10 && rotates; world.SleepUpTo(4 * i++)) device->Check(client, mark);
  };
  episode.Race({device->id(), next}, {rotate, check, check});
  if (world.Chance(50)) device->LogOut(episode.client);
  episode.verify = [&episode, device, mark] { device->Check(episode.client, mark); };
}

void PutAfterLogout(Episode& episode) {
  const std::shared_ptr<Device> device = Device::LogIn(episode);
  if (device == nullptr) return;
  // Log out at the riskiest moment: a slot migration has copied the session but has not finished.
  episode.world.Await(300, [&] { return episode.world.IsMoving(device->id()); });
  episode.world.SleepUpTo(100);
  device->LogOut(episode.client);
}

void RaceStaleLogin(Episode& episode) {
  World& world = episode.world;
  if (world.Chance(20)) episode.UseFreshNamespace();
  const Words revocation = AnyRevocation(episode);
  bool is_revoked = false;
  std::vector<Episode::Lane> lanes = {
      [&](RespClient& client) { is_revoked = SendWithFallback(episode, client, revocation).ok(); }};
  Words ids;
  for (int i = 0; i < 3; ++i) {
    const std::string id = ids.emplace_back(episode.NewId());
    Words login = {"SESSION.PUT", episode.ns, id, episode.user};
    const uint64_t random = world.random().Below(8);
    if (random < 4 && !episode.Send(episode.client, {"SESSION.PUT", episode.ns, id, ""}).ok())
      return;
    if (random < 3) login = {"SESSION.ROTATE", id, "USER", episode.user};
    if (random < 2) login.insert(login.end(), {"TO", ids.emplace_back(episode.NewId())});
    if (random == 4) login = {"SESSION.CREATE", episode.ns, episode.user};
    if (random == 5) login = {"SESSION.SAVE", episode.ns, id, "USER", episode.user};
    const bool by_age = i == 1;
    login.insert(login.end(), {by_age ? "AUTHAGE" : "AUTHAT", by_age ? "600000" : kLongAgo});
    lanes.emplace_back([&, login](RespClient& client) {
      const RespValue reply = episode.Send(client, login, episode.AnyForm());
      if (reply.Says("REVOKED")) world.Count("stale logins refused");
      if (!reply["token"].text.empty()) ids.push_back(reply["token"].text);
    });
  }
  episode.Race({episode.user, episode.user, ids.back()}, lanes);
  if (!is_revoked) return;
  if (world.weather == World::Weather::kCalm) {
    // A login after the revocation must succeed, although the nodes' wall clocks differ by hours.
    world.Sleep(1000);
    const std::string id = episode.NewId();
    const Words put = {"SESSION.PUT", episode.ns, id, episode.user, "AUTHAGE", "0"};
    episode.Expect(!episode.Send(episode.client, put).Says("REVOKED"), "a later login is refused");
    episode.client.Insist({"SESSION.DESTROY", id});
  }
  episode.verify = [&episode, ids, how = revocation[0]] {
    episode.Expect(episode.LiveHandles(ids).empty(), "a login with an old AUTHAT outlives {}", how);
    episode.ExpectListed({});
    const Words put = {"SESSION.PUT", episode.ns, episode.NewId(),
                       episode.user,  "AUTHAT",   kLongAgo};
    episode.Expect(!episode.Send(episode.client, put).ok(), "{} is forgotten", how);
  };
}

void ScatterNamespace(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  const std::string id = episode.NewId();
  Words login = {"SESSION.PUT", episode.ns, id, episode.user};
  if (world.Chance(40)) {
    const std::string anonymous_session = episode.NewId(world.Chance(70) ? id : "");
    if (!episode.Prepare({{"SESSION.PUT", episode.ns, anonymous_session, ""}})) return;
    login = {"SESSION.ROTATE", anonymous_session, "TO", id, "USER", episode.user};
  }
  const auto log_in_and_out = [&](RespClient& client) {
    const auto form = static_cast<Form>(world.random().Below(3));
    if (!episode.Send(client, login, form).ok() && !episode.Send(client, login, form).ok()) return;
    world.Count("namespaces scattered");
    if (const Host* const home = world.PrimaryOf(episode.user); home && world.Chance(50))
      client.GoTo(*home);
    if (world.Chance(30)) {
      const RespValue listed = episode.Send(client, {"SESSION.LIST", episode.ns, episode.user});
      episode.ExpectUnless(episode.MayHaveLostWrites(),
                           !listed.ok() || listed.At(1).elements.size() == 1,
                           "LIST misses the first stray session, made {}", NameOf(form));
    }
    const Words revocation = AnyRevocation(episode);
    if (!episode.Send(client, revocation).ok() || episode.is_in_doubt) return;
    episode.verify = [&episode, id, form, how = revocation[0]] {
      episode.Expect(episode.LiveHandles({id}).empty(),
                     "{} misses the first stray session, made {}", how, NameOf(form));
    };
  };
  episode.Race({episode.user, id}, {log_in_and_out});
}

void ReuseOldId(Episode& episode) {
  World& world = episode.world;
  const Words ids = {episode.NewId(), episode.NewId(), episode.NewId()};
  if (!episode.Prepare({{"SESSION.PUT", "reuse", ids[0], episode.user},
                        {"SESSION.ROTATE", ids[0], "TO", ids[1]},
                        {"SESSION.ROTATE", ids[1], "TO", ids[2]}}))
    return;
  world.SleepUpTo(200);
  const Words reuse = {world.Chance(50) ? "SESSION.GET" : "SESSION.TOUCH",
                       ids[world.random().Below(2)]};
  const RespValue reply = episode.Send(episode.client, reuse, episode.AnyForm());
  episode.Expect(!reply.ok() || reply.is_null(), "an old id works");
  // SESSION.GET cannot revoke a session while writes are refused, as on a full disk or in a
  // failover.
  const bool has_written =
      reply.Says("NOSESSION") || (reply.ok() && world.weather != World::Weather::kFaults);
  const bool has_ended = !has_written || episode.LiveHandles({ids[2]}).empty();
  episode.ExpectUnless(episode.failovers() > 0, has_ended,
                       "the session outlives the reply to its reused id");
}

void RepeatRevocation(Episode& episode) {
  World& world = episode.world;
  const std::string id = episode.NewId();
  const std::vector<Host*> members = world.Members();
  const Host* const entry = world.Any(members);
  const Host* const primary = world.PrimaryOf(id);
  if (primary == nullptr || primary == entry) return;
  episode.client.GoTo(*entry);
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, episode.NewId(id), episode.user}}) ||
      !world.storms())
    return;
  world.Cut(*entry, *primary, 1200);
  world.Cut(*primary, *entry, 1200);
  if (world.Chance(40)) {
    // Make the request take a detour through a third node, and delay it there, not on the direct
    // link.
    episode.Send(episode.client, {"SESSION.GET", id});
    if (!world.storms()) return;
    for (const Host* const other : members)
      if (other != entry) world.Cut(*entry, *other, 1200);
    world.EndCut(*entry, *primary);
    world.EndCut(*primary, *entry);
  }
  if (episode.Prepare({{"SESSION.REVOKE", episode.ns, episode.user, "ALL"},
                       {"SESSION.PUT", episode.ns, id, episode.user}})) {
    episode.verify = [&episode, id] {
      episode.Expect(!episode.LiveHandles({id}).empty(), "REVOKE ALL ends a later login");
    };
  }
  world.SleepUpTo(3000);
}

void RepeatRevocationElsewhere(Episode& episode) {
  World& world = episode.world;
  if (world.Chance(50)) episode.ns = "unscattered";
  const std::string id = episode.NewId(episode.ns == "unscattered" ? episode.user : "");
  const std::vector<Host*> members = world.Members();
  const Host* const entry = world.Any(members);
  const Host* const primary = world.PrimaryOf(id);
  if (primary == nullptr || primary == entry) return;
  episode.client.GoTo(*entry);
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, episode.NewId(id), episode.user}}) ||
      !world.storms() || episode.client.node() != entry->address)
    return;
  const Words revocation = {"SESSION.REVOKE", episode.ns, episode.user, "ALL"};
  world.Cut(*entry, *primary, 900);
  // The client times out before the revocation is answered.
  static_cast<void>(episode.client.Listen(revocation, 150));
  episode.client.GoTo(*primary);
  if (episode.Prepare({revocation, {"SESSION.PUT", episode.ns, id, episode.user}})) {
    episode.verify = [&episode, id] {
      episode.Expect(!episode.LiveHandles({id}).empty(), "REVOKE ALL ends a later login");
    };
  }
  world.EndCut(*entry, *primary);
  world.SleepUpTo(1000);
}

void RevokeFinally(Episode& episode) {
  World& world = episode.world;
  episode.ns = "final";
  const Words ids = {episode.NewId(world.Chance(70) ? episode.user : ""),
                     episode.NewId(episode.user)};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, ids[0], episode.user},
                        {"SESSION.ROTATE", ids[0], "TO", ids[1]}}))
    return;
  // Wait a random time, so that the session is often on disk before the next step.
  world.SleepUpTo(1500);
  const std::vector<Words> logouts = {
      {"SESSION.TOUCH", ids[0]},         {"SESSION.REVOKE", episode.ns, episode.user, "ALL"},
      {"SESSION.DESTROY", ids[0]},       {"SESSION.DESTROY", ids[1]},
      {"SESSION.SET", ids[1], "LOGOUT"}, {"SESSION.SAVE", episode.ns, ids[1], "XX", "LOGOUT"}};
  const Words& args = world.Any(logouts);
  const RespValue reply = episode.Send(episode.client, args, episode.AnyForm());
  const bool reuses = args[0] == "SESSION.TOUCH";
  if (reuses ? !reply.Says("NOSESSION") : !reply.ok()) return;
  // The old id may have no session left to end.
  if (!reuses && args[1] == ids[0] && reply.number() == 0) return;
  episode.verify = [&episode, ids, how = args[0]] {
    episode.Expect(episode.client.Insist({"SESSION.GET", ids[1]})["user"].text.empty(),
                   "a logout by {} is undone", how);
  };
}

void SpareDevice(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  Host* const home = world.PrimaryOf(episode.user);
  std::string old = episode.NewId();
  for (int left = 20; left > 0 && world.PrimaryOf(old) != home; --left) old = episode.NewId();
  const std::string id = episode.NewId(episode.user);
  if (home == nullptr ||
      !episode.Prepare({{"SESSION.PUT", episode.ns, old, episode.user},
                        {"SESSION.ROTATE", old, "TO", id, "GRACE", "600000"}}) ||
      episode.LiveHandles({old}).empty())  // a rotation into another shard has no grace period
    return;
  if (world.Chance(20)) MoveSlotsAway(world, *home);
  // SESSION.REVOKE ALL EXCEPT with the old id must spare the rotated session, even if the two ids
  // are now in different shards and the namespace is no longer marked as spanning shards.
  episode.verify = [&episode, old, id] {
    const Words args = {"SESSION.REVOKE", episode.ns, episode.user, "ALL", "EXCEPT", old};
    const auto form = static_cast<Form>(episode.world.random().Below(3));
    episode.Send(episode.client, args, form);
    episode.Expect(!episode.LiveHandles({id}).empty(), "EXCEPT {} ends its device", NameOf(form));
  };
}

void SpareTraveller(Episode& episode) {
  Words ids = {episode.NewId()};
  std::vector<Words> commands = {{"SESSION.PUT", episode.ns, ids[0], episode.user}};
  for (auto left = 1 + episode.world.random().Below(6); left > 0; --left) {
    commands.push_back({"SESSION.ROTATE", ids.back(), "TO", episode.NewId()});
    ids.push_back(commands.back().back());
  }
  const int64_t began_ms = episode.world.now_ms();
  if (!episode.Prepare(commands)) return;
  // Only a cluster of several shards promises this for an id without a grace period.
  const auto has_several_shards = [&episode] { return episode.world.topology().shards.size() > 1; };
  if (!has_several_shards()) return;
  episode.Send(episode.client,
               {"SESSION.REVOKE", episode.ns, episode.user, "ALL", "EXCEPT", ids.front()});
  if (!has_several_shards()) return;
  constexpr int64_t kTombstoneMs = 50'000;  // with a margin for fast clocks
  if (episode.world.now_ms() - began_ms > kTombstoneMs) return;
  episode.verify = [&episode, ids] {
    episode.Expect(!episode.LiveHandles({ids.back()}).empty(),
                   "EXCEPT ends its device after {} renewals", ids.size() - 1);
  };
}

void DeleteWhenFull(Episode& episode) {
  World& world = episode.world;
  const std::shared_ptr<Device> device = Device::LogIn(episode);
  const std::string& ns = episode.ns;
  const std::string a = episode.user + "a";
  const std::string b = episode.user + "b";
  if (device == nullptr || !episode.Prepare({{"USER.CREATE", ns, a, "FIELDS", "1", "email", a},
                                             {"FRIEND.ADD", ns, a, b},
                                             {"MSET", a, "1", b, "2"}}))
    return;
  if (world.Await(500, [&] { return world.memory == World::Memory::kFull; }))
    world.Count("deletes at maxmemory");
  device->LogOut(episode.client);
  // RespClient::CheckError fails the test if a delete gets an out-of-memory error.
  const auto send = [&](const Words& args) { return episode.Send(episode.client, args); };
  if (send({"USER.DELETE", ns, a}).ok())
    episode.Expect(send({"USER.FIND", ns, "email", a}).elements.empty(), "a deleted user is found");
  if (send(world.Chance(50) ? Words{"FRIEND.REMOVE", ns, a, b} : Words{"FRIEND.CLEAR", ns, b}).ok())
    episode.Expect(send({"FRIEND.CHECK", ns, a, b}).At(0).text != "friends", "a friendship stays");
  if (!send({"DEL", a, b}).ok()) return;
  const bool are_gone = send({"EXISTS", a, b}).number() == 0;
  episode.ExpectUnless(episode.MayHaveLostWrites(), are_gone, "a deleted key stays");
}

}  // namespace cloakroom
