// The lines of a configuration that begin with `user`.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/unit/redis_compat/config/config_fixture.h"

namespace cloakroom {
namespace {

class UserLinesTest : public ConfigFixture {
 protected:
  [[nodiscard]] std::string RulesOf(const std::string& name) const {
    const AclUsers users = config.FirstUsers();
    return users.contains(name) ? users.at(name)->Rules() : "no such user";
  }
  [[nodiscard]] AclUserPtr UserWith(std::string_view rules) const {
    std::string refused;
    return std::make_shared<const AclUser>(*UserOfRules(rules, {*registry}, refused));
  }
};

// The SHA-256 of "secret".
constexpr const char* kHashedLine =
    "user default on sanitize-payload "
    "#2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b ~* &* +@all\n";

TEST_F(UserLinesTest, WhatServersWriteForTheDefaultUserAllowsEverything) {
  for (const std::string rules :
       {"on nopass ~* &* +@all", "ON NOPASS allkeys allchannels allcommands",
        "reset on nopass %RW~* resetchannels &* alldbs -@all +@all +get",
        "on >a nopass ~* +@all\nacl-pubsub-default allchannels"}) {
    EXPECT_EQ(Apply("user default " + rules), "") << rules;
    const AclUserPtr user = config.FirstUsers().at("default");
    EXPECT_TRUE(user->IsOpen() && user->AllowsEverything()) << rules;
  }
}

TEST_F(UserLinesTest, AnOptionBehindTheLineHolds) {
  ASSERT_EQ(Apply("user ana on nopass +get\nacl-pubsub-default allchannels"), "");
  EXPECT_EQ(RulesOf("ana"), "on nopass &* -@all +get");
}

TEST_F(UserLinesTest, ADefaultUserWithoutChannelsIsLogged) {
  ASSERT_EQ(Apply("user default on nopass ~* +@all"), "");
  EXPECT_EQ(RulesOf("default"), "on nopass ~* resetchannels +@all");
  EXPECT_THAT(logged, HasSubstr("no channel"));
}

TEST_F(UserLinesTest, WrongLinesAreNamed) {
  for (const auto& [text, said] : std::vector<std::pair<std::string, std::string>>{
           {"\nuser ana on +gte", "'+gte': Unknown command"},
           {"\nuser ana on db=0", "not supported"},
           {"\nuser ana on (+get", "Unmatched parenthesis"},
           {"user ana on\nuser ana off", "Duplicate user"},
           {"aclfile a.acl\nuser ana on", "only one of the two"}}) {
    const std::string error = Apply(text);
    EXPECT_THAT(error, HasSubstr(said));
    EXPECT_THAT(error, HasSubstr("at line 2 of a.conf"));
  }
}

TEST_F(UserLinesTest, ThePasswordsOfTheLineOverruleRequirepass) {
  ASSERT_EQ(Apply("user default on >a >b ~* &* +@all"), "");
  EXPECT_TRUE(Required().Has("a") && Required().Has("b"));
  ASSERT_EQ(Apply(std::string(kHashedLine) + "requirepass other"), "");
  EXPECT_TRUE(Required().Has("secret") && !Required().Has("other"));
  EXPECT_THAT(logged, HasSubstr("requirepass has no effect"));
}

TEST_F(UserLinesTest, NopassDoesNotRemoveRequirepass) {
  ASSERT_EQ(Apply("requirepass a\nuser default on nopass ~* &* +@all"), "");
  EXPECT_TRUE(Required().Has("a"));
  EXPECT_THAT(logged, HasSubstr("nopass has no effect"));
}

TEST_F(UserLinesTest, ChangedUsersOutlastARestart) {
  const std::string text = "user ana on >plain +get\nuser ben on nopass\n";
  ASSERT_EQ(Apply(text), "");
  AclUsers users = config.FirstUsers();
  users.erase("ben");
  users["c\"y"] = UserWith("on ~a\"b ns:shop (+set %W~k*)");
  const std::string rewritten = Rewritten(text, users);
  EXPECT_THAT(rewritten, Not(HasSubstr("plain")));
  ASSERT_EQ(Apply(rewritten), "");
  EXPECT_EQ(config.FirstUsers().size(), 3U);
  for (const auto& [name, user] : users) EXPECT_EQ(RulesOf(name), user->Rules());
}

TEST_F(UserLinesTest, OnlyChangesOverruleAnIncludedFile) {
  files["b.conf"] = "user ana on nopass +get\nuser ben on nopass +get\nuser cy on nopass";
  const std::string text = "include b.conf\n";
  ASSERT_EQ(Apply(text), "");
  EXPECT_EQ(Rewritten(text), text);
  AclUsers users = config.FirstUsers();
  users["ana"] = UserWith("on nopass +set");
  users.erase("ben");
  const std::string rewritten = Rewritten(text, users);
  EXPECT_THAT(rewritten, Not(HasSubstr("user cy")));
  ASSERT_EQ(Apply(rewritten), "");
  EXPECT_EQ(RulesOf("ana"), users["ana"]->Rules());
  EXPECT_EQ(RulesOf("ben"), "off resetchannels -@all");
}

}  // namespace
}  // namespace cloakroom
