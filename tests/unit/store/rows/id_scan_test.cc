#include "store/rows/id_scan.h"

#include <gtest/gtest.h>

#include "store/rows/friendship.h"
#include "store/rows/ids.h"
#include "store/rows/unique_value.h"

namespace cloakroom {
namespace {

TEST(IdScanTest, SequenceRecoverySkipsPastTheHighestIdInUse) {
  IdScan scan;
  scan.RecordSequence("web", 7);
  scan.RecordSequence("accounts", 3);
  for (const char* const id : {"40", "ana", "-5", "99999999999999999999"}) scan.RecordId("web", id);
  scan.RecordId("forum", "900");
  EXPECT_EQ(scan.Skipped(10), (IdScan::Values{{"accounts", 910}, {"forum", 910}, {"web", 50}}));
  EXPECT_EQ(scan.Floor(10), 910);
}

TEST(IdScanTest, SequenceRecoveryStopsAtTheMaximumIdWithoutAffectingOtherSequences) {
  IdScan scan;
  scan.RecordSequence("old", kIdMax - 50);
  scan.RecordSequence("young", 1);
  scan.RecordId("old", std::to_string(kIdMax - 20));
  EXPECT_EQ(scan.Skipped(10), (IdScan::Values{{"old", kIdMax - 10}, {"young", 11}}));
  EXPECT_EQ(scan.Skipped(kIdMax).at("old"), kIdMax);
}

// A user's record may have been on a lost shard while other rows still refer to the user's id.
TEST(IdScanTest, IdScanFindsIdsInFriendListsAndUniqueIndexes) {
  Keyspace keys(1, 1);
  WriteBatch batch;
  const auto skipped = [&](uint64_t record) {
    keys.Apply({record, 1, 1}, batch.bytes());
    batch.Clear();
    IdScan scan;
    while (scan.Step(keys, 1)) {
    }
    return scan.Skipped(0).at("web");
  };
  SkipIds(keys, "web", 5, batch);
  EXPECT_EQ(skipped(1), 5);
  PutFriendRow(keys, {"web", "1", "60"}, {FriendState::kSent, 1}, batch);
  EXPECT_EQ(skipped(2), 60);
  (*IndexKey("web", "email", "a@example.org"))->Put(keys, "700", batch);
  EXPECT_EQ(skipped(3), 700);
}

}  // namespace
}  // namespace cloakroom
