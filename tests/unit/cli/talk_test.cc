#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/shell/command_help.h"
#include "client/cli/shell/history.h"
#include "client/cli/shell/reply_text.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/inline_args.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;

std::string InForm(ReplyForm form, std::string_view bytes) {
  return ReplyText(ParseReplyTree(bytes).value(), form);
}

TEST(ReplyTreeTest, JsonOutputPreservesEveryReplyType) {
  EXPECT_EQ(InForm(ReplyForm::kJson,
                   "|1\r\n+a\r\n+b\r\n~6\r\n#t\r\n,1.5\r\n,inf\r\n_\r\n=5\r\ntxt:a\r\n!1\r\nE\r\n"),
            "[true,1.5,\"inf\",null,\"a\",{\"error\":\"E\"}]\n");
  EXPECT_EQ(InForm(ReplyForm::kJson, "%2\r\n:1\r\n%0\r\n+ä\r\n*0\r\n"),
            "{\"1\":{},\"\\u00e4\":[]}\n");
  EXPECT_EQ(InForm(ReplyForm::kJson, "%1\r\n+\xff\r\n:1\r\n"), "[[{\"base64\":\"/w==\"},1]]\n");
}

TEST(ReplyTreeTest, TerminalOutputEscapesControlCharactersInEveryReplyType) {
  for (const char* head : {"+", "-", ",", "(", "$5\r\n", "=9\r\ntxt:"})
    EXPECT_THAT(InForm(ReplyForm::kTerminal, std::string(head) + "ä\x1b\xc2\x9b\r\n"),
                testing::HasSubstr("ä\\x1b\\xc2\\x9b"));
}

class TypedLineTest : public testing::Test {
 protected:
  TypedLineTest() { RegisterAllModules(registry_); }

  std::string Kept(std::string_view line) {
    RequestArgs args;
    EXPECT_TRUE(SplitInline(line, args));
    return HistoryLine(registry_, {args.views.begin(), args.views.end()}, "my-s3same");
  }

  Registry registry_;
};

TEST_F(TypedLineTest, CommandHistoryKeepsLinesWithoutSecrets) {
  for (const char* line : {"get user:1", R"(SET k "é b\n")", R"(SET k "")", "help auth",
                           "CONFIG SET notify-keyspace-events KEA", "SESSION.CREATE web ana IDLE 5",
                           "sessions list web ana.maria.silva@example.org"})
    EXPECT_EQ(Kept(line), line);
  EXPECT_EQ(Kept("session.get x NS web"), "session.get (redacted) NS web");
}

TEST_F(TypedLineTest, CommandHistoryRedactsSecrets) {
  for (const char* line : {"auth s3same",
                           "'AUTH' ana s3same",
                           "AUHT s3same",
                           "s3same",
                           "'AUTH s3same'",
                           "HELLO 3 AUTH ana s3same",
                           "ACL SETUSER ana >s3same",
                           "ACL SETUSR ana s3same",
                           "ACL GETUSER ana >s3same",
                           "CONFIG SET requirepas s3same",
                           "CONFIG SET 'masterauth s3same'",
                           "SET requirepass s3same",
                           "SESION.GET s3same",
                           "SESSION.LIST web ana CURRENT s3same",
                           "USER.CREATE web 1 FIELDS 1 hash s3same",
                           "COPYOUT START s3same",
                           "ECHO redis://s3same@h",
                           "REPLICAOF u:s3same@h 1",
                           "MIGRATE h 1 k 0 1 AUTH s3same",
                           "HSET u Password s3same",
                           R"(SET u '{"password":"s3same"}')",
                           "EVAL x 0 s3same",
                           "GET sess:s3same0123456789abcdef",
                           "help s3same0123456789abcdef",
                           "PING my-s3same",
                           "COMMAND GETKEYS AUTH s3same"})
    EXPECT_THAT(Kept(line), testing::Not(testing::HasSubstr("s3same")));
}

TEST_F(TypedLineTest, TabCompletionCoversCommandsSubcommandsOptionsAndTopics) {
  const CommandHelp help(registry_);
  EXPECT_THAT(help.Completions("SESSION.REV"),
              ElementsAre("SESSION.REVOKE", "SESSION.REVOKEALL", "SESSION.REVOKEMATCH"));
  EXPECT_THAT(help.Completions(" config  rew"), ElementsAre("rewrite"));
  EXPECT_THAT(help.Completions("set k v KE"), ElementsAre("KEEPTTL"));
  EXPECT_THAT(help.Completions("help @ha"), ElementsAre("@hash"));
  EXPECT_THAT(help.Completions("set "), ElementsAre());
}

}  // namespace
}  // namespace cloakroom
