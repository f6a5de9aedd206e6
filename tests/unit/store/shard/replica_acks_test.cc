#include "store/shard/replica_acks.h"

#include <gtest/gtest.h>

#include <vector>

namespace cloakroom {
namespace {

void Note(ReplicaAcks& acks, uint64_t epoch, std::vector<uint64_t> applied) {
  acks.Record(epoch, applied);
}

TEST(ReplicaAcksTest, CountsReplicasThatHaveARecord) {
  ReplicaAcks acks;
  EXPECT_EQ(acks.CountAt(1, 1), 0U);
  Note(acks, 1, {3, 9, 5});
  EXPECT_EQ(acks.CountAt(1, 3), 3U);
  EXPECT_EQ(acks.CountAt(1, 5), 2U);
  EXPECT_EQ(acks.CountAt(1, 6), 1U);
  EXPECT_EQ(acks.CountAt(1, 10), 0U);
}

// A reply may be looked at only after the connection that brought the acknowledgement has ended.
TEST(ReplicaAcksTest, AReachedCountRemainsAfterADisconnect) {
  ReplicaAcks acks;
  Note(acks, 1, {7, 8});
  Note(acks, 1, {});
  EXPECT_EQ(acks.CountAt(1, 7), 2U);
  Note(acks, 1, {9});
  EXPECT_EQ(acks.CountAt(1, 9), 1U);
  EXPECT_EQ(acks.CountAt(1, 8), 1U) << "never two at one time";
}

// Records of another primary have the same numbers.
TEST(ReplicaAcksTest, EachEpochCountsForItself) {
  ReplicaAcks acks;
  Note(acks, 1, {7});
  EXPECT_EQ(acks.CountAt(2, 7), 0U);
  Note(acks, 2, {5});
  EXPECT_EQ(acks.CountAt(2, 7), 0U);
  EXPECT_EQ(acks.CountAt(2, 5), 1U);
}

}  // namespace
}  // namespace cloakroom
