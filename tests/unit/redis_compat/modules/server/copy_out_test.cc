#include <gtest/gtest.h>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using CopyState = CopyStatus::State;

class CopyOutTest : public testing::Test {
 protected:
  Harness h{{RegisterCopyOut, RegisterTransactions}};
};

// COPYOUT START waits until the copy begins or fails. It can answer with the error of the Redis.
TEST_F(CopyOutTest, StartAnswersWhenItIsKnownWhetherItBegins) {
  EXPECT_EQ(h.Run("COPYOUT", "START", "redis://host", "REPLACE"), "");
  EXPECT_TRUE(h.last_outcome.postponed);
  EXPECT_EQ(h.server.copied_to, "redis://host replace");
  h.server.copy.state = CopyState::kCopying;
  EXPECT_EQ(h.Run("COPYOUT", "START", "redis://host", "REPLACE"), "+OK\r\n");
  EXPECT_EQ(h.server.copy.job, 1U) << "it was begun once";

  EXPECT_EQ(h.Run("COPYOUT", "START", "redis://host"), "");
  h.server.copy.state = CopyState::kFailed;
  h.server.copy.target = "host:6379/0";
  h.server.copy.error = "WRONGPASS no";
  EXPECT_EQ(h.Run("COPYOUT", "START", "redis://host"), "-ERR host:6379/0: WRONGPASS no\r\n");
}

TEST_F(CopyOutTest, StopAnswersWhenAllHasArrived) {
  EXPECT_EQ(h.Run("COPYOUT", "STOP"), "-ERR nothing is being copied out\r\n");
  h.server.copy.job = 5;
  h.server.copy.state = CopyState::kFollowing;
  EXPECT_EQ(h.Run("COPYOUT", "STOP"), "");
  h.server.copy.state = CopyState::kStopped;
  EXPECT_EQ(h.Run("COPYOUT", "STOP"), "+OK\r\n");
  h.server.copy.state = CopyState::kFollowing;
  EXPECT_EQ(h.Run("COPYOUT", "STOP", "NOW"), "+OK\r\n");
}

TEST_F(CopyOutTest, WaitAnswersOnceTheCopyIsUpToDate) {
  EXPECT_EQ(h.Run("COPYOUT", "WAIT"), "-ERR nothing is being copied out\r\n");
  h.server.copy.state = CopyState::kPaused;
  EXPECT_EQ(h.Run("COPYOUT", "WAIT"), "");
  h.server.copy.state = CopyState::kFollowing;
  EXPECT_EQ(h.Run("COPYOUT", "WAIT"), "+OK\r\n");
}

TEST_F(CopyOutTest, BadWordsChangeNothing) {
  EXPECT_EQ(h.Run("COPYOUT", "START", "redis://host", "NOW"), "-ERR syntax error\r\n");
  EXPECT_EQ(h.Run("COPYOUT", "STOP", "LATER"), "-ERR syntax error\r\n");
  EXPECT_EQ(h.server.copied_to, "");
  EXPECT_TRUE(h.Run("COPYOUT", "STATUS").starts_with("*16\r\n$5\r\nstate\r\n$4\r\nnone\r\n"));
}

}  // namespace
}  // namespace cloakroom
