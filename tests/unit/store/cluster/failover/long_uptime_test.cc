#include <gtest/gtest.h>

#include "store/cluster/failover/shard_message.h"

namespace cloakroom {
namespace {

// A non-voting node reports its whole uptime in failover messages, so the value can be very large.
TEST(LongUptimeTest, FailoverMessageDecodesAfterWeeksOfUptime) {
  ShardMessage message{.kind = NodeMessageKind::kQuiet};
  message.shards.push_back({.id = 0, .epoch = 1, .span_ms = TimeMs{30} * 86'400'000});
  const Result<ShardMessage> read = DecodeShardPayload(message.kind, EncodeShardPayload(message));
  ASSERT_TRUE(read.has_value());
  EXPECT_GT(read->shards[0].span_ms, 86'400'000);
}

}  // namespace
}  // namespace cloakroom
