#include "redis_compat/command/secret_args.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/dispatch/unknown_command.h"

namespace cloakroom {
namespace {

TEST(ResemblesTest, AFewLettersMayBeWrong) {
  for (const char* word :
       {"session.get", "SESSION", "sesion.get", "session_get", "SESSOIN.GET", "ession.get",
        "zession.get", "sessiongett", "seession.get", "SESS.GET", "ses"})
    EXPECT_TRUE(Resembles(word, "session")) << word;
  for (const char* word : {"auht", "AUT", "auths", "uath", "autz"})
    EXPECT_TRUE(Resembles(word, "auth")) << word;
  for (const char* word : {"", "a", "x", "acl", "ping", "se.get", "set", "sex.get", "sentinel"})
    EXPECT_FALSE(Resembles(word, "session")) << word;
  for (const char* word : {"", "au", "acl", "path"}) EXPECT_FALSE(Resembles(word, "auth")) << word;
}

Result<void> DoNothing(CommandContext& /*ctx*/, Args /*args*/, Reply& /*reply*/) { return {}; }
void HideAll(std::span<std::string> words) {
  for (std::string& word : words.subspan(1)) word = kRedacted;
}

class UnknownCommandTest : public testing::Test {
 protected:
  UnknownCommandTest() {
    const auto row = [](std::string_view name, bool secret) {
      CommandSpec spec{};
      spec.name = name;
      spec.handler = DoNothing;
      spec.redact = secret ? HideAll : nullptr;
      return spec;
    };
    subcommands_ = {row("set", true), row("get", false)};
    rows_ = {row("get", false), row("auth", true), row("hello", true), row("session.get", true),
             row("config", false)};
    rows_.back().subcommands = subcommands_;
    registry_.Add(rows_);
  }
  std::string Answer(const std::vector<std::string_view>& words) {
    return ErrorLine(UnknownCommand(registry_, Args(words)));
  }

  std::vector<CommandSpec> subcommands_;
  std::vector<CommandSpec> rows_;
  Registry registry_;
};

// Applications log the errors that they get.
TEST_F(UnknownCommandTest, ArgumentsOfAMistypedSecretAreLeftOut) {
  for (const char* name : {"SESSION.GETT", "SESION.GET", "session_get", "SESSION", "AUHT", "HELO",
                           "CONFG", "session.future"})
    EXPECT_EQ(Answer({name, "hunter2", "hunter2"}), "ERR unknown command '" + std::string(name) +
                                                        "', with args beginning with: (redacted)");
  EXPECT_EQ(Answer({"AUTH hunter2"}), "ERR unknown command 'AUTH', with args beginning with: ");
  EXPECT_EQ(Answer({"CONFIG", "redis://:hunter2@host"}),
            "ERR unknown subcommand '(redacted)'. Try CONFIG HELP.");
}

// Other errors are Redis's, byte for byte.
TEST_F(UnknownCommandTest, OthersAreRepeated) {
  for (const char* name :
       {"lpush",    "zadd",    "xadd",    "acl",     "eval",     "evalsha",  "script",
        "sentinel", "setbit",  "sort",    "sync",    "psync",    "replconf", "migrate",
        "geoadd",   "pfadd",   "module",  "latency", "lolwut",   "asking",   "readonly",
        "help",     "hgetdel", "hexpire", "httl",    "function", "fcall",    "substr"})
    EXPECT_EQ(Answer({name, "a", "b"}), "ERR unknown command '" + std::string(name) +
                                            "', with args beginning with: 'a' 'b' ");
  EXPECT_EQ(Answer({"config", "sett", "hunter2"}),
            "ERR unknown subcommand 'sett'. Try CONFIG HELP.");
}

}  // namespace
}  // namespace cloakroom
