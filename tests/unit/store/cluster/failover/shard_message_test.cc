#include "store/cluster/failover/shard_message.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

TEST(ShardMessageTest, KeepsAllFields) {
  ShardMessage message{.kind = NodeMessageKind::kFenced, .run = 7, .round = 300, .version = 12};
  message.shards.push_back({.id = 0,
                            .epoch = 5,
                            .span_ms = 400,
                            .yes = true,
                            .incarnation = 0xe1,
                            .last_epoch = 4,
                            .last_sequence = 1'000'000});
  message.shards.push_back({.id = 9, .epoch = 1});
  const std::string payload = EncodeShardPayload(message);
  // A newer build may say more.
  for (const std::string later : {"", "more"}) {
    const ShardMessage read = *DecodeShardPayload(message.kind, payload + later);
    EXPECT_EQ(read.run, 7U);
    EXPECT_EQ(read.round, 300U);
    EXPECT_EQ(read.version, 12U);
    ASSERT_EQ(read.shards.size(), 2U);
    const ShardEntry& entry = read.shards[0];
    EXPECT_EQ(entry.epoch, 5U);
    EXPECT_EQ(entry.span_ms, 400);
    EXPECT_TRUE(entry.yes);
    EXPECT_EQ(entry.incarnation, 0xe1U);
    EXPECT_EQ(entry.last_epoch, 4U);
    EXPECT_EQ(entry.last_sequence, 1'000'000U);
    EXPECT_EQ(read.shards[1].id, 9U);
  }
}

TEST(ShardMessageTest, RefusesWhatIsCutOff) {
  ShardMessage message{.kind = NodeMessageKind::kLease, .run = 7};
  message.shards.push_back({.id = 0, .epoch = 5});
  const std::string payload = EncodeShardPayload(message);
  for (size_t size = 0; size < payload.size(); ++size)
    EXPECT_FALSE(DecodeShardPayload(message.kind, payload.substr(0, size)).has_value()) << size;
}

// A count that no bytes follow must not take memory.
TEST(ShardMessageTest, RefusesAnImpossibleCount) {
  std::string payload(8, '\0');
  payload.append("\0\0\xff\xff\xff\xff\x7f", 7);
  EXPECT_FALSE(DecodeShardPayload(NodeMessageKind::kLease, payload).has_value());
}

}  // namespace
}  // namespace cloakroom
