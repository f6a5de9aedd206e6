#include "redis_compat/server/failed_logins.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "store/base/log.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::vector<std::string>& Logged() {
  static auto* const lines = new std::vector<std::string>;
  return *lines;
}

class FailedLoginsTest : public testing::Test {
 protected:
  FailedLoginsTest() {
    Logged().clear();
    SetLogSink([](LogLevel /*level*/, std::string_view line) { Logged().emplace_back(line); });
  }
  ~FailedLoginsTest() override { SetLogSink(nullptr); }

  FailedLogins logins;
};

TEST_F(FailedLoginsTest, NamesTheClient) {
  logins.Record("10.0.0.7:50412", 1);
  EXPECT_THAT(Logged(), ElementsAre("Authentication failed: client 10.0.0.7:50412"));
  logins.LogSummary(FailedLogins::kSpanUs + 1);
  EXPECT_EQ(Logged().size(), 1U) << "there were no more";
}

// An attacker who tries many passwords must not fill the disk with log lines, but must be noticed.
TEST_F(FailedLoginsTest, CountsFurtherFailuresInOneLine) {
  int64_t now_us = 5;
  for (int i = 0; i < 1000; ++i) logins.Record("10.0.0.7:" + std::to_string(i), now_us += 10);
  EXPECT_EQ(Logged().size(), FailedLogins::kNamedMax);
  logins.LogSummary(now_us);
  EXPECT_EQ(Logged().size(), FailedLogins::kNamedMax) << "the span is not over";
  logins.LogSummary(now_us += FailedLogins::kSpanUs);
  ASSERT_EQ(Logged().size(), FailedLogins::kNamedMax + 1);
  EXPECT_THAT(Logged().back(),
              HasSubstr("995 more times within 60 s, the last: client 10.0.0.7:999"));
  logins.Record("10.0.0.8:1", now_us);
  EXPECT_THAT(Logged().back(), HasSubstr("10.0.0.8:1"));
}

}  // namespace
}  // namespace cloakroom
