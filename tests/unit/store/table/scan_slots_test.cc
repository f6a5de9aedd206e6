// Scans of a table's slots, as the shards of a cluster do them together.

#include <array>
#include <set>
#include <string>

#include "store/base/slot_set.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"
#include "tests/unit/store/table/table_fixture.h"

namespace cloakroom {
namespace {

/// Tables of two shards. Each also has entries of slots that are not its own.
class ScanSlotsTest : public TableFixture {
 protected:
  static constexpr int kStepsMax = 2 * int{kSlotCount};

  static Position BySlotElsewhere(const void* /*context*/, std::string_view key) {
    return Position{SlotOf(key), HashBytes(key, 4711)};
  }

  /// Gives slots to the shards in runs of random lengths.
  void Share(SeededRandom& random) {
    own = {};
    const uint64_t longest = uint64_t{1} << random.Below(15);
    size_t shard = random.Below(2);
    for (size_t slot = 0; slot < kSlotCount; shard = 1 - shard)
      for (uint64_t length = 1 + random.Below(longest); length > 0 && slot < kSlotCount; --length)
        own[shard].set(slot++);
  }

  std::array<SlotSet, 2> own;
};

TEST_F(ScanSlotsTest, ShardsScanEverythingOnce) {
  for (uint64_t seed = 1; seed <= SeedCount(15); ++seed) {
    SeededRandom random(seed);
    Share(random);
    std::array<std::unique_ptr<Table>, 2> tables;
    std::set<std::string> wanted;
    const uint64_t count = uint64_t{1} << random.Below(14);
    for (size_t shard = 0; shard < 2; ++shard) {
      Use(BySlot);
      for (uint64_t i = 0; i < count; ++i) {
        const std::string key = std::to_string(random.Next() % (4 * count));
        Put(key, "");
        if (own[shard][SlotOf(key)]) wanted.insert(key);
      }
      tables[shard] = std::move(table);
    }
    std::set<std::string> seen;
    uint64_t cursor = 0;
    int steps = 0;
    do {
      const size_t shard = own[0][cursor >> Table::kSlotOfCursorShift] ? 0 : 1;
      const uint64_t before = cursor;
      cursor = tables[shard]->ScanSlots(own[shard], true, 0, cursor, [&](Entry& entry) {
        EXPECT_TRUE(own[shard][SlotOf(entry.key())]);
        EXPECT_TRUE(seen.insert(std::string(entry.key())).second) << "twice: " << entry.key();
      });
      ASSERT_TRUE(cursor == 0 || cursor > before) << "seed " << seed;
      ASSERT_LT(++steps, kStepsMax) << "seed " << seed;
    } while (cursor != 0);
    EXPECT_EQ(seen, wanted) << "seed " << seed;
  }
}

TEST_F(ScanSlotsTest, OneShardScansAllThatIsItsOwn) {
  for (uint64_t seed = 1; seed <= SeedCount(15); ++seed) {
    SeededRandom random(seed);
    Share(random);
    Use(BySlot);
    std::set<std::string> wanted;
    for (int i = 0; i < 3000; ++i) {
      const std::string key = std::to_string(i);
      Put(key, "");
      if (own[0][SlotOf(key)]) wanted.insert(key);
    }
    std::set<std::string> seen;
    uint64_t cursor = 0;
    do {
      cursor = table->ScanSlots(own[0], false, 0, cursor,
                                [&](Entry& entry) { seen.insert(std::string(entry.key())); });
    } while (cursor != 0);
    EXPECT_EQ(seen, wanted) << "seed " << seed;
  }
}

// Another process has the same keys at other positions. One slot has more than a segment holds.
TEST_F(ScanSlotsTest, AScanGoesOnInATableWithAnotherHash) {
  for (uint64_t seed = 1; seed <= SeedCount(15); ++seed) {
    SeededRandom random(seed);
    std::array<std::unique_ptr<Table>, 2> tables;
    std::set<std::string> unseen;
    for (size_t process = 0; process < 2; ++process) {
      Use(process == 0 ? BySlot : BySlotElsewhere);
      for (int i = 0; i < 6000; ++i) {
        const std::string key = (i % 2 == 0 ? "{large}" : "") + std::to_string(i);
        Put(key, "");
        unseen.insert(key);
      }
      tables[process] = std::move(table);
    }
    const auto see = [&](Entry& entry) { unseen.erase(std::string(entry.key())); };
    uint64_t cursor = 0;
    for (uint64_t steps = 1 + random.Below(20); steps > 0; --steps)
      cursor = tables[0]->Scan(cursor, see);  // while one shard owned everything
    size_t process = 1;
    do {
      if (random.Below(100) == 0) process = 1 - process;
      cursor = tables[process]->ScanSlots(~SlotSet(), true, process, cursor, see);
      ASSERT_LT(cursor, uint64_t{1} << 53);
    } while (cursor != 0);
    EXPECT_TRUE(unseen.empty()) << "seed " << seed << ": " << unseen.size();
  }
}

}  // namespace
}  // namespace cloakroom
