// The memory figures of a keyspace, and the estimate of what a batch will need.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/collections/hash_value.h"
#include "store/collections/stream_value.h"
#include "store/keyspace/memory_plan.h"
#include "store/sessions/session_space.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr uint32_t kThreeDatabases = 3;

/// Draws writes of all kinds over a few thousand keys, small and large.
class RandomWrites {
 public:
  RandomWrites(KeyspaceLog& log, uint64_t seed) : log_(log), random_(seed) {}

  void One() {
    const auto db = static_cast<uint32_t>(random_.Below(kThreeDatabases));
    const std::string name = "key" + std::to_string(random_.Below(1500));
    const KeyRef key = log_.keys.Ref(name);
    const Entry* const entry = log_.keys.Find(db, key, log_.now);
    WriteBatch& batch = log_.batch;
    switch (random_.Below(entry == nullptr ? 4 : 12)) {
      case 0:
        return batch.PutString(db, key, Bytes(), log_.now + 1 + Small(5000));
      case 1:
        return batch.PutString(db, key, Bytes(), kNoDeadline);
      case 2:
        return AddTo(db, key, entry, ValueType::kHash);
      case 3:
        return AddTo(db, key, entry, kOthers[random_.Below(4)]);
      case 4:
      case 5:
        return batch.Delete(db, key);
      case 6:
        return batch.SetDeadline(db, key, log_.now + 1 + Small(10'000));
      case 7:
        return batch.Copy(db, key, 0, log_.keys.Ref(other_ = "copy" + std::to_string(Small(300))));
      case 8:
        return batch.Rename(db, key, 1,
                            log_.keys.Ref(other_ = "name" + std::to_string(Small(300))));
      case 9:
        if (entry->type() == ValueType::kString)
          batch.AppendString(db, key, entry->value_size(), Bytes());
        return;
      case 10:
        if (entry->type() == ValueType::kString) batch.WriteString(db, key, Small(3000), "xyz");
        return;
      default:
        return TakeFrom(db, key, *entry);
    }
  }
  SeededRandom& random() { return random_; }

 private:
  static constexpr ValueType kOthers[] = {ValueType::kSet, ValueType::kList, ValueType::kSortedSet,
                                          ValueType::kStream};

  int64_t Small(uint64_t bound) { return static_cast<int64_t>(random_.Below(bound)); }
  std::string Bytes() {
    const uint64_t size_class = random_.Below(100);
    const uint64_t most = size_class < 90 ? 300 : size_class < 99 ? 5000 : 400'000;
    return std::string(random_.Below(most), 'v');
  }
  void AddTo(uint32_t db, const KeyRef& key, const Entry* entry, ValueType type) {
    if (entry != nullptr && entry->type() != type) return log_.batch.Delete(db, key);
    std::vector<std::string> words;
    const bool integers = random_.Below(2) == 0;
    for (uint64_t n = random_.Below(20) == 0 ? 700 : 1 + random_.Below(20); n > 0; --n) {
      words.push_back(integers ? std::to_string(Small(100'000))
                               : std::string(1 + random_.Below(20), 'a' + char(Small(26))) +
                                     std::to_string(Small(900)));
      if (type == ValueType::kHash || type == ValueType::kStream)
        words.push_back(std::string(random_.Below(70), 'v'));
      if (type == ValueType::kSortedSet) words.push_back(std::to_string(10'000'000 + Small(999)));
    }
    const std::vector<std::string_view> views(words.begin(), words.end());
    if (type == ValueType::kHash)
      log_.batch.HashSet(db, key, views);
    else if (type == ValueType::kStream)
      log_.batch.StreamAdd(db, key, StreamView(entry).head().last.Next(), views);
    else if (type == ValueType::kList)
      log_.batch.ListSplice(db, key, Small(1000), Small(3), views);
    else if (type == ValueType::kSortedSet)
      log_.batch.SortedAdd(db, key, views);
    else
      log_.batch.SetAdd(db, key, views);
  }
  /// Deletes some fields of a hash, at once or by deadlines.
  void TakeFrom(uint32_t db, const KeyRef& key, const Entry& entry) {
    if (entry.type() == ValueType::kList) log_.batch.ListRemove(db, key, Small(9), Small(300));
    if (entry.type() == ValueType::kSortedSet)
      log_.batch.SortedRemoveRanks(db, key, Small(9), Small(300));
    if (entry.type() != ValueType::kHash) return;
    std::vector<std::string> fields;
    HashForEach(entry, log_.now, [&](const Element& each) {
      if (random_.Below(3) == 0) fields.emplace_back(each.name);
    });
    const std::vector<std::string_view> views(fields.begin(), fields.end());
    if (random_.Below(3) == 0) return log_.batch.HashDelete(db, key, views);
    std::vector<FieldDeadline> deadlines;
    for (const std::string_view field : views)
      deadlines.push_back({field, log_.now + 1 + Small(3000)});
    log_.batch.HashSetDeadlines(db, key, deadlines);
  }

  KeyspaceLog& log_;
  SeededRandom random_;
  std::string other_;
};

size_t DatabaseBlockBytes(const Keyspace& keys) {
  size_t bytes = 0;
  for (uint32_t db = 0; db < kThreeDatabases; ++db) bytes += keys.memory(db).block_bytes;
  return bytes;
}

size_t GoingBytes(const Keyspace& keys) {
  size_t bytes = 0;
  for (uint32_t db = 0; db < kThreeDatabases; ++db) bytes += keys.memory(db).freeing_bytes;
  return bytes;
}

void SweepAll(KeyspaceLog& log) {
  for (int i = 0; i < 100'000 && !log.keys.Sweep(log.now, 1000); ++i) {
  }
}

// Each change updates the figures. They must always equal a recount. When everything is deleted,
// they must be back at their first values.
TEST(KeyspaceMemoryTest, FiguresNeverDrift) {
  for (uint64_t seed = 1; seed <= SeedCount(2); ++seed) {
    KeyspaceLog log(kThreeDatabases, seed);
    const Table::Memory fresh = log.keys.memory();
    RandomWrites writes(log, seed);
    for (int i = 0; i < 12'000; ++i) {
      writes.One();
      log.Apply();
      log.records.clear();
      if (i % 50 == 0) {
        log.now += 20;
        (void)log.keys.Sweep(log.now, 200);
      }
      if (i % 1000 == 0) {
        ASSERT_EQ(DatabaseBlockBytes(log.keys) - GoingBytes(log.keys), log.keys.CountBlockBytes())
            << "seed " << seed << ", step " << i;
      }
    }
    log.batch.FlushAll();
    log.Apply();
    log.now += 100'000;
    SweepAll(log);
    const Table::Memory empty = log.keys.memory();
    EXPECT_EQ(empty.Total(), fresh.Total()) << "seed " << seed;
    EXPECT_EQ(empty.block_bytes, fresh.block_bytes) << "seed " << seed;
    EXPECT_EQ(log.keys.Use().used, KeyspaceLog(kThreeDatabases, seed).keys.Use().used) << seed;
    EXPECT_EQ(log.keys.Use().freeing, 0U) << "seed " << seed;
  }
}

// RoomFor bounds what a batch adds. A segment that splits, a slab's first page table or a level of
// the wheel come on top, but rarely: the sum over many writes shows that they are paid for.
TEST(KeyspaceMemoryTest, RoomForIsAnUpperBound) {
  constexpr size_t kNowAndThen = 40 << 10;
  constexpr int kFirst = 500;
  for (uint64_t seed = 1; seed <= SeedCount(2); ++seed) {
    KeyspaceLog log(kThreeDatabases, seed);
    RandomWrites writes(log, seed * 77);
    const auto counted = [&] {
      const MemoryUse use = log.keys.Use();
      return use.used - use.freeing;
    };
    for (int i = 0; i < 12'000; ++i) {
      writes.One();
      const size_t room = MemoryFor(log.keys, log.batch);
      const size_t before = counted();
      log.Apply();
      log.records.clear();
      if (i < kFirst) continue;  // tables and wheels are made
      ASSERT_LE(counted(), before + room + kNowAndThen) << "seed " << seed << ", step " << i;
      SweepAll(log);
    }
  }
}

TEST(KeyspaceMemoryTest, RoomForManySmallEntriesPaysForTheIndex) {
  KeyspaceLog log;
  size_t promised = 256 << 10;  // the wheel, the slabs' tables
  for (int i = 0; i < 50'000; ++i) {
    log.batch.PutString(0, log.keys.Ref(std::to_string(i)), "v", log.now + 1000 + i);
    promised += MemoryFor(log.keys, log.batch);
    log.Apply();
    log.records.clear();
  }
  EXPECT_LE(log.keys.Use().used, promised);
  EXPECT_GE(log.keys.Use().used, promised / 2) << "nor may it be far too much";
}

// Such writes are accepted even if no memory is left.
TEST(KeyspaceMemoryTest, WritesInPlaceNeedNoRoom) {
  KeyspaceLog log;
  log.Put("s", std::string(100, 'x'), log.now + 1000);
  log.HashSet("h", {"f", "value", "g", "other"});
  log.SetAdd("set", {"a", "b"});
  const auto net = [&] {
    const size_t bytes = MemoryFor(log.keys, log.batch);
    log.batch.Clear();
    return bytes;
  };
  log.batch.PutString(0, log.keys.Ref("s"), std::string(100, 'y'), log.now + 2000);
  EXPECT_EQ(net(), 0U);
  log.batch.PutString(0, log.keys.Ref("s"), "less", kNoDeadline);
  EXPECT_EQ(net(), 0U);
  const std::string_view field[] = {"f", "eulav"};
  log.batch.HashSet(0, log.keys.Ref("h"), field);
  EXPECT_EQ(net(), 0U);
  const std::string_view member[] = {"b", "a"};
  log.batch.SetAdd(0, log.keys.Ref("set"), member);
  EXPECT_EQ(net(), 0U);
  log.batch.Delete(0, log.keys.Ref("s"));
  EXPECT_EQ(net(), 0U);
}

// The key may have a value of another type that has expired, or that the batch deletes first. It
// must not be read as the new type.
TEST(KeyspaceMemoryTest, RoomForACollectionInPlaceOfAnotherType) {
  KeyspaceLog log;
  log.Put("k", std::string(300, '\xff'));
  const std::string value(1000, 'v');
  const std::string_view field[] = {"f", value};
  log.batch.Delete(0, log.keys.Ref("k"));
  log.batch.HashSet(0, log.keys.Ref("k"), field);
  EXPECT_GE(MemoryFor(log.keys, log.batch), 700U);
  log.Apply();
  const std::string member(3000, 'm');
  const std::string_view members[] = {member};
  log.batch.Delete(0, log.keys.Ref("k"));
  log.batch.SetAdd(0, log.keys.Ref("k"), members);
  EXPECT_GE(MemoryFor(log.keys, log.batch), 1900U);
}

constexpr size_t kLarge = 1'000'000;

class RoomPlanTest : public testing::Test {
 protected:
  void Put(std::string_view key, size_t size) {
    log.batch.PutString(0, log.keys.Ref(key), std::string(size, 'x'), kNoDeadline);
  }
  size_t Room() {
    const size_t bytes = MemoryFor(log.keys, log.batch);
    log.batch.Clear();
    return bytes;
  }
  KeyRef a() { return log.keys.Ref("a"); }

  KeyspaceLog log;
};

// Values that follow each other at one key need room for the largest.
TEST_F(RoomPlanTest, AKeyKeepsWhatWasCountedForIt) {
  for (int i = 0; i < 10; ++i) {
    Put("a", kLarge);
    log.batch.WriteString(0, a(), kLarge, "x");
    log.batch.Delete(0, a());
  }
  EXPECT_LT(Room(), kLarge * 4 / 3);
  for (int i = 0; i < 10; ++i) log.batch.AppendString(0, a(), 0, std::string(kLarge, 'x'));
  EXPECT_GE(Room(), 10 * kLarge) << "each of them adds to the one before";
}

// A batch may copy values that it has written itself. Each copy counts, but only once for each key.
TEST_F(RoomPlanTest, CopiesOfNewValuesCount) {
  const auto copy = [&](std::string_view to) { log.batch.Copy(0, a(), 0, log.keys.Ref(to)); };
  for (const char* to : {"b", "c", "d"}) copy(to);
  EXPECT_EQ(Room(), 0U) << "there is nothing to copy";
  Put("a", kLarge);
  for (const char* to : {"b", "c", "d"}) copy(to);
  const size_t four = Room();
  EXPECT_GE(four, 4 * kLarge);
  EXPECT_LT(four, 5 * kLarge);
  Put("a", kLarge);
  for (int i = 0; i < 10; ++i) copy("b");
  EXPECT_LT(Room(), 3 * kLarge);
}

TEST_F(RoomPlanTest, ARenamedValueTakesItsRoomAlong) {
  Put("a", kLarge);
  std::string from = "a";
  for (const std::string to : {"b", "c", "d", "a"}) {
    log.batch.Rename(0, log.keys.Ref(from), 0, log.keys.Ref(to));
    from = to;
  }
  EXPECT_LT(Room(), kLarge * 4 / 3);
  Put("a", kLarge);
  log.batch.Rename(0, a(), 0, log.keys.Ref("b"));
  Put("a", kLarge);
  EXPECT_GE(Room(), 2 * kLarge);
}

// A set that is stored several times, as by SUNIONSTORE, exists only once.
TEST_F(RoomPlanTest, ASetThatIsStoredAnewCountsOnce) {
  std::vector<std::string> words;
  for (int i = 0; i < 10'000; ++i) words.push_back("member" + std::to_string(i));
  const std::vector<std::string_view> members(words.begin(), words.end());
  log.batch.SetAdd(0, a(), members);
  const size_t once = Room();
  for (int i = 0; i < 10; ++i) {
    log.batch.Delete(0, a());
    log.batch.SetAdd(0, a(), members);
  }
  EXPECT_EQ(Room(), once);
}

// The size of a union with a set of the same batch is not known yet, but its largest size is.
TEST_F(RoomPlanTest, UnionsWithPlannedSetsAreBounded) {
  for (const int sets : {1, 3, 40}) {
    KeyspaceLog real;
    MemoryPlan plan(real.keys);
    std::vector<std::string> names;
    std::vector<std::string> all;
    for (int set = 0; set < sets; ++set) {
      names.push_back("set" + std::to_string(set));
      for (int i = 0; i < 100; ++i) all.push_back(std::to_string(set * 100 + i));
    }
    const std::vector<std::string_view> members(all.begin(), all.end());
    std::vector<KeyRef> sources;
    for (size_t set = 0; set < names.size(); ++set) {
      sources.push_back(real.keys.Ref(names[set]));
      real.batch.SetAdd(0, sources[set], std::span(members).subspan(set * 100, 100));
    }
    plan.Add(real.batch.bytes(), real.batch.positions());
    real.Apply();
    EXPECT_TRUE(plan.Names(0, sources[0]));
    EXPECT_FALSE(plan.Names(0, real.keys.Ref("union")));
    const size_t before = plan.bytes();
    plan.Unite(0, real.keys.Ref("union"), sources);
    const size_t used = real.keys.Use().used;
    real.batch.SetAdd(0, real.keys.Ref("union"), members);
    real.Apply();
    EXPECT_GE(plan.bytes() - before, real.keys.Use().used - used) << sets;
  }
}

// A large offset needs far more memory than the batch itself. The estimate must include that.
TEST(KeyspaceMemoryTest, RoomForAGapIsSeenBeforehand) {
  KeyspaceLog log;
  log.batch.WriteString(0, log.keys.Ref("k"), 100'000'000, "x");
  EXPECT_GE(MemoryFor(log.keys, log.batch), 100'000'001U);
  EXPECT_GE(log.batch.reach(), 100'000'001U);
  log.batch.Clear();
  EXPECT_EQ(log.batch.reach(), 0U);
  log.Put("big", std::string(1'000'000, 'x'));
  log.batch.Copy(0, log.keys.Ref("big"), 1, log.keys.Ref("k"));
  EXPECT_GE(MemoryFor(log.keys, log.batch), 1'000'000U);
  EXPECT_GE(log.batch.reach(), 1'000'000U);
}

}  // namespace
}  // namespace cloakroom
