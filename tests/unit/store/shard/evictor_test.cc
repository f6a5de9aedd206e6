#include "store/shard/evictor.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/keyspace/memory_plan.h"
#include "store/op/op_reader.h"
#include "store/sessions/event_observer.h"
#include "tests/unit/store/shard/evictor_fixture.h"

namespace cloakroom {
namespace {

Shard::Reservation ReserveFor(Shard& shard, const WriteBatch& batch, size_t& reserved) {
  return shard.Reserve(MemoryLimit::kAll, MemoryFor(shard.keys(), batch), batch.positions(), 0,
                       reserved);
}

TEST_F(EvictorTest, WithoutALimitNothingGoes) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  SetPolicy(EvictionPolicy::kAllKeysLru);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_EQ(shard.keys().Size(0), size_t{kKeys});
}

TEST_F(EvictorTest, AReplicaEvictsNothing) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  options.limit_bytes = shard.Measure().Counted() - 1;
  SetPolicy(EvictionPolicy::kAllKeysLru);
  shard.BeginFollowing();
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_EQ(shard.keys().Size(0), size_t{kKeys});
}

TEST_F(EvictorTest, NoEvictionRefusesAndKeepsAll) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  const uint64_t newest = shard.log().last();
  Limit(EvictionPolicy::kNone, 0.5);
  EXPECT_TRUE(shard.budget().IsOver());
  EXPECT_FALSE(shard.FreeMemory());
  EXPECT_TRUE(shard.evictor().IsStuck());
  EXPECT_EQ(shard.keys().Size(0), size_t{kKeys});
  EXPECT_EQ(shard.log().last(), newest);
  shard.SetMemoryOptions({});
  EXPECT_FALSE(shard.evictor().IsStuck());
}

// The approximation of LRU must keep nearly all keys that were used lately.
TEST_F(EvictorTest, LruKeepsTheHalfThatIsUsed) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  for (int second = 0; second < 20; ++second) {
    Advance(1000);
    for (int i = 0; i < kKeys / 2; ++i)
      if (i % 20 == second) Use("k" + std::to_string(i));
  }
  Limit(EvictionPolicy::kAllKeysLru, 0.55);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_TRUE(WithinLimit());
  EXPECT_GT(Count("k", 0, kKeys / 2), kKeys / 2 * 0.95);
  EXPECT_EQ(shard.evictor().counters().evicted_keys, kKeys - shard.keys().Size(0));
}

TEST_F(EvictorTest, LfuKeepsWhatIsUsedOften) {
  SetPolicy(EvictionPolicy::kAllKeysLfu);
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  for (int i = 0; i < kKeys / 2; ++i) Use("k" + std::to_string(i), 50);
  for (int i = kKeys / 2; i < kKeys; ++i) Use("k" + std::to_string(i), 1);  // last of all
  Limit(EvictionPolicy::kAllKeysLfu, 0.55);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_TRUE(WithinLimit());
  EXPECT_GT(Count("k", 0, kKeys / 2), kKeys / 2 * 0.95);
}

// Volatile policies evict only keys with a deadline. When these are gone, writes are refused.
TEST_F(EvictorTest, VolatilePoliciesLeaveKeysWithoutDeadline) {
  for (const EvictionPolicy policy :
       {EvictionPolicy::kVolatileLru, EvictionPolicy::kVolatileLfu, EvictionPolicy::kVolatileRandom,
        EvictionPolicy::kVolatileTtl}) {
    shard.SetMemoryOptions({});
    batch.FlushAll();
    shard.Commit(batch);
    while (!shard.Sweep(1000)) {
    }
    for (int i = 0; i < kKeys; ++i) Put("stays" + std::to_string(i));
    for (int i = 0; i < kKeys / 4; ++i) Put("goes" + std::to_string(i), 1'000'000);
    Limit(policy, 0.9);
    EXPECT_TRUE(shard.FreeMemory());
    EXPECT_TRUE(WithinLimit());
    EXPECT_EQ(Count("stays", 0, kKeys), size_t{kKeys});
    const size_t left = Count("goes", 0, kKeys / 4);
    EXPECT_GT(left, 0U);
    EXPECT_LT(left, size_t{kKeys / 4});
    Limit(policy, 0.5);
    EXPECT_FALSE(shard.FreeMemory());
    EXPECT_EQ(Count("stays", 0, kKeys), size_t{kKeys});
    EXPECT_EQ(shard.keys().SizeWithDeadline(0), 0U);
    EXPECT_TRUE(shard.evictor().IsStuck());
  }
}

