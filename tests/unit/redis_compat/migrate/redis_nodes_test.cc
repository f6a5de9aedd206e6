#include "redis_compat/migrate/redis_nodes.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(RedisNodesTest, ClusterNodesParserFindsSlotOwnersAndEmptyPrimaries) {
  const Result<RedisNodes> known = ParseRedisNodes(
      "a :7000@17000 myself,master - 0 0 1 connected 0-99 101-16383 [5->-b]\n"
      "b ::1:7001@17001,b.example,shard-id=x master,fail - 0 0 2 disconnected 100\n"
      "c 10.0.0.3:7002@17002 slave a 0 0 1 connected\n"
      "d 10.0.0.4:7003@17003, master - 0 0 0 connected\n"
      "e 10.0.0.5:7004@17004 master,fail - 0 0 0 disconnected\n"
      "f :0@0 master,noaddr - 0 0 0 disconnected\n",
      "asked");
  ASSERT_TRUE(known) << known.error().message;
  std::string primaries;
  for (const RedisNodes::Node& node : known->nodes) primaries += node.is_primary ? node.id : "-";
  EXPECT_EQ(primaries, "ab-d-");
  EXPECT_EQ(known->nodes[0].address, (PeerAddress{"asked", 7000}));
  EXPECT_EQ(known->nodes[1].address, (PeerAddress{"::1", 7001}));
  EXPECT_EQ(known->nodes[1].hostname, "b.example");
  EXPECT_EQ(known->owners[5], 0U);
  EXPECT_EQ(known->owners[100], 1U);
}

TEST(RedisNodesTest, ClusterNodesParserExplainsInvalidInput) {
  const auto error = [](std::string_view text) {
    return ParseRedisNodes(text, "asked").error().message;
  };
  EXPECT_EQ(error("a h:1@2 master - 0 0 1 connected 0-16382\n"), "slot 16383 has no owner");
  EXPECT_EQ(error("a h:1@2 master - 0 0 1 connected 0-16384\n"),
            "CLUSTER NODES returned the invalid slots '0-16384'");
  EXPECT_EQ(error("a h@2 master - 0 0 1 connected\n"), "'h' is not a valid node address");
  EXPECT_EQ(error("a b\n"), "CLUSTER NODES returned the invalid line 'a b'");
}

}  // namespace
}  // namespace cloakroom
