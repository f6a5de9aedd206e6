// Tests NOREUSE, NOGRACE, FOLLOW and EXCEPTHANDLE, the options for tokens that may be outdated.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class SessionSocketsTest : public ::testing::Test {
 protected:
  static constexpr std::string_view kNoSession = "-NOSESSION no such session\r\n";

  SessionSocketsTest() {
    h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", "revoke", "history", "1h");
    LogIn();
  }
  void TearDown() override {
    EXPECT_NE(h.Run("SESSION.STATS", "shop").find(Bulk("reuse") + ":0\r\n"), std::string::npos);
  }

  void LogIn() {
    const std::vector<std::string> reply = BulksIn(h.Run("SESSION.CREATE", "shop", "ana"));
    first = newest = reply.at(1);
    handle = reply.at(3);
  }
  /// Rotates the newest token, and advances the clock by two minutes.
  void Rotate(std::vector<std::string> options = {"GRACE", "10"}) {
    options.insert(options.begin(), {"SESSION.ROTATE", newest});
    newest = BulksIn(h.Run(options)).at(1);
    h.clock.Advance(120'000);
  }
  bool IsLive() { return h.Run("SESSION.GET", newest).starts_with('*'); }
  void ExpectOutOfReach() {
    EXPECT_TRUE(h.Run("SESSION.GET", first, "FOLLOW").starts_with("-REPLACED "));
    EXPECT_EQ(h.Run("SESSION.SET", first, "FOLLOW", "FIELDS", "1", "n", "1"), kNoSession);
    EXPECT_EQ(h.Run("SESSION.INCR", first, "n", "1", "FOLLOW"), kNoSession);
    EXPECT_EQ(h.Run("SESSION.TOUCH", first, "FOLLOW"), kNoSession);
  }

  Harness h{RegisterSession, RegisterCommand};
  std::string first;
  std::string newest;
  std::string handle;
};

TEST_F(SessionSocketsTest, NoreuseOptionReportsARotatedTokenWithoutRevokingTheSession) {
  Rotate();
  EXPECT_TRUE(h.Run("SESSION.GET", first, "NOREUSE").starts_with("-REPLACED 120000 "));
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOREUSE", "NS", "blog"), "$-1\r\n");
  EXPECT_TRUE(IsLive());
  h.Run("SESSION.DESTROY", newest);
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOREUSE"), "$-1\r\n");
}

TEST_F(SessionSocketsTest, NograceOptionAcceptsOnlyTheCurrentToken) {
  Rotate({"GRACE", "120001"});
  const uint64_t records = h.Records();
  for (const char* const option : {"NOTOUCH", "NODATA", "BRIEF", "JOINED", "NOREUSE"})
    EXPECT_TRUE(h.Run("SESSION.GET", first, "NOGRACE", option).starts_with("-REPLACED 120000 "));
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOGRACE", "NS", "blog"), "$-1\r\n");
  EXPECT_EQ(h.Records(), records) << "a refused token extends nothing";
  EXPECT_EQ(h.Run("SESSION.GET", newest, "NOGRACE"), h.Run("SESSION.GET", first));
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOGRACE", "FOLLOW"),
            "-ERR NOGRACE and FOLLOW cannot be used together\r\n");
  h.Run("SESSION.DESTROY", newest);
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOGRACE"), "$-1\r\n");
}

TEST_F(SessionSocketsTest, NograceOptionLeavesReuseDetectionToNoreuse) {
  h.Run("SESSION.POLICY", "blog", "SET", "on-reuse", "revoke");
  first = newest = BulksIn(h.Run("SESSION.CREATE", "blog", "ana")).at(1);
  Rotate();
  EXPECT_TRUE(h.Run("SESSION.GET", first, "NOGRACE", "NOREUSE").starts_with("-REPLACED "));
  EXPECT_TRUE(IsLive());
  EXPECT_EQ(h.Run("SESSION.GET", first, "NOGRACE"), "$-1\r\n");
  EXPECT_FALSE(IsLive());
}

TEST_F(SessionSocketsTest, FollowOptionFindsTheSessionAfterEightRotations) {
  for (int i = 0; i < 8; ++i) Rotate();
  EXPECT_EQ(h.Run("SESSION.SET", first, "FOLLOW", "FIELDS", "1", "n", "1"), ":2\r\n");
  EXPECT_EQ(h.Run("SESSION.INCR", first, "n", "1", "FOLLOW", "NS", "shop"), ":2\r\n");
  EXPECT_EQ(h.Run("SESSION.TOUCH", first, "FOLLOW"), ":1800000\r\n");
  EXPECT_EQ(h.Run("SESSION.GET", first, "FOLLOW"), h.Run("SESSION.GET", newest));
  EXPECT_EQ(h.Run("SESSION.DESTROY", first, "FOLLOW", "NS", "shop"), ":1\r\n");
  EXPECT_FALSE(IsLive());
  EXPECT_NE(h.Run("SESSION.WHY", newest).find(Bulk("logout")), std::string::npos);
}

TEST_F(SessionSocketsTest, FollowOptionStopsAtARotationWithoutAGracePeriod) {
  for (const std::vector<std::string>& options :
       {std::vector<std::string>{"REAUTH"}, {"GRACE", "0"}, {"USER", "ana", "GRACE", "10"}}) {
    LogIn();
    Rotate();
    Rotate(options);
    Rotate();
    ExpectOutOfReach();
    EXPECT_EQ(h.Run("SESSION.DESTROY", first, "FOLLOW"), ":0\r\n");
    EXPECT_TRUE(IsLive());
  }
}

// An application may rotate an anonymous session to log a user in without telling the server.
TEST_F(SessionSocketsTest, FollowOptionIgnoresAnonymousSessionsAndLaterLogins) {
  first = newest = BulksIn(h.Run("SESSION.ANON", "shop")).at(1);
  Rotate();
  ExpectOutOfReach();
  h.Run("SESSION.PUT", "shop", newest, "ana", "XX");
  ExpectOutOfReach();
}

TEST_F(SessionSocketsTest, FollowOptionCanDestroyASessionAfterLoggingItOut) {
  Rotate();
  EXPECT_EQ(h.Run("SESSION.SET", first, "FOLLOW", "LOGOUT"), ":2\r\n");
  ExpectOutOfReach();
  EXPECT_EQ(h.Run("SESSION.DESTROY", first, "FOLLOW"), ":1\r\n");
  EXPECT_FALSE(IsLive());
}

TEST_F(SessionSocketsTest, SessionRevokeKeepsTheSessionNamedByExcepthandle) {
  h.Run("SESSION.CREATE", "shop", "ana");
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "ALL", "EXCEPTHANDLE", "short"),
            "-ERR EXCEPTHANDLE needs a handle, which has 16 characters\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "ALL", "EXCEPTHANDLE", handle), ":1\r\n");
  EXPECT_TRUE(IsLive());
}

}  // namespace
}  // namespace cloakroom
