#include "tests/sim/cluster/slow_readers.h"

#include <string>
#include <vector>

#include "redis_compat/connections/iteration.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/resp_client.h"

namespace cloakroom {
namespace {

constexpr size_t kSlowKeys = 4;
constexpr size_t kSlowMaxmemory = size_t{8} << 20;
constexpr size_t kSlowBudget = kSlowMaxmemory + (size_t{16} << 20);

std::string SlowKey(size_t index) { return "slow" + std::to_string(index % kSlowKeys); }
std::string SlowValue(size_t index) { return std::string(70'000, 'v') + SlowKey(index); }

void StallAndResume(World& world) {
  std::vector<Words> reads(1000);
  for (size_t i = 0; i < reads.size(); ++i) reads[i] = {"GET", SlowKey(i)};
  RespClient client(world);
  const std::vector<RespValue> replies = client.AskAndStall(reads, 1500, 2 * kSlowKeys);
  for (size_t i = 0; i < replies.size(); ++i) {
    if (replies[i].text == SlowValue(i))
      world.Count("late reads");
    else if (replies[i].kind == RespValue::Kind::kText || world.weather == World::Weather::kCalm)
      world.Problem("reply {} to a slow reader is {:.60}", i, replies[i].Shown());
  }
}

void WatchBuffers(World& world) {
  for (; world.is_open(); world.Sleep(1)) {
    for (Host* const host : world.Hosts(&Host::runs)) {
      if (host->shard().budget().limit() != kSlowMaxmemory)
        host->Configure("maxmemory", std::to_string(kSlowMaxmemory));
      if (const size_t bytes = host->server().iteration().client_memory().bytes();
          bytes > kSlowBudget)
        world.Problem("the clients of host {} hold {} bytes", host->number, bytes);
    }
  }
}

}  // namespace

void ReadSlowly(World& world) {
  RespClient client(world);
  for (size_t i = 0; i < kSlowKeys; ++i) client.Insist({"SET", SlowKey(i), SlowValue(i)});
  world.Spawn([&world] { WatchBuffers(world); });
  world.Spawn([&world] { UseOwnKeys(world, 0, false); });
  world.Spawn([&world] { UseSessions(world, 0, false); });
  for (int i = 0; i < 4; ++i)
    world.Spawn([&world] {
      world.SleepUpTo(1500);
      StallAndResume(world);
    });
}

}  // namespace cloakroom
