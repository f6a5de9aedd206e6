#include "store/persistence/kept_snapshots.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/base/check.h"
#include "tests/support/sim_machine.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class KeptImagesTest : public testing::Test {
 protected:
  KeptImagesTest() {
    options.directory = "/data";
    options.snapshots_kept = 2;
    CHECK(machine.disk.MakeDirectoryNow("/data"));
  }
  /// Lets an image of record `sequence` lie there.
  void Add(uint64_t sequence) {
    const std::string path = "/data/" + SnapshotName(sequence);
    CHECK(machine.disk.OpenNow(path, Disk::Mode::kCreate));
    images.Add({path, sequence, 0});
    images.Trim();
  }
  [[nodiscard]] std::vector<std::string> Files() { return *machine.disk.ListNow("/data"); }

  SimMachine machine{1};
  PersistenceOptions options;
  std::vector<uint64_t> trimmed;
  uint64_t kept_from = UINT64_MAX;
  KeptSnapshots images{machine.disk, options,
                       [this](uint64_t oldest) { trimmed.push_back(oldest); },
                       [this] { return kept_from; }};
};

// The log must reach back to the oldest image that still exists.
TEST_F(KeptImagesTest, ReportsTheOldestImageOnceOlderOnesAreRemoved) {
  for (const uint64_t sequence : {1, 2}) Add(sequence);
  EXPECT_THAT(trimmed, ElementsAre(1, 1));
  trimmed.clear();
  for (const uint64_t sequence : {3, 4}) Add(sequence);
  EXPECT_TRUE(images.busy());
  EXPECT_THAT(trimmed, IsEmpty()) << "no image has gone yet";
  machine.Settle();
  EXPECT_FALSE(images.busy());
  EXPECT_THAT(trimmed, ElementsAre(3));
  EXPECT_THAT(Files(), ElementsAre(SnapshotName(3), SnapshotName(4)));
}

// Without an image from before it, the log that log-keep retains could not be replayed.
TEST_F(KeptImagesTest, RetainedLogAlwaysHasAnImageBeforeIt) {
  constexpr uint64_t kKeptRecords = 10;
  for (uint64_t sequence = 1; sequence < 50; ++sequence) {
    kept_from = std::max(sequence, kKeptRecords + 2) - kKeptRecords;
    Add(sequence);
    machine.Settle();
    EXPECT_LE(Files().size(), 4U);
    EXPECT_LT(trimmed.back(), kept_from);
    EXPECT_GE(trimmed.back() + 2 * kKeptRecords, sequence);
  }
}

TEST_F(KeptImagesTest, NoImageIsRemovedWhileTheyAreHeld) {
  ASSERT_TRUE(images.Hold());
  EXPECT_FALSE(images.Hold());
  for (const uint64_t sequence : {1, 2, 3}) Add(sequence);
  machine.Settle();
  EXPECT_EQ(Files().size(), 3U);
  images.Release();
  machine.Settle();
  EXPECT_THAT(Files(), ElementsAre(SnapshotName(2), SnapshotName(3)));
}

}  // namespace
}  // namespace cloakroom
