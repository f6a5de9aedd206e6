#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/command/command_info.h"
#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

/// The first client is the administrator, and `ana_` is a client of the user ana.
class AclTest : public ::testing::Test {
 protected:
  static std::vector<std::string_view> WordsOf(std::string_view line) {
    std::vector<std::string_view> words;
    ForEachName(line, [&words](std::string_view word) { words.push_back(word); });
    return words;
  }
  std::string Admin(std::string_view line) { return h_.RunAs(h_.client(), WordsOf(line)); }
  std::string Ana(std::string_view line) { return h_.RunAs(ana_, WordsOf(line)); }
  void Grant(const std::string& rules) {
    ASSERT_EQ(Admin("ACL SETUSER ana reset on >secret " + rules), "+OK\r\n");
    ASSERT_EQ(Ana("AUTH ana secret"), "+OK\r\n");
  }
  bool May(std::string_view line) { return !Ana(line).starts_with("-NOPERM"); }

  Harness h_{{RegisterAllModules}};
  ClientState& ana_ = h_.AddClient();
};

TEST_F(AclTest, OneSelectorMustAllowAllOfACommand) {
  Grant("+get +copy ~a* (+set +copy ~b*)");
  EXPECT_TRUE(May("GET a") && May("SET b 1") && May("COPY a a2") && May("COPY b b2"));
  EXPECT_FALSE(May("GET b") || May("SET a 1") || May("COPY a b") || May("DEL a"));
}

TEST_F(AclTest, AWriteThatReturnsTheValueNeedsTheRightToRead) {
  Grant("+@all %W~w* %R~r*");
  EXPECT_TRUE(May("SET w 1") && May("GET r") && May("COPY r w") && May("EXISTS w"));
  EXPECT_FALSE(May("SET w 1 GET") || May("INCR w") || May("GET w") || May("SET r 1"));
}

TEST_F(AclTest, AWrongRuleChangesNothing) {
  Grant("+get ~a");
  const std::string before = Admin("ACL LIST");
  EXPECT_THAT(Admin("ACL SETUSER ana +@all ~b +gte"), HasSubstr("'+gte': Unknown command"));
  EXPECT_THAT(Admin("ACL SETUSER ben on <hunter2"), Not(HasSubstr("hunter2")));
  EXPECT_EQ(Admin("ACL LIST"), before);
  EXPECT_THAT(before, Not(HasSubstr("secret")));
}

TEST_F(AclTest, AChangeHoldsForClientsAndTransactionsAtOnce) {
  Grant("+@all ~*");
  Ana("MULTI");
  EXPECT_EQ(Ana("SET a 1"), "+QUEUED\r\n");
  Admin("ACL SETUSER ana -set");
  EXPECT_THAT(Ana("EXEC"), StartsWith("*1\r\n-NOPERM ACLs rules changed"));
  EXPECT_EQ(Admin("EXISTS a"), ":0\r\n");
  EXPECT_EQ(Admin("ACL DELUSER ana nobody"), ":1\r\n");
  EXPECT_EQ(h_.server.killed_ids, std::vector{ana_.id});
}

TEST_F(AclTest, ASubscriberOfAChannelThatIsTakenAwayIsClosed) {
  Grant("+@all &a &b");
  ASSERT_TRUE(May("SUBSCRIBE a"));
  EXPECT_FALSE(May("SUBSCRIBE c") || May("PSUBSCRIBE *"));
  Admin("ACL SETUSER ana resetchannels &a");
  EXPECT_TRUE(h_.server.killed_ids.empty());
  Admin("ACL SETUSER ana resetchannels &b");
  EXPECT_EQ(h_.server.killed_ids, std::vector{ana_.id});
}

TEST_F(AclTest, AScriptHasTheRightsOfItsClient) {
  Grant("+eval +get ~a");
  Admin("SET b hidden");
  EXPECT_THAT(Ana("EVAL return(redis.call('get','b')) 0"), HasSubstr("can't access"));
  EXPECT_THAT(Ana("EVAL return(redis.call('del','a')) 0"), HasSubstr("can't run"));
  EXPECT_EQ(Ana("EVAL return(redis.acl_check_cmd('get','a')) 0"), ":1\r\n");
  EXPECT_EQ(Ana("EVAL return(redis.acl_check_cmd('get','b')) 0"), "$-1\r\n");
}

TEST_F(AclTest, EqualRefusalsAreOneEntryOfTheLog) {
  Grant("+get ~a");
  Ana("GET b");
  Ana("GET b");
  Ana("AUTH ana hunter2");
  const std::string log = Admin("ACL LOG");
  EXPECT_THAT(log, StartsWith("*2\r\n"));
  EXPECT_THAT(log, HasSubstr("count\r\n:2\r\n$6\r\nreason\r\n$3\r\nkey"));
  EXPECT_THAT(log, Not(HasSubstr("hunter2")));
}

TEST_F(AclTest, NamespacesFollowAllKeysUnlessARuleNamesThem) {
  Grant("+@session ~*");
  EXPECT_TRUE(May("SESSION.CREATE shop u") && May("SESSION.STATS"));
  Grant("+@session ~sess:*");
  EXPECT_FALSE(May("SESSION.CREATE shop u") || May("SESSION.GET some-token"));
  Grant("+@session ~* ns:shop*");
  EXPECT_TRUE(May("SESSION.CREATE shop u") && May("SESSION.STATS shop-2"));
  EXPECT_FALSE(May("SESSION.CREATE bank u") || May("SESSION.STATS"));
}

// A team that takes @admin away expects that such a user can neither copy the data nor stop it.
TEST_F(AclTest, WhatCopiesOrStopsTheServerIsOfTheAdministrator) {
  for (const char* category : {"-@admin", "-@dangerous"}) {
    Grant(std::string("+@all ~* &* ") + category);
    for (const char* line :
         {"BACKUP", "BGSAVE", "CONFIG GET *", "COPYOUT STATUS", "DEBUG RELOAD", "FAILOVER",
          "MONITOR", "PROMOTE", "REPLICAOF NO ONE", "REPLICATE", "SHUTDOWN", "SLOWLOG GET", "SYNC",
          "CLUSTER CREATE", "ACL LIST", "ACL SETUSER ana +@all"}) {
      const std::vector<std::string_view> words = WordsOf(line);
      const Command* const command = h_.registry.Resolve(Args(words));
      ASSERT_NE(command, nullptr) << line;
      EXPECT_FALSE(ana_.auth.rights->selectors.front().AllowsCommand(*command, {})) << line;
    }
  }
}

}  // namespace
}  // namespace cloakroom
