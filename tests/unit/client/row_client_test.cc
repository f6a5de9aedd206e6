#include "client/row_client.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "tests/unit/client/canned_server.h"

namespace cloakroom {
namespace {

class RowClientTest : public testing::Test {
 protected:
  // Encodes a RESP reply. Arguments that start with * or : are array headers or integers.
  static std::string Resp(const std::vector<std::string>& args) {
    std::string bytes;
    for (const std::string& arg : args)
      bytes += arg.starts_with('*') || arg.starts_with(':')
                   ? arg + "\r\n"
                   : fmt::format("${}\r\n{}\r\n", arg.size(), arg);
    return bytes;
  }

  std::optional<UserRefusal> RefusalOf(const std::string& line, const NamedValues& fields) {
    server.WillReply("-" + line + "\r\n");
    return UserRefusal::Of(users.Create("web", "8", fields).error(), fields);
  }

  CannedServer server;
  SessionClient sessions{server.Client()};
  IdClient ids{sessions.link()};
  UserClient users{sessions.link()};
  FriendClient friends{sessions.link()};
};

TEST_F(RowClientTest, IdsCanBeAllocatedSinglyOrInBlocks) {
  server.WillReply(Resp({":1", ":51", "*2", ":52", ":61", "u0", "*2", "u1", "u2"}));
  EXPECT_EQ(*ids.Next("web"), 1);
  EXPECT_EQ(server.Received(), "ID.NEXT web");
  EXPECT_EQ(*ids.Next("web", 50), 51);
  EXPECT_EQ(server.Received(), "ID.NEXT web ABOVE 50");
  const IdRange block = *ids.Block("web", 10);
  EXPECT_EQ(server.Received(), "ID.BLOCK web 10");
  EXPECT_EQ(block.first, 52);
  EXPECT_EQ(block.last, 61);
  EXPECT_EQ(*ids.Uuid(), "u0");
  EXPECT_EQ(server.Received(), "ID.UUID");
  EXPECT_EQ(*ids.Uuids(2), (std::vector<std::string>{"u1", "u2"}));
  EXPECT_EQ(server.Received(), "ID.UUID COUNT 2");
}

// The client must ignore unknown reply fields, which a newer server may add.
TEST_F(RowClientTest, UsersCanBeFetchedByIdOrByUniqueField) {
  server.WillReply(Resp({"*10", "id", "7", "version", ":3", "fields", "*2", "pw", "hash", "at",
                         ":1700000000000", "later", "*0"}));
  const UserView user = users.Find("web", "email", "a@b", {"pw"})->value_or(UserView());
  EXPECT_EQ(server.Received(), "USER.FIND web email a@b FIELDS 1 pw");
  EXPECT_EQ(user.id, "7");
  EXPECT_EQ(user.version, 3U);
  EXPECT_EQ(user.fields, (NamedValues{{"pw", "hash"}}));
  EXPECT_EQ(user.at, 1700000000000);
  server.WillReply("$-1\r\n");
  EXPECT_FALSE(users.Get("web", "8")->has_value());
  EXPECT_EQ(server.Received(), "USER.GET web 8");
}

TEST_F(RowClientTest, UsersCanBeCreatedUpdatedAndScanned) {
  server.WillReply("+OK\r\n:2\r\n+OK\r\n:1\r\n" + Resp({"*2", "17", "*1", "*2", "id", "7"}));
  EXPECT_TRUE(users.Create("web", "7", {{"email", "a@b"}, {"pw", "hash"}}));
  EXPECT_EQ(server.Received(), "USER.CREATE web 7 FIELDS 2 email a@b pw hash");
  EXPECT_EQ(*users.Set("web", "7", {.if_version = 1, .remove = {"pw"}, .fields = {{"a", "b"}}}),
            2U);
  EXPECT_EQ(server.Received(), "USER.SET web 7 IFVER 1 DEL 1 pw FIELDS 1 a b");
  EXPECT_TRUE(users.Repair("web", "7"));
  EXPECT_EQ(server.Received(), "USER.REPAIR web 7");
  EXPECT_TRUE(*users.Delete("web", "7"));
  EXPECT_EQ(server.Received(), "USER.DELETE web 7");
  const UserPage page = *users.Scan("web", {.cursor = "5", .count = 1}, {"a"});
  EXPECT_EQ(server.Received(), "USER.SCAN web CURSOR 5 COUNT 1 FIELDS 1 a");
  EXPECT_EQ(page.cursor, "17");
  ASSERT_EQ(page.users.size(), 1U);
  EXPECT_EQ(page.users[0].id, "7");
}

TEST_F(RowClientTest, UsersCanBeCountedAndSearched) {
  server.WillReply(":3\r\n" + Resp({"*2", "0", "*0"}));
  EXPECT_EQ(*users.Count("web"), 3);
  EXPECT_EQ(server.Received(), "USER.COUNT web");
  EXPECT_TRUE(users.Search("web", {{"email", "a*"}}));
  EXPECT_EQ(server.Received(), "USER.SCAN web CURSOR 0 COUNT 100 MATCH email a*");
}

TEST_F(RowClientTest, UserErrorsAreParsedIntoKindFieldAndOwner) {
  using enum UserRefusal::Kind;
  const NamedValues fields = {{"email", "a@b"}, {"unique:tax no", "1"}};
  EXPECT_EQ(RefusalOf("EXISTS there is another user", fields), UserRefusal{kExists});
  EXPECT_EQ(RefusalOf("NOUSER no such user", fields), UserRefusal{kNoUser});
  EXPECT_EQ(RefusalOf("TAKEN email ana b", fields), (UserRefusal{kTaken, "email", "ana b"}));
  EXPECT_EQ(RefusalOf("TAKEN unique:tax no 7", fields),
            (UserRefusal{kTaken, "unique:tax no", "7"}));
  for (const char* other : {"TRYAGAIN later", "TAKEN email", "OOM TAKEN email 7"})
    EXPECT_EQ(RefusalOf(other, fields), std::nullopt) << other;
  server.WillReply("-VERCONFLICT 4\r\n");
  EXPECT_EQ(users.Set("web", "7", {.if_version = 1}).error().code, Code::kVersionConflict);
}

TEST_F(RowClientTest, FriendshipsCanBeAddedRemovedAndRepaired) {
  server.WillReply(Resp({"sent"}) + "$-1\r\n" + Resp({"received"}) + "$-1\r\n:12\r\n+OK\r\n");
  EXPECT_EQ(*friends.Add("web", "1", "2", {.ask = true, .only_new = true, .since = 5}),
            Relation::kSent);
  EXPECT_EQ(server.Received(), "FRIEND.ADD web 1 2 ASK NX SINCE 5");
  EXPECT_EQ(*friends.Add("web", "1", "3"), std::nullopt);
  EXPECT_EQ(server.Received(), "FRIEND.ADD web 1 3");
  for (const Relation ended : {Relation::kReceived, Relation::kNone}) {
    EXPECT_EQ(*friends.Remove("web", "2", "1"), ended);
    EXPECT_EQ(server.Received(), "FRIEND.REMOVE web 2 1");
  }
  EXPECT_EQ(*friends.Clear("web", "1"), 12);
  EXPECT_EQ(server.Received(), "FRIEND.CLEAR web 1");
  EXPECT_TRUE(friends.Repair("web", "1", "2"));
  EXPECT_EQ(server.Received(), "FRIEND.REPAIR web 1 2");
}

TEST_F(RowClientTest, FriendshipsCanBeCheckedListedAndCounted) {
  server.WillReply(Resp({"*2", "friends", "none"}));
  EXPECT_TRUE(friends.Check("web", "1", {})->empty()) << "without a round trip";
  EXPECT_EQ(*friends.Check("web", "1", std::vector<std::string>{"2", "3"}),
            (std::vector{Relation::kFriends, Relation::kNone}));
  EXPECT_EQ(server.Received(), "FRIEND.CHECK web 1 2 3");
  server.WillReply(Resp({"*2", "9-2", "*1", "*2", "2", ":9"}));
  const FriendListPage page = *friends.List("web", "1", Relation::kSent, {.count = 1});
  EXPECT_EQ(server.Received(), "FRIEND.LIST web 1 STATE sent CURSOR 0 COUNT 1");
  EXPECT_EQ(page.cursor, "9-2");
  ASSERT_EQ(page.friends.size(), 1U);
  EXPECT_EQ(page.friends[0].user, "2");
  EXPECT_EQ(page.friends[0].since, 9);
  server.WillReply(Resp({"*6", "friends", ":1", "sent", ":2", "received", ":3"}));
  const FriendCounts counts = *friends.Count("web", "1");
  EXPECT_EQ(server.Received(), "FRIEND.COUNT web 1");
  EXPECT_EQ((std::vector{counts.friends, counts.sent, counts.received}),
            (std::vector<int64_t>{1, 2, 3}));
  server.WillReply(Resp({"*2", "0", "*2", "1", "2"}));
  EXPECT_EQ(friends.Scan("web")->users, (std::vector<std::string>{"1", "2"}));
  EXPECT_EQ(server.Received(), "FRIEND.SCAN web CURSOR 0 COUNT 100");
}

TEST_F(RowClientTest, UnexpectedReplyTypesAreReportedAsErrors) {
  server.WillReply(Resp({"*1", ":1", ":1", "enemies", "*2", "0", ":3", "*1", "id"}));
  EXPECT_FALSE(ids.Block("web", 1));
  EXPECT_FALSE(ids.Uuids(1));
  EXPECT_FALSE(friends.Add("web", "1", "2"));
  EXPECT_FALSE(friends.List("web", "1"));
  EXPECT_FALSE(users.Get("web", "1"));
  server.HangUp();
  EXPECT_EQ(ids.Next("web").error().code, Code::kUnavailable);
}

}  // namespace
}  // namespace cloakroom
