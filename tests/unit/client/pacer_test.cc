#include "client/cli/copy_in/pacer.h"

#include <gtest/gtest.h>

namespace cloakroom::copy_in {
namespace {

class PacerTest : public testing::Test {
 protected:
  PacerTest() {
    pacer.RecordSize(0, "huge", 50'000'000);
    pacer.RecordSize(0, "medium", 1500);
  }
  static Pacer::KeysByDb Only(const char* key) { return {{0, {key}}}; }

  Pacer pacer;
};

TEST_F(PacerTest, OnlyValuesThatAreStillLargeWait) {
  EXPECT_TRUE(pacer.IsLarge(0, "medium"));
  EXPECT_FALSE(pacer.IsLarge(1, "medium"));
  pacer.RecordSize(0, "medium", 100);
  EXPECT_FALSE(pacer.IsLarge(0, "medium"));
}

TEST_F(PacerTest, AReadTakesOneFiftiethOfTheTime) {
  pacer.Defer(0, "huge", 900);
  pacer.Charge(/*busy_us=*/100'000, 1000);
  EXPECT_TRUE(pacer.Next(5899).empty());
  EXPECT_EQ(pacer.Next(5900), Only("huge"));
}

// Medium values are many, so an exception for them would take any share of the source's time.
TEST_F(PacerTest, OnlyTheCutoverTakesAMediumValueDuringAPause) {
  pacer.Charge(/*busy_us=*/1'000'000, 1000);
  pacer.Defer(0, "huge", 900);
  pacer.Defer(0, "medium", 900);
  EXPECT_TRUE(pacer.Next(49'999).empty());
  EXPECT_EQ(pacer.All(), (Pacer::KeysByDb{{0, {"huge", "medium"}}}));
}

// The reported lag comes from since_ms, so further changes must not move it.
TEST_F(PacerTest, TheLagIsThatOfTheOldestChangeThatIsNotCopied) {
  pacer.Defer(0, "huge", 900);
  pacer.Defer(0, "medium", 1900);
  pacer.Defer(0, "huge", 2900);
  EXPECT_EQ(pacer.Next(3000), Only("huge"));
  EXPECT_EQ(pacer.since_ms(), 900);
  pacer.Release(Only("huge"));
  EXPECT_EQ(pacer.since_ms(), 1900);
  pacer.Release(Only("medium"));
  EXPECT_EQ(pacer.since_ms(), std::nullopt);
}

}  // namespace
}  // namespace cloakroom::copy_in
