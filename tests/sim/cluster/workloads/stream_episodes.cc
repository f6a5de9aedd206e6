#include <string>

#include "tests/sim/cluster/episode.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {

// Checks that a blocked XREAD resolves `$` only once. The awaited entry has a lower id than the
// stream had during the wait, so a reader that resolves `$` again always misses the entry.
void AwaitStreamEntry(Episode& episode) {
  World& world = episode.world;
  const std::string& key = episode.user;
  const auto is_settled = [&] {
    return world.IsWhole() && !world.IsMoving(key) && episode.failovers() == 0;
  };
  if (!is_settled() || !episode.Prepare({{"XADD", key, "5-0", "job", "old"}})) return;
  const int64_t began_ms = world.now_ms();
  RespValue read;
  bool is_added = false;
  const auto reader = [&](RespClient& client) {
    read = client.Ask({"XREAD", "BLOCK", "5000", "STREAMS", key, "$"});
  };
  const auto writer = [&](RespClient& client) {
    if (!world.Await(500, [&] { return !is_settled(); })) {
      static_cast<void>(client.Ask({"XSETID", key, "9-0"}));
      if (Host* const primary = world.PrimaryOf(key);
          primary != nullptr && world.storms() && world.Chance(30))
        MoveSlotsAway(world, *primary);
      world.SleepUpTo(2500);
      is_added = client.Ask({"XSETID", key, "5-0"}).ok();
    }
    is_added = client.Ask({"XADD", key, "6-0", "job", "new"}).ok() && is_added &&
               world.now_ms() < began_ms + 4000;
  };
  episode.Race({}, {reader, writer});
  if (!is_added || !read.ok() || episode.client.Insist({"XLEN", key}).number() != 2) return;
  world.Count("stream entries awaited");
  episode.Expect(read.At(0).At(1).At(0).At(0).text == "6-0", "a waiting XREAD returns {}",
                 read.Shown());
}

}  // namespace cloakroom
