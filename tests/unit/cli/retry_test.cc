#include "client/cli/connection/retry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

TEST(TransientReplyTest, OnlyTheWholeFirstWordDecides) {
  for (const std::string code : {"TRYAGAIN", "UNCERTAIN", "CLUSTERDOWN", "PARTIAL", "LOADING",
                                 "BUSY", "MASTERDOWN", "NOREPLICAS"}) {
    EXPECT_TRUE(IsTransientReply(code)) << code;
    EXPECT_TRUE(IsTransientReply(code + " for a reason")) << code;
    EXPECT_FALSE(IsTransientReply("ERR " + code)) << code;
  }
  for (const char* error : {"", "BUSYKEY exists", "READONLY a replica", "OOM full", "MOVED 1 a:1"})
    EXPECT_FALSE(IsTransientReply(error)) << error;
}

class RetryTest : public testing::Test {
 protected:
  /// Retries an operation that fails with each of `errors` and then succeeds. An attempt takes
  /// 600 ms and a pause 400 ms.
  Result<void> RetryThrough(const std::vector<Error>& errors, TimeMs patience_ms) {
    const auto attempt = [&]() -> Result<void> {
      clock_.Advance(600);
      if (attempts_++ == errors.size()) return {};
      return tl::unexpected(errors[attempts_ - 1]);
    };
    return Retry(clock_, patience_ms, attempt, [this](const Error& error) {
      clock_.Advance(400);
      paused_for_.push_back(error.message);
      return pause_result_;
    });
  }

  const Error lost_{Code::kUnavailable, "connection lost"};
  const Error loading_{Code::kVerbatim, "LOADING the data"};
  ManualClock clock_;
  size_t attempts_ = 0;
  std::vector<std::string> paused_for_;
  Result<void> pause_result_;
};

TEST_F(RetryTest, PausesAfterEachTransientErrorUntilSuccess) {
  EXPECT_TRUE(RetryThrough({lost_, loading_}, 1001));
  EXPECT_THAT(paused_for_, testing::ElementsAre(lost_.message, loading_.message));
}

// The first attempt may itself wait for a long time, so the patience starts when it has failed.
TEST_F(RetryTest, GivesUpWithTheLastReasonOnceTheFirstFailureIsOldEnough) {
  const Result<void> done = RetryThrough({lost_, lost_, loading_}, 2000);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Code::kUnavailable);
  EXPECT_EQ(done.error().message, "gave up after 2 s: LOADING the data");
  EXPECT_EQ(paused_for_.size(), 2);
}

TEST_F(RetryTest, NoPatienceMeansOneAttempt) {
  EXPECT_FALSE(RetryThrough({lost_}, 0));
  EXPECT_EQ(attempts_, 1);
  EXPECT_TRUE(paused_for_.empty());
}

// Only a server's reply is classified by its first word.
TEST_F(RetryTest, ReturnsOtherErrorsUnchangedEvenWhenTheTimeIsUp) {
  for (const Error& error : {Error{Code::kVerbatim, "NOPERM no"}, Error{Code::kInvalid, "BUSY"}}) {
    attempts_ = 0;
    const Result<void> done = RetryThrough({lost_, error}, 1000);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, error.code);
    EXPECT_EQ(done.error().message, error.message);
  }
}

// Ctrl-C ends a pause with an error that would be transient if an attempt returned it.
TEST_F(RetryTest, AFailedPauseEndsTheLoop) {
  pause_result_ = Fail(Code::kUnavailable, "interrupted");
  const Result<void> done = RetryThrough({lost_}, 60'000);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().message, "interrupted");
  EXPECT_EQ(attempts_, 1);
}

}  // namespace
}  // namespace cloakroom
