#include <algorithm>
#include <string>

#include "tests/sim/cluster/episode.h"
#include "tests/support/device_key.h"

namespace cloakroom {
namespace {

/// The state that a browser keeps for a device-bound session.
struct BoundBrowser {
  Episode& episode;
  Words ids;  // the session's possible ids
  std::string binding{};
  std::string cookie{};
  std::string proof{};  // the device proof for which the server issued `cookie`

  /// Signs `challenge` and sends the proof. Returns whether the server issued a device cookie.
  bool Prove(RespClient& client, const std::string& challenge) {
    const std::string sent = SignedProof(challenge);
    const RespValue reply =
        episode.Send(client, {"SESSION.PROVE", episode.ns, binding, "PROOF", sent, "FOR", "86400"});
    episode.Expect(!reply.is_null() || cookie.empty(), "a refresh misses its session");
    if (reply["cookie"].text.empty()) return false;
    cookie = reply["cookie"].text;
    proof = sent;
    episode.world.Count("accepted device proofs");
    return true;
  }

  bool Refresh(RespClient& client) {
    const RespValue reply = episode.Send(client, {"SESSION.PROVE", episode.ns, binding});
    episode.Expect(!reply.is_null(), "a challenge misses its session");
    return reply.ok() && Prove(client, reply["challenge"].text);
  }

  void Verify() const {
    const auto read = [&](const std::string& device) {
      RespValue reply;
      for (const std::string& id : ids) {
        const Words get = {"SESSION.GET", id, "NOTOUCH", "DEVICE", device, "FROM", "10.0.0.1"};
        while (!(reply = episode.client.Ask(get)).ok() && !reply.Says("WRONGDEVICE") &&
               episode.world.good())
          episode.world.Sleep(100);
        if (!reply.is_null()) break;
      }
      return reply;
    };
    episode.Expect(!read(cookie)["user"].text.empty(), "the newest device cookie is refused");
    episode.Expect(read("").Says("WRONGDEVICE"), "a binding is lost");
    const RespValue replayed =
        episode.client.Insist({"SESSION.PROVE", episode.ns, binding, "PROOF", proof});
    episode.Expect(!replayed["challenge"].text.empty(), "a replay gets {}", replayed.Shown());
  }
};

}  // namespace

void RefreshDevice(Episode& episode) {
  World& world = episode.world;
  const bool scatters = world.Chance(50);
  if (!scatters) episode.ns = "devices";
  const auto new_id = [&] { return episode.NewId(scatters ? "" : episode.user); };
  BoundBrowser browser{episode, {new_id()}};
  if (!episode.Prepare({{"SESSION.PUT", episode.ns, browser.ids[0], episode.user}})) return;
  const RespValue offer = episode.Send(episode.client, {"SESSION.BIND", browser.ids[0]});
  browser.binding = offer["id"].text;
  // The first refresh ends the grace period in which requests need no device cookie.
  if (!offer.ok() || !browser.Prove(episode.client, offer["challenge"].text) ||
      !browser.Refresh(episode.client))
    return;
  // Stop refreshing after an uncertain result, because the current cookie is then unknown.
  const auto refresh = [&](RespClient& client) {
    for (int i = 0; i < 3 && browser.Refresh(client); ++i) world.SleepUpTo(20);
  };
  const auto rotate = [&](RespClient& client) {
    for (int i = 0; i < 2; ++i) {
      const std::string old_id = browser.ids.back();
      if (!episode
               .Send(client, {"SESSION.ROTATE", old_id, "TO", browser.ids.emplace_back(new_id())})
               .ok())
        return;
    }
  };
  episode.Race({episode.user, browser.ids[0]}, {refresh, rotate});
  std::ranges::reverse(browser.ids);
  episode.verify = [browser] { browser.Verify(); };
}

}  // namespace cloakroom
