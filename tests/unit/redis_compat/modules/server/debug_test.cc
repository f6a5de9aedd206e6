#include <gtest/gtest.h>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

class DebugFamilyTest : public testing::Test {
 protected:
  Harness h{{RegisterDebug, RegisterPromote, RegisterTransactions}};
};

TEST_F(DebugFamilyTest, ADigestIsWaitedFor) {
  EXPECT_EQ(h.Run("DEBUG", "DIGEST"), "");
  EXPECT_TRUE(h.last_outcome.postponed);
  h.server.EndJobs("0123");
  EXPECT_EQ(h.Run("DEBUG", "digest"), "+0123\r\n");
  EXPECT_EQ(h.server.jobs, 1U) << "one was asked for";
  h.Run("MULTI");
  h.Run("DEBUG", "DIGEST");
  EXPECT_EQ(h.Run("EXEC"), "*1\r\n-ERR DEBUG DIGEST is not allowed inside a transaction\r\n");
}

TEST_F(DebugFamilyTest, TheRestIsAsEnableDebugCommandSays) {
  EXPECT_TRUE(h.Run("DEBUG", "HELP").starts_with("-ERR DEBUG command not allowed. If the "));
  h.server.options["enable-debug-command"] = "local";
  EXPECT_TRUE(h.Run("DEBUG", "HELP").starts_with("*5\r\n"));
  h.client().origin.address = "10.0.0.1:5000";
  EXPECT_TRUE(h.Run("DEBUG", "HELP").starts_with("-ERR DEBUG command not allowed"));
  h.server.options["enable-debug-command"] = "yes";
  EXPECT_EQ(
      h.Run("DEBUG", "SLEEP", "0"),
      "-ERR unknown subcommand or wrong number of arguments for 'SLEEP'. Try DEBUG HELP.\r\n");
}

// The client that asked waits until it is a primary, or until that has failed.
TEST_F(DebugFamilyTest, APromotionIsWaitedFor) {
  EXPECT_EQ(h.Run("PROMOTE", "ALL"), "-ERR This server is a primary already\r\n");
  h.server.replicated.is_replica = true;
  h.server.replicated.newest = 7;
  EXPECT_EQ(h.Run("PROMOTE", "NONE"), "+OK\r\n");
  EXPECT_EQ(h.server.promoted->sequence, 7U);
  h.server.promotes_at_once = false;
  EXPECT_EQ(h.Run("PROMOTE", "UNTIL", "2026-11-25 10:30:00"), "");
  EXPECT_EQ(h.server.promoted->time_ms, 1795602600000);
  h.server.replicated.promoting = true;
  EXPECT_EQ(h.Run("PROMOTE", "UNTIL", "2026-11-25 10:30:00"), "");
  EXPECT_EQ(h.RunAs(h.AddClient(), {"PROMOTE", "ALL"}),
            "-ERR This server is becoming a primary already\r\n");
  h.server.replicated.promoting = h.server.replicated.is_replica = false;
  EXPECT_EQ(h.Run("PROMOTE", "UNTIL", "2026-11-25 10:30:00"), "+OK\r\n");
}

}  // namespace
}  // namespace cloakroom
