#include "store/cluster/slots/origin_writer.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/unit/store/merge/two_shards.h"

namespace cloakroom {
namespace {

class OriginWriterTest : public testing::Test {
 protected:
  OriginWriterTest() { shard.KeepOrigin(); }

  /// Returns whether a record was made.
  bool Write(const Topology& topology, bool is_whole = false) {
    const uint64_t before = shard.newest().sequence;
    WriteOrigin(shard, 1, topology, [is_whole](ShardId /*from*/) { return is_whole; });
    return shard.newest().sequence != before;
  }
  [[nodiscard]] Topology Written() const {
    return (*DecodeTopology(std::string(shard.keys().origin())))->topology;
  }

  ManualClock clock;
  SeededRandom random{1};
  Shard shard{clock, random, {}};
};

TEST_F(OriginWriterTest, OnlyWhatARecoveryNeedsMakesARecord) {
  EXPECT_TRUE(Write(TwoShards(1, 200)));
  EXPECT_FALSE(Write(TwoShards(2, 200)));
  Topology next = TwoShards(3, 100);
  EXPECT_TRUE(Write(next));
  next.settings["user:ana"] = "on";
  EXPECT_TRUE(Write(next));
  ++next.cluster;
  EXPECT_TRUE(Write(next));
  EXPECT_EQ(Written(), next);
}

TEST_F(OriginWriterTest, ATransferIsNamedWhileItIsWhole) {
  const Topology moving = Handing(TwoShards(1, 200), 100);
  Write(moving);
  EXPECT_EQ(Written(), TwoShards(1, 200));
  Write(moving, true);
  EXPECT_EQ(Written(), moving);
  Write(moving);
  EXPECT_EQ(Written(), TwoShards(1, 200));
}

// Otherwise a later merge would leave out what was written to the slots of other shards.
TEST_F(OriginWriterTest, AChangeOutsideOfAClusterRemovesTheOrigin) {
  Write(TwoShards(1, 200));
  Shard alone(clock, random, {});
  WriteBatch batch;
  batch.SetOrigin(shard.keys().origin());
  alone.Commit(batch);
  for (Shard* const each : {&shard, &alone}) {
    ASSERT_NE(each->keys().origin(), "");
    batch.FlushAll();
    each->Commit(batch);
  }
  EXPECT_NE(shard.keys().origin(), "");
  EXPECT_EQ(alone.keys().origin(), "");
}

}  // namespace
}  // namespace cloakroom
