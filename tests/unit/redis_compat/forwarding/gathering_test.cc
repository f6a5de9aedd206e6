#include "redis_compat/forwarding/gathering.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

/// How the replies to a command are merged. `name` is its full name.
const Routing& MergeOf(std::string_view name) {
  Registry registry;
  RegisterAllModules(registry);
  const std::string_view words[] = {name.substr(0, name.find('|')),
                                    name.substr(name.find('|') + 1)};
  return registry.Resolve(Args(words))->spec->routing;
}

/// The client's reply if the shards give these replies.
std::string Gathered(std::string_view command, const std::vector<std::string>& replies) {
  Gathering gathering(MergeOf(command), 0, false);
  uint32_t shard = 0;
  for (const std::string& reply : replies) {
    const size_t part = gathering.Expect(shard++);
    gathering.Append(part, reply.substr(0, 2));
    gathering.Append(part, std::string_view(reply).substr(std::min<size_t>(reply.size(), 2)));
    gathering.End(part);
  }
  EXPECT_TRUE(gathering.done());
  return gathering.Reply();
}

std::string Listed(int64_t seen) {
  return "*4\r\n$6\r\nhandle\r\n$2\r\n" + std::to_string(seen) +
         "\r\n$4\r\nseen\r\n:" + std::to_string(seen) + "\r\n";
}

TEST(GatheringTest, NumbersAddUp) {
  EXPECT_EQ(Gathered("dbsize", {":3\r\n", ":0\r\n", ":39\r\n"}), ":42\r\n");
  EXPECT_EQ(Gathered("publish", {":1\r\n", ":2\r\n"}), ":3\r\n");
}

TEST(GatheringTest, WaitAnswersWhatAllShardsHave) {
  EXPECT_EQ(Gathered("wait", {":2\r\n", ":1\r\n", ":3\r\n"}), ":1\r\n");
}

