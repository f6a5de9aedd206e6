#include <string>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

constexpr const char* kSkips = "idle timeouts skipped";

/// A failover can lose the timeouts of the strict preset in one shard. The shards then differ, and
/// the error asks to set the preset again.
void LiftPreset(Episode& episode, const Words& strict) {
  const Words lift = {"SESSION.POLICY", episode.ns, "SET", "preset", "none"};
  RespValue reply;
  const bool is_lifted = episode.world.Await(20'000, [&] {
    reply = episode.client.Ask(lift);
    const bool differs = reply.text.ends_with("SET it again");
    episode.ExpectUnless(episode.MayHaveLostWrites(), !differs, "the policies differ: {}",
                         reply.text);
    if (differs) episode.client.Insist(strict);
    return reply.ok();
  });
  episode.Expect(is_lifted, "the preset cannot be lifted: {}", reply.text);
}

}  // namespace

void ChangePresets(World& world) {
  const Words presets = {"none", "aal1", "aal2", "aal3"};
  RespClient client(world);
  for (; world.storms(); world.SleepUpTo(1000))
    for (const char* const ns : {"scattered", "devices"})
      if (client.Ask({"SESSION.POLICY", ns, "SET", "preset", world.Any(presets)}).ok())
        world.Count("presets changed");
}

void SkipIdleTimeouts(World& world) {
  for (int left = 3; left > 0 && world.storms(); --left) {
    world.Sleep(1400);
    for (Host* const host : world.Hosts([](Host& each) { return each.serves(); }))
      host->server().dispatcher().executor().AdvanceTime(16 * kMinuteMs);
    world.Count(kSkips);
  }
}

void OutlivePreset(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  const std::string id = episode.NewId(world.Chance(50) ? episode.user : "");
  const Words strict = {"SESSION.POLICY", episode.ns, "SET", "preset", "aal3"};
  const bool is_older = world.Chance(60);  // than the preset, so that it keeps its long timeouts
  if (!is_older) episode.client.Insist(strict);
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, id, episode.user, "IDLE", "40000", "FIELDS",
                         "1", "role", "admin"}}))
    return;
  const Words handles = episode.LiveHandles({id});
  const std::string secret =
      episode.Send(episode.client, {"SESSION.REMEMBER", id, "40000"})["secret"].text;
  if (handles.empty() || secret.empty()) return;
  episode.client.Insist(strict);
  world.Await(1500, [&, skips = world.count(kSkips)] { return world.count(kSkips) > skips; });

  std::vector<Words> commands = {
      {"SESSION.FORGET", episode.ns, secret},
      {"SESSION.REVOKE", episode.ns, episode.user, "ALL"},
      {"SESSION.REVOKE", episode.ns, episode.user, "HANDLE", "1", handles[0]},
      {"SESSION.UPDATE", episode.ns, episode.user, "ALL", "FIELDS", "1", "role", "guest"},
      {"SESSION.UPDATE", episode.ns, episode.user, "HANDLE", handles[0], "FIELDS", "1", "role",
       "guest"}};
  if (is_older)
    commands.insert(commands.end(), {{"SESSION.DESTROY", id}, {"SESSION.SET", id, "LOGOUT"}});
  const Words command = world.Any(commands);
  const RespValue reply = episode.Send(episode.client, command);
  if (!reply.ok() && !reply.Says("NOSESSION")) return;
  LiftPreset(episode, strict);
  episode.verify = [&episode, handles, name = command[0]] {
    const RespValue session =
        episode.client.Insist({"SESSION.READ", episode.ns, episode.user, handles[0]});
    // A remembered session loses its fields when its token times out.
    episode.Expect(session.is_null() ||
                       (name == "SESSION.UPDATE" && session["fields"]["role"].text != "admin"),
                   "a laxer preset has undone {}: {}", name, session.Shown());
  };
}

}  // namespace cloakroom
