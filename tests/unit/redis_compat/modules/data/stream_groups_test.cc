// Tests the behavior of consumer groups that the comparison with Redis 7.0 cannot cover: times, and
// what later versions have changed.

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/collections/stream_type.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

class GroupCommandsTest : public testing::Test {
 protected:
  /// Runs commands that "|" separates. Returns the strings and numbers of the last reply.
  std::string Run(const std::string& commands) {
    std::string reply;
    std::istringstream lines(commands);
    for (std::string line; std::getline(lines, line, '|');) {
      std::istringstream words(line);
      std::vector<std::string> args;
      while (!words.eof()) words >> args.emplace_back();
      reply = h.Run(args);
    }
    std::string text;
    std::istringstream parts(reply);
    for (std::string part; std::getline(parts, part); part.clear()) {
      part.pop_back();
      if (part == "$-1" || part == "*-1") part = "nil";
      if (part[0] != '*' && part[0] != '$') text += " " + part.substr(part[0] == ':' ? 1 : 0);
    }
    return text.erase(0, 1);
  }
  /// The counters of the only group after `commands`.
  std::string Progress(const std::string& commands) {
    const std::string text = Run(commands + "|XINFO GROUPS s");
    return text.substr(text.find("entries-read"));
  }
  void Fill() {
    Run("DEL s|XGROUP CREATE s g 0 MKSTREAM");
    for (int id = 1; id <= 5; ++id) Run("XADD s " + std::to_string(id) + " f v");
  }

  const std::string read = "XREADGROUP GROUP g c COUNT 1 STREAMS s >";
  Harness h{RegisterAllModules};
};

TEST_F(GroupCommandsTest, IdleTimesFollowRequestsAndDeliveries) {
  Fill();
  Run("XREADGROUP GROUP g c STREAMS s 0");
  h.clock.Advance(100);
  EXPECT_EQ(Run("XINFO CONSUMERS s g"), "name c pending 0 idle 100 inactive -1");
  Run("XREADGROUP GROUP g c STREAMS s >");
  h.clock.Advance(50);
  EXPECT_EQ(Run(read + "|XINFO CONSUMERS s g"), "name c pending 5 idle 0 inactive 50");
  EXPECT_EQ(Run("XREADGROUP GROUP g c COUNT 1 STREAMS s 0|XPENDING s g - + 2"),
            "1-0 c 0 2 2-0 c 50 1");
  EXPECT_EQ(Run("XPENDING s g IDLE 50 - + 1 c"), "2-0 c 50 1");
  EXPECT_EQ(Run("XCLAIM s g d 51 2 JUSTID"), "");
  EXPECT_EQ(Run("XCLAIM s g d 50 1 2 2 JUSTID"), "2-0");
  EXPECT_EQ(Run("XAUTOCLAIM s g d 50 0 COUNT 2 JUSTID"), "5-0 3-0 4-0");
}

TEST_F(GroupCommandsTest, ClaimTakesItsTimeByTheWallClockAndNeverFromTheFuture) {
  Fill();
  const TimeMs wall = h.clock.WallMs();
  const std::string claim = "XCLAIM s g c 0 1 FORCE JUSTID ";
  EXPECT_EQ(Run(claim + "IDLE 700|XPENDING s g - + 1"), "1-0 c 700 1");
  for (const TimeMs time : {wall + 1, TimeMs{-5}, INT64_MAX})
    EXPECT_EQ(Run(claim + "TIME " + std::to_string(time) + "|XPENDING s g - + 1"), "1-0 c 0 1");
  const std::string earlier = std::to_string(wall - 300);
  EXPECT_NE(Run(claim + "TIME " + earlier + "|XINFO STREAM s FULL").find("1-0 c " + earlier),
            std::string::npos);
}

TEST_F(GroupCommandsTest, StepOfTheWallClockMakesNoEntryIdle) {
  Fill();
  Run(read);
  h.clock.JumpWall(3'600'000);
  h.clock.Advance(20);
  EXPECT_EQ(Run("XPENDING s g - + 1"), "1-0 c 20 1");
  const std::string dumped = h.Run("DUMP", "s");
  const size_t start = dumped.find('\n') + 1;
  ASSERT_EQ(h.Run("RESTORE", "copy", "0", dumped.substr(start, dumped.size() - start - 2)),
            "+OK\r\n");
  EXPECT_EQ(Run("XPENDING copy g - + 1"), "1-0 c 20 1");
}

TEST_F(GroupCommandsTest, LagIsExactOrUnknownAfterEntriesAreRemoved) {
  Fill();
  EXPECT_EQ(Progress("XLEN s"), "entries-read nil lag 5");
  EXPECT_EQ(Progress(read), "entries-read 1 lag 4");
  EXPECT_EQ(Progress("XDEL s 3"), "entries-read 1 lag nil");
  EXPECT_EQ(Progress(read + "|" + read), "entries-read nil lag nil");
  EXPECT_EQ(Progress(read), "entries-read 5 lag 0");
  Fill();
  EXPECT_EQ(Progress(read + "|XTRIM s MAXLEN 2"), "entries-read 1 lag 2");
  EXPECT_EQ(Progress("XTRIM s MAXLEN 0"), "entries-read 1 lag 0");
  Fill();
  EXPECT_EQ(Progress("XGROUP SETID s g 3"), "entries-read nil lag nil");
  EXPECT_EQ(Progress("XGROUP SETID s g 3 ENTRIESREAD 3|" + read), "entries-read 4 lag 1");
}

TEST_F(GroupCommandsTest, PollingAnEmptyGroupRarelyWritesToTheLog) {
  Run("XGROUP CREATE s g 0 MKSTREAM|" + read);
  const uint64_t before = h.Records();
  for (int i = 0; i < 100; ++i, h.clock.Advance(1)) EXPECT_EQ(Run(read), "nil");
  EXPECT_LE(h.Records() - before, 10U);
}

TEST_F(GroupCommandsTest, FailedReadDeliversNothingFromItsOtherStreams) {
  Fill();
  EXPECT_TRUE(Run("XREADGROUP GROUP g c STREAMS s missing > >").starts_with("-NOGROUP"));
  EXPECT_EQ(Progress("XLEN s"), "entries-read nil lag 5");
}

TEST_F(GroupCommandsTest, ConsumersDoNotAbortTransactionsThatWatchTheStream) {
  Fill();
  EXPECT_EQ(Run("WATCH s|" + read + "|MULTI|XACK s g 1|EXEC"), "1");
}

TEST_F(GroupCommandsTest, OptionsAndNamesAreNotMistakenForKeys) {
  EXPECT_EQ(Run("COMMAND GETKEYS XREADGROUP NOACK GROUP streams block COUNT 1 STREAMS a b > >"),
            "a b");
}

}  // namespace
}  // namespace cloakroom
