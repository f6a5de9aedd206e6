#include "tests/sim/cluster/subscriber_counts.h"

#include <algorithm>
#include <list>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {
namespace {

class SubscriberScenario {
 public:
  explicit SubscriberScenario(World& world) : world_(world) {}

  void Play() {
    Bootstrap(world_, 3 + world_.random().Below(7));
    Settle();
    for (int round = 0; round < 3 && world_.good(); ++round) {
      for (int i = 0; i < 6; ++i) CountAcrossSlowLink();
      Host& victim = AnyHost();
      Subscribe(victim);
      world_.Chance(50) ? Restart(victim) : Partition(victim);
      Settle();
      ExpectPublishCount(Form::kMulti);
      ExpectPublishCount(Form::kPlain);
      // Run PUBSUB outside a transaction or script last, because that form refreshes the subscriber
      // counts and would hide stale ones.
      for (const Form form : {Form::kMulti, Form::kScript, Form::kPlain})
        for (const std::string& channel : channels_) ExpectCount(AnyHost(), channel, form);
    }
  }

 private:
  struct Subscriber {
    Subscriber(World& world, const Host& its_host, const std::string& its_channel)
        : client(world), host(&its_host), channel(its_channel) {}
    RespClient client;
    const Host* host;
    std::string channel;
  };

  Host& AnyHost() {
    const std::vector<Host*> hosts = world_.Members();
    return *world_.Any(hosts);
  }

  void Settle() {
    world_.Sleep(3000);
    if (!world_.Await(30'000, [this] { return world_.IsWhole(); }))
      world_.Problem("the cluster does not become healthy");
    world_.Sleep(3000);
  }

  /// Subscribes to a random channel, and returns its name.
  std::string Subscribe(const Host& host) {
    Subscriber& subscriber = subscribers_.emplace_back(world_, host, world_.Any(channels_));
    subscriber.client.GoTo(host);
    if (!subscriber.client.Ask({"SUBSCRIBE", subscriber.channel}).ok())
      world_.Problem("SUBSCRIBE fails at host {}", host.number);
    subscriber.client.IgnoreMessages();
    return subscriber.channel;
  }

  /// PUBSUB must count a new subscriber whose broadcast is still in flight.
  void CountAcrossSlowLink() {
    const Host& from = AnyHost();
    const Host& to = AnyHost();
    auto& delay_us = world_.network().direction(from.number, to.number).delay_us;
    const auto before_us = std::exchange(delay_us, 20'000);
    ExpectCount(to, Subscribe(from), Form::kPlain);
    delay_us = before_us;
  }

  void Restart(Host& victim) {
    world_.Sleep(100);
    victim.Kill();
    victim.starts_ms = world_.now_ms() + 1;
    subscribers_.remove_if([&](const Subscriber& each) { return each.host == &victim; });
    world_.Sleep(500);
    if (world_.Chance(70)) Subscribe(victim);
  }

  void Partition(const Host& victim) {
    const int64_t span_ms = 500 + static_cast<int64_t>(world_.random().Below(8000));
    for (const Host* const host : world_.Members()) {
      if (host == &victim) continue;
      world_.Cut(victim, *host, span_ms);
      world_.Cut(*host, victim, span_ms);
    }
    subscribers_.remove_if([this](const Subscriber&) { return world_.Chance(30); });
    Subscribe(victim);
    RespClient client(world_);
    client.patience_ms = 300;
    if (!client.Ask({"PUBSUB", "NUMPAT"}).ok()) world_.Problem("a partition blocks PUBSUB");
    world_.Sleep(span_ms);
  }

  [[nodiscard]] int64_t Expected(const std::string& channel) const {
    return std::ranges::count(subscribers_, channel, &Subscriber::channel);
  }

  void ExpectCount(const Host& host, const std::string& channel, Form form) {
    RespClient client(world_);
    client.GoTo(host);
    const RespValue reply = client.AskAll({{"PUBSUB", "NUMSUB", channel}}, form).front();
    if (!reply.ok() || reply.At(1).number() != Expected(channel))
      world_.Problem("PUBSUB NUMSUB {} at host {} returns {} instead of {}", NameOf(form),
                     host.number, reply.At(1).Shown(), Expected(channel));
  }

  void ExpectPublishCount(Form form) {
    const std::string& channel = world_.Any(channels_);
    const RespValue reply = RespClient(world_).AskAll({{"PUBLISH", channel, "x"}}, form).front();
    if (!reply.ok() || reply.number() != Expected(channel))
      world_.Problem("PUBLISH {} returns {} instead of {}", NameOf(form), reply.Shown(),
                     Expected(channel));
  }

  World& world_;
  // The last channel name is too long for a broadcast, so the other nodes must fetch it.
  const Words channels_ = {"a", "b", "c", std::string(10'000, 'd')};
  std::list<Subscriber> subscribers_;
};

}  // namespace

ClusterSimulation SimulateSubscriberCounts(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kNone, trace);
  return world.Run([&] { SubscriberScenario(world).Play(); });
}

}  // namespace cloakroom
