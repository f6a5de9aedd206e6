#include "store/rows/pending_eviction.h"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <tuple>

#include "store/base/check.h"
#include "store/operations/sessions/token.h"
#include "store/shard/shard.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

// Stores the input as the value of a pending eviction. If it decodes, it must survive a round trip.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  ManualClock clock;
  SeededRandom random(1);
  Shard shard(clock, random, {});
  const RowKey row = PendingEviction::KeyOfLocalLogin(KeyOfToken(IssueToken(7, random)));
  WriteBatch batch;
  row.Put(shard.keys(), std::string_view(reinterpret_cast<const char*>(data), size), batch);
  shard.Commit(batch);
  const auto first = PendingEviction::At(shard.keys(), row);
  if (!first) return 0;

  first->Put(shard.keys(), row, batch);
  shard.Commit(batch);
  const PendingEviction second = PendingEviction::At(shard.keys(), row).value_or(PendingEviction());
  CHECK(std::tie(first->ns, first->user, first->max, first->victims, first->actor) ==
        std::tie(second.ns, second.user, second.max, second.victims, second.actor));
  return 0;
}