// The evictor must find a few such keys among many others, without a look at each of them.
TEST_F(EvictorTest, FindsTheFewWithADeadline) {
  for (int i = 0; i < 5 * kKeys; ++i) Put("stays" + std::to_string(i));
  for (int i = 0; i < 10; ++i) Put("goes" + std::to_string(i), 1000 + 90'000 * i);
  options.limit_bytes = shard.Measure().Counted() - 3 * kValueBytes;
  SetPolicy(EvictionPolicy::kVolatileLru);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_TRUE(WithinLimit());
  EXPECT_EQ(shard.keys().Size(0), shard.keys().SizeWithDeadline(0) + 5 * kKeys);
  EXPECT_GE(shard.keys().SizeWithDeadline(0), 4U);
  EXPECT_LE(shard.keys().SizeWithDeadline(0), 8U);
}

TEST_F(EvictorTest, TtlTakesTheNearestDeadlines) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i), 100'000 + 1000 * i);
  Limit(EvictionPolicy::kVolatileTtl, 0.55, 10);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_GT(Count("k", kKeys / 2, kKeys), kKeys / 2 * 0.95);
}

TEST_F(EvictorTest, RandomTakesFromAllDatabases) {
  for (int i = 0; i < kKeys / 4; ++i) Put("k" + std::to_string(i));
  for (int i = 0; i < kKeys / 4; ++i) Put("k" + std::to_string(i), 0, 3);
  Limit(EvictionPolicy::kAllKeysRandom, 0.5);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_TRUE(WithinLimit());
  const auto first = static_cast<double>(shard.keys().Size(0));
  const auto second = static_cast<double>(shard.keys().Size(3));
  EXPECT_NEAR(first, second, kKeys / 20.0);
}

// Two databases have a key of the same name. The unused one must be evicted.
TEST_F(EvictorTest, LruLooksAtAllDatabases) {
  for (int i = 0; i < kKeys / 2; ++i) Put("k" + std::to_string(i), 0, 5);
  Advance(60'000);
  for (int i = 0; i < kKeys / 2; ++i) Put("k" + std::to_string(i));
  Limit(EvictionPolicy::kAllKeysLru, 0.6);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_GT(Count("k", 0, kKeys / 2), kKeys / 2 * 0.97);
}

// A key in the pool of candidates may have been used since. Then it must stay.
TEST_F(EvictorTest, AUseTakesAKeyOutOfThePool) {
  for (int i = 0; i < 100; ++i) Put("k" + std::to_string(i));
  Advance(100'000);
  Limit(EvictionPolicy::kAllKeysLru, 0.9, 64);
  EXPECT_TRUE(shard.FreeMemory());
  std::vector<std::string> used;
  for (int i = 0; i < 100; ++i)
    if (Has("k" + std::to_string(i))) used.push_back("k" + std::to_string(i));
  used.resize(used.size() / 2);
  for (const std::string& key : used) Use(key);
  Limit(EvictionPolicy::kAllKeysLru, 0.6, 64);
  EXPECT_TRUE(shard.FreeMemory());
  for (const std::string& key : used) EXPECT_TRUE(Has(key)) << key;
}

// Each eviction is a record with a delete, so that replicas delete the same keys.
TEST_F(EvictorTest, EvictionsAreLogged) {
  for (int i = 0; i < 100; ++i) Put("k" + std::to_string(i));
  const uint64_t before = shard.log().last();
  Limit(EvictionPolicy::kAllKeysLru, 0.8);
  EXPECT_TRUE(shard.FreeMemory());
  const size_t gone = 100 - shard.keys().Size(0);
  EXPECT_EQ(shard.log().last() - before, gone);
  size_t deletes = 0;
  shard.log().Read(before + 1, [&](const RecordHeader&, std::string_view ops) {
    OpReader reader(ops);
    for (Op op; reader.Next(op);) {
      EXPECT_EQ(op.kind, OpKind::kDelete);
      EXPECT_FALSE(Has(std::string(op.key)));
      ++deletes;
    }
  });
  EXPECT_EQ(deletes, gone);
}

// Expired keys are removed first. They count as expired, not as evicted.
TEST_F(EvictorTest, TheDeadGoFirst) {
  for (int i = 0; i < 200; ++i) Put("dead" + std::to_string(i), 10);
  for (int i = 0; i < 200; ++i) Put("live" + std::to_string(i));
  Advance(10);
  Limit(EvictionPolicy::kAllKeysLru, 0.8, 10);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_EQ(Count("live", 0, 200), 200U);
  EXPECT_EQ(shard.evictor().counters().evicted_keys, 0U);
  EXPECT_GT(shard.keys().counters().expired_keys, 0U);
}

// A limit lowered far below what is used is reached in slices: a turn takes no longer than
// maxmemory-eviction-tenacity allows, here 500 us, and each goes on where the last one ended.
TEST_F(EvictorTest, ALoweredLimitIsReachedInSlices) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  options.limit_bytes = shard.Measure().Used() / 4;
  options.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 10};
  shard.SetMemoryOptions(options);
  clock.tick = 100;
  shard.BeginIteration();
  const int64_t began_us = clock.MonotonicUs();
  EXPECT_TRUE(shard.FreeMemory()) << "writes go on meanwhile";
  EXPECT_LE(clock.MonotonicUs() - began_us, 1000);
  EXPECT_TRUE(shard.budget().IsOver());
  EXPECT_GT(shard.evictor().ExceededUs(), 0);
  const size_t after_one = shard.keys().Size(0);
  EXPECT_LT(after_one, size_t{kKeys});
  EXPECT_GT(after_one, size_t{kKeys / 2});
  EXPECT_TRUE(shard.FreeMemory()) << "the turn's time is up";
  EXPECT_GE(shard.keys().Size(0), after_one - 32);
  int turns = 0;
  for (bool more = true; more && turns < 1000; ++turns) {
    shard.BeginIteration();
    more = !shard.Sweep(1000);
  }
  EXPECT_TRUE(WithinLimit());
  EXPECT_GT(turns, 10);
  EXPECT_EQ(shard.evictor().ExceededUs(), 0);
  EXPECT_GT(shard.evictor().counters().exceeded_us, 0);
}

