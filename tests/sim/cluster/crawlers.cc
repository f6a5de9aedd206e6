#include "tests/sim/cluster/crawlers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "store/shard/shard.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {
namespace {

class Crawlers {
 public:
  explicit Crawlers(World& world) : world_(world), client_(world) {}

  void Direct() {
    Bootstrap(world_, 2 * (world_.replicas + 1));
    Limit("3mb");  // The shards' shares follow their memory, so this may move slots.
    world_.Sleep(3000);
    AwaitLevel();
    Visit();
    Flood();
    FailOver();
    Flood();
    MoveSlots();
    Flood();
    CompareCopies();
    world_.closes = true;
  }

 private:
  [[nodiscard]] std::string NewId() { return fmt::format("a-session-id-{:020}", ++ids_); }
  [[nodiscard]] Words Put(const std::string& id) const {
    return {"SESSION.PUT", "site", id, "", "IDLE", "3600", "FIELDS", "1", "page", page_};
  }

  void AwaitLevel() {
    const auto is_level = [this] {
      return world_.IsWhole() && world_.topology().shards.size() == 2 &&
             std::ranges::all_of(world_.Members(), [](Host* host) {
               return host->server().control().cluster->moves().slots == 0;
             });
    };
    if (!world_.Await(60'000, is_level)) world_.Problem("the cluster does not become whole");
  }

  void Limit(const std::string& maxmemory) {
    for (Host* const host : world_.Hosts(&Host::runs)) {
      host->Configure("pack-after", "0");
      host->Configure("maxmemory", maxmemory);
    }
  }

  void SkipTime(TimeMs span_ms) {
    for (Host* const host : world_.Hosts(&Host::serves))
      host->server().dispatcher().executor().AdvanceTime(span_ms);
    world_.Sleep(500);
  }

  /// The last read comes too soon after a write to be logged as an extension.
  void Visit() {
    for (int i = 0; i < 30; ++i) client_.Insist(Put(visitors_.emplace_back(NewId())));
    SkipTime(40 * kSecondMs);
    for (const std::string& id : visitors_) client_.Insist(Put(id));
    SkipTime(25 * kSecondMs);
    for (const std::string& id : visitors_) client_.Insist({"SESSION.GET", id});
  }

  void Flood() {
    Limit("3mb");
    const std::string first = NewId();
    client_.Insist(Put(first));
    for (int round = 0; round < 40 && world_.good(); ++round) {
      const std::string form = NewId();
      std::vector<Words> commands = {Put(form)};
      for (int i = 0; i < 50; ++i) commands.push_back(Put(NewId()));
      // Half of these logins go to the other shard.
      commands.push_back({"SESSION.ROTATE", form, "USER", fmt::format("user{}", ids_)});
      for (const RespValue& reply : client_.AskAll(commands))
        if (!reply.ok()) world_.Problem("a write in a flood gets {}", reply.Shown());
    }
    if (Lives(first)) world_.Problem("the flood has not evicted its oldest session");
    for (const std::string& id : visitors_)
      if (!Lives(id)) world_.Problem("{} was evicted, although it was used", id);
    for (Host* const host : world_.Hosts(&Host::serves))
      if (const MemoryBudget& budget = host->shard().budget(); budget.Excess() > budget.limit() / 8)
        world_.Problem("host {} exceeds maxmemory by {} bytes", host->number, budget.Excess());
  }

  [[nodiscard]] bool Lives(const std::string& id) {
    return !client_.Insist({"SESSION.GET", id, "NODATA", "NOTOUCH"}).is_null();
  }

  void FailOver() {
    Host* const primary = world_.PrimaryOf(world_.Any(visitors_));
    if (primary == nullptr) return world_.Problem("a shard has no primary");
    world_.Sleep(100);
    primary->Kill();
    primary->starts_ms = world_.now_ms() + 3000;
    world_.Sleep(3500);
    AwaitLevel();
  }

  /// A full shard takes no slots, so the limit is lifted meanwhile.
  void MoveSlots() {
    Limit("0");
    const std::vector<SlotRange> before = world_.topology().slots;
    client_.Insist({"CLUSTER", "REWEIGH", std::to_string(world_.topology().shards[0].id), "2"});
    if (!world_.Await(30'000, [&] { return world_.topology().slots != before; }))
      world_.Problem("no slot moves");
    AwaitLevel();
  }

  void CompareCopies() {
    const auto are_equal = [this](const TopologyShard& shard) {
      std::set<std::string> digests;
      for (const ShardReplica& copy : shard.replicas) {
        client_.GoTo(*world_.HostOf(copy.node));
        digests.insert(client_.Ask({"DEBUG", "DIGEST"}).text);
      }
      return digests.size() == 1;
    };
    const Topology topology = world_.topology();
    if (!world_.Await(5000, [&] { return std::ranges::all_of(topology.shards, are_equal); }))
      world_.Problem("the copies of a shard differ");
  }

  World& world_;
  RespClient client_;
  const std::string page_ = std::string(6000, '#');
  std::vector<std::string> visitors_;
  uint64_t ids_ = 0;
};

}  // namespace

ClusterSimulation SimulateCrawlers(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kNone, trace);
  return world.Run([&world] { Crawlers(world).Direct(); });
}

}  // namespace cloakroom