TEST(GatheringTest, ListsAreJoined) {
  EXPECT_EQ(Gathered("keys", {"*1\r\n$1\r\na\r\n", "*0\r\n", "*2\r\n$1\r\nb\r\n$1\r\nc\r\n"}),
            "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
  EXPECT_EQ(
      Gathered("session.namespaces", {"*1\r\n$3\r\nweb\r\n", "*2\r\n$3\r\napi\r\n$3\r\nweb\r\n"}),
      "*2\r\n$3\r\napi\r\n$3\r\nweb\r\n");
}

TEST(GatheringTest, ValuesHaveTheOrderOfTheirKeys) {
  Gathering gathering(MergeOf("mget"), 0, false);
  const size_t odd = gathering.Expect(0, {1, 3});
  const size_t even = gathering.Expect(1, {0, 2});
  gathering.Append(odd, "*2\r\n$1\r\nb\r\n$-1\r\n");
  gathering.End(odd);
  EXPECT_FALSE(gathering.done());
  gathering.Append(even, "*2\r\n$1\r\na\r\n$1\r\nc\r\n");
  gathering.End(even);
  EXPECT_EQ(gathering.Reply(), "*4\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n$-1\r\n");
}

TEST(GatheringTest, RefusalDoesNotHideAnUncertainPart) {
  EXPECT_EQ(Gathered("mset", {"-OOM full\r\n", "-UNCERTAIN lost\r\n"}), "-UNCERTAIN lost\r\n");
}

// The session may have been updated in the shard without replicas, and have moved since.
TEST(GatheringTest, AConflictDoesNotHideAnUnconfirmedPart) {
  EXPECT_EQ(Gathered("session.update", {":0\r\n", "-VERCONFLICT 2\r\n", "-NOREPLICAS none\r\n"}),
            "-PARTIAL Some shards have answered, but shard 2 replied: NOREPLICAS none\r\n");
  EXPECT_EQ(Gathered("session.update", {"-VERCONFLICT 2\r\n", "-NOREPLICAS none\r\n"}),
            "-NOREPLICAS none\r\n");
}

TEST(GatheringTest, AShardThatFailsIsNamed) {
  EXPECT_EQ(Gathered("dbsize", {":3\r\n", "-CLUSTERDOWN gone\r\n"}),
            "-PARTIAL Some shards have answered, but shard 1 replied: CLUSTERDOWN gone\r\n");
  EXPECT_EQ(Gathered("dbsize", {"-NOAUTH\r\n", "-NOAUTH\r\n"}), "-NOAUTH\r\n");
  EXPECT_EQ(Gathered("script|kill", {"-NOTBUSY\r\n", "+OK\r\n"}), "+OK\r\n");
}

TEST(GatheringTest, AShardThatIsRemovedDoesNotCount) {
  Gathering gathering(MergeOf("dbsize"), 0, false);
  const size_t first = gathering.Expect(0);
  gathering.Drop(gathering.Expect(1));
  gathering.Append(first, ":7\r\n");
  gathering.End(first);
  EXPECT_TRUE(gathering.done());
  EXPECT_EQ(gathering.Reply(), ":7\r\n");
}

// The other shard may have answered before it got the slots.
TEST(GatheringTest, AllAreAskedAgainIfAShardWithSlotsIsRemoved) {
  Gathering gathering(MergeOf("dbsize"), 0, false);
  gathering.Settle(gathering.ExpectOwners(), "$1\r\na\r\n");
  gathering.Settle(gathering.Expect(0), ":7\r\n");
  gathering.Drop(gathering.ExpectOwners());
  gathering.Drop(gathering.Expect(1));
  EXPECT_TRUE(gathering.needs_another());
}

TEST(GatheringTest, ShardsMustAgreeOnTheOwners) {
  for (const std::string_view other : {"$1\r\na\r\n", "$1\r\nb\r\n"}) {
    Gathering gathering(MergeOf("dbsize"), 0, false);
    for (const std::string_view owners : {std::string_view("$1\r\na\r\n"), other}) {
      const size_t part = gathering.ExpectOwners();
      gathering.Append(part, owners);
      gathering.End(part);
    }
    const size_t part = gathering.Expect(0);
    gathering.Append(part, ":1\r\n");
    gathering.End(part);
    EXPECT_EQ(gathering.agrees(), other == "$1\r\na\r\n");
    EXPECT_EQ(gathering.Reply().substr(0, 8), gathering.agrees() ? ":1\r\n" : "-PARTIAL");
  }
}

TEST(GatheringTest, CountersOfStatsAddUp) {
  EXPECT_EQ(Gathered("session.stats", {"*4\r\n$4\r\nlive\r\n:1\r\n$5\r\nreuse\r\n:0\r\n",
                                       "*4\r\n$4\r\nlive\r\n:2\r\n$5\r\nreuse\r\n:5\r\n"}),
            "*4\r\n$4\r\nlive\r\n:3\r\n$5\r\nreuse\r\n:5\r\n");
}

TEST(GatheringTest, SessionsComeLastSeenFirst) {
  const std::string both =
      Gathered("session.list", {"*2\r\n$1\r\n0\r\n*2\r\n" + Listed(50) + Listed(10),
                                "*2\r\n$1\r\n0\r\n*1\r\n" + Listed(30)});
  EXPECT_EQ(both, "*2\r\n$1\r\n0\r\n*3\r\n" + Listed(50) + Listed(30) + Listed(10));
}

TEST(GatheringTest, ASessionInTwoShardsIsListedOnce) {
  const std::string page = "*2\r\n$1\r\n0\r\n*1\r\n" + Listed(30);
  EXPECT_EQ(Gathered("session.list", {page, page}), page);
}

TEST(GatheringTest, ARevocationThatOverlapsATransitAddsUpItsRounds) {
  Gathering first(MergeOf("session.revoke"), 0, false);
  first.Settle(first.Expect(0), ":2\r\n");
  first.Settle(first.ExpectTransits(), ":500\r\n");
  EXPECT_FALSE(first.OverlapsTransit(300));
  EXPECT_TRUE(first.OverlapsTransit(500));
  for (const auto& [reply, merged] :
       {std::pair(":1\r\n", ":3"), std::pair("-CLUSTERDOWN\r\n", "-PARTIAL")}) {
    Gathering second(MergeOf("session.revoke"), 0, false);
    second.Continue(first);
    second.Settle(second.Expect(0), reply);
    EXPECT_TRUE(second.Reply().starts_with(merged)) << second.Reply();
  }
}

TEST(GatheringTest, ACursorHasAPartForEachShard) {
  Gathering gathering(MergeOf("session.list"), 0, false);
  const std::string pages[] = {"*2\r\n$4\r\n40-7\r\n*1\r\n" + Listed(50),
                               "*2\r\n$1\r\n0\r\n*1\r\n" + Listed(45), "*2\r\n$3\r\n9-1\r\n*0\r\n"};
  for (uint32_t shard = 0; shard < 3; ++shard) {
    const size_t part = gathering.Expect(shard);
    gathering.Append(part, pages[shard]);
    gathering.End(part);
  }
  EXPECT_EQ(gathering.Reply(), "*2\r\n$12\r\n0:40-7,2:9-1\r\n*2\r\n" + Listed(50) + Listed(45));
  const std::vector<std::string_view> words = {"session.list", "web",         "ana", "COUNT", "5",
                                               "cursor",       "0:40-7,2:9-1"};
  EXPECT_EQ(MergeOf("session.list").args_for(0, Args(words)).back(), "40-7");
  EXPECT_EQ(MergeOf("session.list").args_for(1, Args(words)).back(), "0-0");
  EXPECT_EQ(MergeOf("session.list").args_for(2, Args(words)).back(), "9-1");
  const std::string_view suffixed[] = {"session.list", "web", "ana", "cursor", "0:40-7@f3"};
  EXPECT_EQ(MergeOf("session.list").args_for(1, Args(suffixed)).back(), "0-0@f3");
}

}  // namespace
}  // namespace cloakroom