// Any check of the memory ends the time over the limit, even if nothing was evicted.
TEST_F(EvictorTest, TheTimeOverTheLimitEndsWhenMemoryFits) {
  for (int i = 0; i < 100; ++i) Put("k" + std::to_string(i));
  Limit(EvictionPolicy::kNone, 0.5);
  EXPECT_FALSE(shard.FreeMemory());
  Advance(10);
  EXPECT_GE(shard.evictor().ExceededUs(), 10'000);
  for (int i = 0; i < 100; ++i) batch.Delete(0, shard.keys().Ref("k" + std::to_string(i)));
  shard.Commit(batch);
  Advance(0);
  EXPECT_EQ(shard.evictor().ExceededUs(), 0);
  const int64_t exceeded_us = shard.evictor().counters().exceeded_us;
  EXPECT_GE(exceeded_us, 10'000);
  Advance(1000);
  EXPECT_EQ(shard.evictor().counters().exceeded_us, exceeded_us);
}

// A write that comes while the limit is still exceeded frees at least what it takes.
TEST_F(EvictorTest, MemoryDoesNotGrowWhileItIsOverTheLimit) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  options.limit_bytes = shard.Measure().Used() / 4;
  options.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 0};
  shard.SetMemoryOptions(options);
  clock.tick = 10;
  size_t most = shard.Measure().Counted();
  for (int i = 0; i < 200; ++i) {
    batch.PutString(0, shard.keys().Ref("new" + std::to_string(i)), std::string(1000, 'n'), 0);
    size_t reserved = 0;
    const Shard::Reservation room = ReserveFor(shard, batch, reserved);
    EXPECT_NE(room, Shard::Reservation::kNo);
    shard.Commit(batch);
    EXPECT_LE(shard.Measure().Counted(), most + 6000) << "but for a segment that splits";
    most = std::min(most, shard.Measure().Counted());
  }
}

