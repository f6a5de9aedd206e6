#include "store/cluster/slots/migration_pause.h"

#include <gtest/gtest.h>

#include <optional>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

/// A cluster of two nodes, in which node 1 has just paused slot migration.
class SlotRestTest : public testing::Test {
 protected:
  SlotRestTest() {
    topology.nodes = {{.id = 1, .host = "a"}, {.id = 2, .host = "b"}};
    topology.settings = {{"slots-move", "yes"}, {MigrationPause::SettingOf(1), "first"}};
    EXPECT_TRUE(RestsFor(0, false));
  }

  /// Advances the clock, and returns whether slot migration is still paused.
  bool RestsFor(TimeMs span_ms, bool captures) {
    for (TimeMs left_ms = span_ms; left_ms >= 0; left_ms -= 100) {
      static_cast<void>(
          rest_.End(topology, 1, captures, [this](NodeId) { return since_contact_ms; }));
      if (left_ms > 0) clock_.Advance(100);
    }
    return MigrationPause::IsOn(topology);
  }

  Topology topology;
  std::optional<TimeMs> since_contact_ms = 0;

 private:
  ManualClock clock_;
  MigrationPause rest_{clock_};
};

// The migration pause must grow with the download time, because a backup tool fsyncs each file
// before it contacts the next node, and large files take longer to sync.
TEST_F(SlotRestTest, MigrationPauseLastsTwiceTheDownloadTimePlusAGracePeriod) {
  EXPECT_TRUE(RestsFor(60'000, true));
  EXPECT_TRUE(RestsFor(60'000 + MigrationPause::kGraceMs - 100, false));
  EXPECT_FALSE(RestsFor(100, false));
  EXPECT_EQ(topology.settings.size(), 1U);
}

TEST_F(SlotRestTest, MigrationPauseIsExtendedOnlyByANewRequest) {
  EXPECT_TRUE(RestsFor(MigrationPause::kGraceMs - 100, false));
  topology.settings[MigrationPause::SettingOf(1)] = "second";
  EXPECT_TRUE(RestsFor(2000, false));
  EXPECT_FALSE(RestsFor(MigrationPause::kGraceMs, true));
}

TEST_F(SlotRestTest, MigrationPauseEndsWhenTheRequestingNodeIsGone) {
  topology.settings = {{MigrationPause::SettingOf(2), "x"}};
  EXPECT_TRUE(RestsFor(60'000, false));
  since_contact_ms = MigrationPause::kGraceMs;
  EXPECT_FALSE(RestsFor(0, false));
  since_contact_ms = 0;
  topology.settings = {{MigrationPause::SettingOf(3), "of a node that was removed"}};
  EXPECT_FALSE(RestsFor(0, false));
}

}  // namespace
}  // namespace cloakroom
