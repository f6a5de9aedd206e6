#include "store/rdb/dump_scan.h"

#include <gtest/gtest.h>

#include <string>

#include "store/rdb/rdb_import.h"
#include "store/rdb/rdb_reader.h"
#include "tests/support/keyspace_dump.h"
#include "tests/support/keyspace_player.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

Result<KeyspaceDump> ImportDump(std::string_view file, TimeMs now) {
  Keyspace keys(KeyspacePlayer::kDatabases, 7);
  uint64_t sequence = 0;
  RdbImport import(keys, {.now = now}, [&](WriteBatch& batch) -> Result<void> {
    keys.Apply({.sequence = ++sequence, .epoch = 1, .time_ms = now}, batch.bytes());
    batch.Clear();
    return {};
  });
  RdbReader reader(import);
  TRY_VOID(reader.Feed(file));
  TRY_VOID(reader.Finish());
  TRY_VOID(import.Finish());
  return DumpKeyspace(keys, now);
}

// Changes have large values handed out amid others, and a dump file must keep each in one piece.
TEST(DumpScanTest, TheFileIsTheStateOfItsBeginningWhateverChanges) {
  for (uint64_t seed = 1; seed <= SeedCount(20); ++seed) {
    KeyspacePlayer player(seed);
    player.large_bytes = 200'000;
    player.whole_every = 300;
    for (int i = 0; i < 300; ++i) player.Step();
    KeyspaceLog& log = player.log;
    const TimeMs time = log.now;
    const KeyspaceDump expected = DumpKeyspace(log.keys, time);
    DumpScan scan(log.keys, {.sequence = log.records.size(), .epoch = 1, .time_ms = time},
                  {.redis_version = "7.0.15",
                   .dialect = seed % 2 == 0 ? RdbDialect::kRedis : RdbDialect::kValkey});
    std::string file;
    while (!scan.scanned() || scan.pending_bytes() > 0) {
      if (!scan.scanned())
        for (uint64_t i = 0; i < seed % 4; ++i) player.Step();
      scan.Step(1);
      if (scan.scanned() || scan.pending_bytes() >= seed * 50'000) file += scan.Take();
    }
    const Result<KeyspaceDump> found = ImportDump(file, time);
    ASSERT_TRUE(found) << "seed " << seed << ": " << found.error().message;
    ASSERT_TRUE(*found == expected) << "seed " << seed;
  }
}

// A shard has keys of other slots while they arrive, and after they have left.
TEST(DumpScanTest, TheFileOfAShardHasOnlyItsOwnSlots) {
  KeyspaceLog log;
  SlotSet own;
  for (int number = 0; number < 20; ++number) {
    const std::string tag = "{" + std::to_string(number) + "}";
    log.Put(tag + "small", "x");
    log.Put(tag + "large", std::string(300'000, static_cast<char>('a' + number)));
    for (int i = 0; i < 600; ++i) log.SetAdd(tag + "set", {tag + std::to_string(i)});
    own[SlotOf(tag)] = number % 3 == 0;
  }
  log.keys.SetOwnSlots(&own, nullptr);
  const KeyspaceDump expected = DumpKeyspace(log.keys, log.now);
  ASSERT_EQ(expected[0].size(), 21U);
  DumpScan scan(log.keys, {.sequence = log.records.size(), .epoch = 1, .time_ms = log.now},
                {.redis_version = "7.0.15"});
  own.reset();  // slots that leave later stay in the file
  std::string file;
  ASSERT_TRUE(scan.WriteAll([&file](std::string_view piece) -> Result<void> {
    file += piece;
    return {};
  }));
  const Result<KeyspaceDump> found = ImportDump(file, log.now);
  ASSERT_TRUE(found) << found.error().message;
  EXPECT_TRUE((*found)[0] == expected[0]);
}

// Without changes, nothing may pile up behind a large value: the dump would be given up.
TEST(DumpScanTest, LargeValuesLeaveAsTheyAreScanned) {
  KeyspaceLog log;
  for (int key = 0; key < 8; ++key) {
    log.Put("string" + std::to_string(key), std::string(1 << 20, 'x'));
    for (int i = 0; i < 600; ++i)
      log.SetAdd("set" + std::to_string(key), {"m" + std::to_string(i)});
  }
  DumpScan scan(log.keys, {.sequence = log.records.size(), .epoch = 1, .time_ms = log.now},
                {.redis_version = "7.0.15"});
  while (!scan.scanned()) {
    scan.Step(16);
    ASSERT_LT(scan.MemoryBytes(), 512U << 10);
    while (scan.pending_bytes() > 0) static_cast<void>(scan.Take());
  }
}

}  // namespace
}  // namespace cloakroom