// A large batch waits several turns until enough is evicted. Other commands must not use that room.
TEST_F(EvictorTest, ALargeBatchWaitsForItsRoom) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  options.limit_bytes = shard.Measure().Used() + 10'000;
  options.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 1};
  shard.SetMemoryOptions(options);
  clock.tick = 10;
  WriteBatch large;
  large.PutString(0, shard.keys().Ref("large"), std::string(400'000, 'l'), 0);
  size_t reserved = 0;
  ASSERT_EQ(ReserveFor(shard, large, reserved), Shard::Reservation::kLater);
  EXPECT_GE(reserved, 400'000U);
  int turns = 0;
  for (bool waits = true; waits && turns < 1000; ++turns) {
    Advance(1);
    batch.PutString(0, shard.keys().Ref("small" + std::to_string(turns)),
                    std::string(kValueBytes, 's'), 0);
    size_t small_reserved = 0;
    ASSERT_NE(ReserveFor(shard, batch, small_reserved), Shard::Reservation::kNo);
    shard.Commit(batch);
    waits = shard.ContinueEvictingFor(MemoryLimit::kAll, reserved);
  }
  EXPECT_GT(turns, 3);
  EXPECT_LT(turns, 1000);
  EXPECT_EQ(ReserveFor(shard, large, reserved), Shard::Reservation::kYes);
  shard.Commit(large);
  EXPECT_TRUE(WithinLimit());
}

// Room that is kept for a command which never comes back is given to others.
TEST_F(EvictorTest, ReservedRoomIsReleasedInTheEnd) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  options.limit_bytes = shard.Measure().Used() + 10'000;
  options.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 1};
  shard.SetMemoryOptions(options);
  clock.tick = 10;
  WriteBatch large;
  large.PutString(0, shard.keys().Ref("large"), std::string(400'000, 'l'), 0);
  size_t reserved = 0;
  ASSERT_EQ(ReserveFor(shard, large, reserved), Shard::Reservation::kLater);
  EXPECT_GT(shard.Measure().promised(), 0U);
  Advance(1000);
  EXPECT_EQ(shard.Measure().promised(), 0U);
}

// A batch that could not fit into an empty shard must not empty this one.
TEST_F(EvictorTest, WhatCanNeverFitEvictsNothing) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  Limit(EvictionPolicy::kAllKeysLru, 1.1);
  batch.PutString(0, shard.keys().Ref("huge"), std::string(options.limit_bytes, 'h'), 0);
  size_t reserved = 0;
  EXPECT_EQ(ReserveFor(shard, batch, reserved), Shard::Reservation::kNo);
  EXPECT_EQ(shard.keys().Size(0), size_t{kKeys});
}

// A large collection that was evicted is freed in slices. Until then it is used, but no reason to
// evict more.
TEST_F(EvictorTest, MemoryThatIsBeingFreedEvictsNothing) {
  std::vector<std::string> members;
  for (int i = 0; i < 20'000; ++i) members.push_back("member" + std::to_string(i));
  const std::vector<std::string_view> views(members.begin(), members.end());
  batch.SetAdd(0, shard.keys().Ref("set"), views);
  shard.Commit(batch);
  Advance(60'000);
  for (int i = 0; i < 60; ++i) Put("k" + std::to_string(i));
  Limit(EvictionPolicy::kAllKeysLru, 0.5, 64);  // the samples cover all keys
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_FALSE(Has("set"));
  EXPECT_EQ(Count("k", 0, 60), 60U);
  EXPECT_GT(shard.Measure().Used(), options.limit_bytes);
  while (!shard.Sweep(1000)) {
  }
  EXPECT_LT(shard.Measure().Used(), options.limit_bytes);
  EXPECT_EQ(Count("k", 0, 60), 60U);
}

// A command that needs memory must not lose the very key that it works on.
TEST_F(EvictorTest, KeysOfTheRunningCommandStay) {
  for (const EvictionPolicy policy :
       {EvictionPolicy::kAllKeysLru, EvictionPolicy::kAllKeysLfu, EvictionPolicy::kAllKeysRandom}) {
    Put("own");
    Advance(60'000);
    for (int i = 0; i < 200; ++i) Put("k" + std::to_string(i));
    const Position own = shard.keys().Ref("own").position;
    shard.evictor().ProtectNone();
    shard.evictor().Protect({&own, 1});
    Limit(policy, 0.1);
    EXPECT_TRUE(shard.FreeMemory());
    EXPECT_TRUE(Has("own"));
    Limit(policy, 0);
    EXPECT_FALSE(shard.FreeMemory());
    EXPECT_EQ(shard.keys().Size(0), 1U);
    EXPECT_TRUE(Has("own"));
    options.limit_bytes = 0;
    SetPolicy(policy);
  }
}

class EndCounter final : public EventObserver {
 public:
  void KeyExpired(uint32_t, std::string_view key) override { expired.emplace_back(key); }
  void FieldsExpired(uint32_t, std::string_view, bool) override {}
  void KeyEvicted(uint32_t, std::string_view key) override { evicted.emplace_back(key); }
  void SessionChanged(std::string_view, const SessionHandle&, SessionChange) override {}

  std::vector<std::string> expired;
  std::vector<std::string> evicted;
};

// The observer gets each evicted key once. A key that had expired before is reported as expired.
TEST_F(EvictorTest, EvictedKeysAreReported) {
  for (int i = 0; i < kKeys; ++i) Put("k" + std::to_string(i));
  for (int i = 0; i < 100; ++i) Put("dead" + std::to_string(i), 5);
  Advance(5);
  EndCounter counter;
  shard.keys().set_event_observer(&counter);
  Limit(EvictionPolicy::kAllKeysLru, 0.8);
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_EQ(counter.evicted.size(), shard.evictor().counters().evicted_keys);
  EXPECT_GT(counter.evicted.size(), 100U);
  for (const std::string& key : counter.evicted) {
    EXPECT_FALSE(Has(key)) << key;
    EXPECT_EQ(key[0], 'k');
  }
  EXPECT_FALSE(counter.expired.empty());
  for (const std::string& key : counter.expired) EXPECT_EQ(key.substr(0, 4), "dead");
  shard.keys().set_event_observer(nullptr);
}

}  // namespace
}  // namespace cloakroom
