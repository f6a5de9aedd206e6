#include "redis_compat/resp/reply_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(ReplyTokenTest, ReplyTokenIsConsumedOnlyWhenComplete) {
  using enum ReplyKind;
  const std::pair<std::string_view, ReplyToken> cases[] = {{"+OK\r\n", {kStatus, "OK"}},
                                                           {"-ERR no\r\n", {kError, "ERR no"}},
                                                           {"!1\r\nE\r\n", {kError, "E"}},
                                                           {":-12\r\n", {kInteger, "-12", -12}},
                                                           {"$3\r\na\r\n\r\n", {kString, "a\r\n"}},
                                                           {"$0\r\n\r\n", {kString}},
                                                           {"$-1\r\n", {kNil, "", -1}},
                                                           {"*-1\r\n", {kNil, "", -1}},
                                                           {"_\r\n", {kNil}},
                                                           {"*3\r\n", {kArray, "", 3}},
                                                           {"%3\r\n", {kMap, "", 6}},
                                                           {",1.5\r\n", {kDouble, "1.5"}}};
  for (auto [bytes, expected] : cases) {
    SCOPED_TRACE(bytes);
    for (size_t size = 0; size < bytes.size(); ++size) {
      std::string_view part = bytes.substr(0, size);
      EXPECT_EQ(TakeReplyToken(part).kind, kIncomplete);
      EXPECT_EQ(part.size(), size);
    }
    EXPECT_THAT(TakeReplyToken(bytes),
                testing::FieldsAre(expected.kind, expected.text, expected.number));
    EXPECT_EQ(bytes, "");
  }
}

TEST(ReplyTokenTest, ReplyReaderRejectsInputThatIsNotResp) {
  for (const char* bytes :
       {"HTTP/1.1 400 Bad Request\r\n", "$x\r\n", "$-2\r\n", "*1x\r\n", "+no CR\n",
        "%9223372036854775807\r\n", "*\r\n", "\r\n", "$1\r\nab\r\n"})
    EXPECT_EQ(FirstToken(bytes).kind, ReplyKind::kMalformed) << bytes;
}

TEST(ReplyTokenTest, NestedRepliesCanBeReadWithoutBuildingATree) {
  const std::string_view reply = "%2\r\n$5\r\ntoken\r\n+abc\r\n:1\r\n*2\r\n:7\r\n$-1\r\n";
  EXPECT_THAT(ScalarsOf(reply), testing::ElementsAre("token", "abc", "1", "7", ""));
  EXPECT_EQ(ScalarAfter(reply, "token"), "abc");
  EXPECT_EQ(ScalarAfter(reply, "handle"), "");
  EXPECT_THAT(EncodedElements(reply),
              testing::ElementsAre("$5\r\ntoken\r\n", "+abc\r\n", ":1\r\n", "*2\r\n:7\r\n$-1\r\n"));
  EXPECT_THAT(EncodedElements(":1\r\n+OK\r\n"), testing::IsEmpty());
}

TEST(ReplyTreeTest, ReplyParserRejectsMalformedAndDeeplyNestedInput) {
  for (const char* bytes : {"", "+OK", ":x\r\n", "$-2\r\n", "$1\r\nab\r\n", "$9\r\na\r\n",
                            "%1\r\n+a\r\n", "?0\r\n\r\n", "+a\r\n+b\r\n", "*99999999999\r\n"})
    EXPECT_FALSE(ParseReplyTree(bytes)) << bytes;
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += "*1\r\n";
  EXPECT_FALSE(ParseReplyTree(deep + "_\r\n"));
}

}  // namespace
}  // namespace cloakroom
