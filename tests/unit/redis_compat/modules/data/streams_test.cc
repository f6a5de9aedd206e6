// Tests the behavior of streams that the comparison with redis-server cannot cover.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"
#include "store/operations/data/stream.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

class StreamCommandsTest : public testing::Test {
 protected:
  const Entry& Stored() { return *h.shard.keys().FindStored(0, h.shard.keys().Ref("s")); }
  void Add(int count, const std::string& length, const std::string& field, size_t value_bytes) {
    for (int i = 0; i < count; ++i)
      h.Run("XADD", "s", "MAXLEN", "~", length, "*", field, std::string(value_bytes, 'v'));
  }

  Harness h{RegisterStreamWrites, RegisterStreamReads};
};

TEST_F(StreamCommandsTest, GeneratedIdDoesNotFollowTheClockBackwards) {
  EXPECT_EQ(*NextStreamId({500, 3}, {}, 600), (StreamId{600, 0}));
  EXPECT_EQ(*NextStreamId({500, 3}, {}, 400), (StreamId{500, 4}));
  EXPECT_EQ(*NextStreamId({500, UINT64_MAX}, {}, 400), (StreamId{501, 0}));
}

TEST_F(StreamCommandsTest, ApproximateTrimKeepsFewerThanHundredExtraEntries) {
  Add(300, "300", "f", 1);
  for (int i = 0; i < 500; ++i) {
    Add(1, "300", "f", 1);
    ASSERT_GE(StreamView(&Stored()).size(), 300U);
    ASSERT_LT(StreamView(&Stored()).size(), 400U);
  }
}

TEST_F(StreamCommandsTest, ApproximateTrimIsExactForLargeEntries) {
  Add(50, "10", "f", 5000);
  EXPECT_EQ(h.Run("XLEN", "s"), ":10\r\n");
}

TEST_F(StreamCommandsTest, EntriesShareFieldNamesAfterManyOtherNamesWereTrimmed) {
  for (int i = 0; i < 300; ++i) Add(1, "1000", std::to_string(i), 1);
  Add(3000, "1000", std::string(200, 'f'), 1);
  EXPECT_LT(StreamView(&Stored()).size_bytes(), 30'000U);
}

TEST_F(StreamCommandsTest, SnapshotKeepsTheFieldNamesOfEntriesTrimmedMeanwhile) {
  Add(500, "1000", "old", 1);
  std::vector<std::string> before;
  std::vector<std::string> captured;
  TypeOf(ValueType::kStream).ForEach(Stored(), 0, [&](const Element& each) {
    before.emplace_back(each.value);
  });
  const auto capture = CollectionOf(Stored())->BeginCapture(
      0, [&](const Element& each) { captured.emplace_back(each.value); });
  h.Run("XTRIM", "s", "MAXLEN", "0");
  Add(1, "1000", "new", 1);
  size_t budget = SIZE_MAX;
  ASSERT_TRUE(capture->Step(budget));
  EXPECT_EQ(captured, before);
}

TEST_F(StreamCommandsTest, SnapshotRejectsATruncatedSmallStream) {
  Add(3, "1000", "f", 1);
  const std::string_view value = Stored().value();
  for (size_t size = 0; size <= value.size(); ++size)
    EXPECT_EQ(TypeOf(ValueType::kStream).IsWellFormed(Encoding::kPlain, value.substr(0, size)),
              size == value.size());
}

}  // namespace
}  // namespace cloakroom
