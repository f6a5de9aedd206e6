#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "redis_compat/modules/all_modules.h"
#include "store/sessions/work_limit.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

/// A shard with one live session, and more expired sessions than a single command may scan.
class ExpiryBacklogTest : public testing::Test {
 protected:
  ExpiryBacklogTest() {
    for (size_t i = 0; i <= WorkLimit::kUnits; ++i)
      h.Run("SESSION.CREATE", "web", "ana", "IDLE", "1");
    h.Run("SESSION.CREATE", "web", "ana");
    h.clock.Advance(kSecondMs);
  }
  void Sweep() {
    while (!h.shard.Sweep(1000)) continue;
  }
  static auto Counts(std::string_view name, int count) {
    return testing::HasSubstr(fmt::format("{}\r\n:{}\r\n", name, count));
  }

  Harness h{{RegisterAllModules}};
};

TEST_F(ExpiryBacklogTest, SessionCountsExcludeExpiredSessionsBeforeTheyAreFreed) {
  h.Run("SESSION.POLICY", "web", "SET", "max-sessions", "2");
  EXPECT_THAT(h.Run("SESSION.STATS"), Counts("live", 1));
  EXPECT_THAT(h.Run("SESSION.NAMESPACES"), testing::HasSubstr("web"));
  EXPECT_THAT(h.Run("SESSION.CREATE", "web", "bob"), testing::HasSubstr("token"));
  EXPECT_THAT(h.Run("SESSION.CREATE", "web", "eve"), testing::StartsWith("-QUOTA"));
  EXPECT_EQ(h.Run("SESSION.REVOKEALL", "web"), ":2\r\n");
  EXPECT_THAT(h.Run("SESSION.STATS"), Counts("revoked", 2));
}

TEST_F(ExpiryBacklogTest, ExpiryBacklogDoesNotDelayLoginsLogoutsOrOtherNamespaces) {
  EXPECT_THAT(h.Run("SESSION.CREATE", "web", "ana", "MAX", "2", "REJECT"),
              testing::HasSubstr("token"));
  h.Run("SESSION.ANON", "blog");
  EXPECT_THAT(h.Run("SESSION.STATS", "blog"), Counts("live", 1));
  EXPECT_EQ(h.Run("SESSION.REVOKE", "web", "ana", "ALL"), ":2\r\n");
  EXPECT_THAT(h.Run("SESSION.STATS"), Counts("revoked", 2));
}

TEST_F(ExpiryBacklogTest, RevokeallInAScriptReturnsTheExactCountImmediately) {
  EXPECT_EQ(h.Run("EVAL", "return redis.call('SESSION.REVOKEALL', 'web')", "0"), ":1\r\n");
  Sweep();
  EXPECT_THAT(h.Run("SESSION.STATS"), Counts("revoked", 1));
}

TEST_F(ExpiryBacklogTest, SessionRecountAfterSlotMigrationDoesNotWaitForExpiry) {
  h.Run("SESSION.CREATE", "web", "bob");
  const SlotSet own = ~SlotSet().set(SlotOf("ana"));
  const SlotSet held;
  h.shard.keys().SetOwnSlots(&own, &held);
  std::string reply = h.Run("SESSION.STATS");
  EXPECT_EQ(reply, "");
  for (int turn = 0; turn < 10 && reply.empty(); ++turn) {
    h.clock.Advance(1);
    reply = h.Run("SESSION.STATS");
  }
  EXPECT_THAT(reply, Counts("live", 1));
}

}  // namespace
}  // namespace cloakroom
