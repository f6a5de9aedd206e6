#include "redis_compat/config/default_user.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/redis_compat/config/config_fixture.h"

namespace cloakroom {
namespace {

using DefaultUserTest = ConfigFixture;

// The SHA-256 of "secret".
constexpr const char* kHashedLine =
    "user default on sanitize-payload "
    "#2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b ~* &* +@all\n";

TEST_F(DefaultUserTest, AUserWhoMayDoEverythingIsTaken) {
  for (const std::string rules :
       {"on nopass ~* &* +@all", "on nopass ~* +@all", "ON NOPASS allkeys allchannels allcommands",
        "reset on nopass %RW~* resetchannels &* alldbs -@all +@all +get",
        "on >a nopass ~* +@all"}) {
    EXPECT_EQ(Apply("user default " + rules), "") << rules;
    EXPECT_TRUE(config.settings().password.empty()) << rules;
  }
}

TEST_F(DefaultUserTest, AnyLimitIsRefused) {
  for (const std::string rest :
       {"default", "default off nopass ~* &* +@all", "default on ~* &* +@all",
        "default on nopass ~a:* &* +@all", "default on nopass %R~* &* +@all",
        "default on nopass ~* &news +@all", "default on nopass ~* resetchannels +@all",
        "default on nopass ~* &* +@all -flushall", "default on nopass ~* &* +@all -@dangerous",
        "default on nopass ~* &* +@read", "default on nopass ~* &* +@all db=0",
        "default on nopass ~* &* +@all resetkeys", "default on >a <a ~* &* +@all",
        "default on nopass ~* +@all\nacl-pubsub-default resetchannels",
        "Default on nopass ~* &* +@all", "ana on >a ~* &* +@all"}) {
    const std::string error = Apply("user " + rest);
    EXPECT_THAT(error, HasSubstr("not supported")) << rest;
    EXPECT_THAT(error, HasSubstr("at line 1 of a.conf")) << rest;
  }
  EXPECT_THAT(Apply("user default on nopas ~* &* +@all"), HasSubstr("word 4 is no valid"));
}

TEST_F(DefaultUserTest, ItsPasswordsAreRequired) {
  const Passwords& password = config.settings().password;
  ASSERT_EQ(Apply(kHashedLine), "");
  EXPECT_TRUE(password.Has("secret"));
  EXPECT_FALSE(password.Has("other") || password.Has(""));
  ASSERT_TRUE(config.Set({{"requirepass", ""}}));
  EXPECT_TRUE(password.Has("secret")) << "that is what CONFIG GET has shown";
  ASSERT_EQ(Apply("user default on >a >b ~* &* +@all"), "");
  EXPECT_TRUE(password.Has("a") && password.Has("b"));
  ASSERT_EQ(Apply(std::string(kHashedLine) + "requirepass other"), "");
  EXPECT_TRUE(password.Has("secret") && !password.Has("other"));
  EXPECT_THAT(logged, HasSubstr("requirepass has no effect"));
}

TEST_F(DefaultUserTest, NopassDoesNotRemoveRequirepass) {
  ASSERT_EQ(Apply("requirepass a\nuser default on nopass ~* &* +@all"), "");
  EXPECT_TRUE(config.settings().password.Has("a"));
  EXPECT_THAT(logged, HasSubstr("nopass has no effect"));
}

// An old line of the user would bring the old password back.
TEST_F(DefaultUserTest, ANewPasswordOutlastsARestart) {
  const std::string text = std::string("requirepass secret\n") + kHashedLine;
  ASSERT_EQ(Apply(text), "");
  EXPECT_EQ(logged, "");
  ASSERT_TRUE(config.Set({{"requirepass", "new"}}));
  EXPECT_FALSE(config.settings().password.Has("secret"));
  ASSERT_EQ(Apply(Rewritten(text)), "");
  EXPECT_EQ(config.settings().password.hashes, std::vector{PasswordHash("new")});
  ASSERT_TRUE(config.Set({{"requirepass", ""}}));
  ASSERT_EQ(Apply(Rewritten(text)), "");
  EXPECT_TRUE(config.settings().password.empty());
}

}  // namespace
}  // namespace cloakroom
