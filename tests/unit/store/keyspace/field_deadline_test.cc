#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "store/collections/hash_value.h"
#include "store/keyspace/keyspace_digest.h"
#include "store/sessions/event_observer.h"
#include "tests/support/keyspace_dump.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

/// Runs each test with a packed hash (false), and with a table (true).
class FieldDeadlineTest : public testing::TestWithParam<bool>, public EventObserver {
 protected:
  using Events = std::vector<std::string>;

  FieldDeadlineTest() {
    log.now = 1000;
    if (GetParam()) log.keys.compact_limits().hash_entries_max = 0;
    log.keys.set_event_observer(this);
    log.HashSet("h", {"a", "1", "b", "2"});
  }
  void KeyExpired(uint32_t, std::string_view key) override {
    events.push_back("key " + std::string(key));
  }
  void FieldsExpired(uint32_t, std::string_view key, bool key_ends) override {
    events.push_back((key_ends ? "last fields " : "fields ") + std::string(key));
  }
  void KeyEvicted(uint32_t, std::string_view) override {}
  void SessionChanged(std::string_view, const SessionHandle&, SessionChange) override {}

  [[nodiscard]] std::string Shown(std::string_view key = "h", uint32_t db = 0) const {
    const Entry* const entry = log.Find(key, db);
    return entry == nullptr ? "none" : DumpEntry(*entry, log.now);
  }
  void SweepAll() {
    while (!log.keys.Sweep(log.now, 100)) {
    }
  }
  [[nodiscard]] std::string Digest() {
    KeyspaceDigest digest(log.keys, log.now);
    while (!digest.Step(100)) {
    }
    return digest.Text();
  }
  /// Adds `count` fields with one deadline.
  void AddMany(int count, TimeMs deadline) {
    for (int i = 0; i < count; ++i) {
      log.HashSet("h", {"f" + std::to_string(i), "v"});
      log.ExpireField("h", "f" + std::to_string(i), deadline);
    }
  }

  KeyspaceLog log;
  Events events;
};

// Deadlines are exclusive, and readers do not depend on a sweep.
TEST_P(FieldDeadlineTest, AFieldIsGoneAtItsDeadline) {
  log.ExpireField("h", "a", 1100);
  log.now = 1099;
  EXPECT_EQ(Shown(), "hash a=1@1100 b=2");
  log.now = 1100;
  EXPECT_EQ(Shown(), "hash b=2");
  EXPECT_EQ(HashSize(*log.Find("h"), log.now), 1U);
  EXPECT_EQ(HashGet(*log.Find("h"), "a", log.now), std::nullopt);
  EXPECT_EQ(events, Events{});
  SweepAll();
  EXPECT_EQ(HashSize(*log.Find("h"), kBeforeAllDeadlines), 1U);
  EXPECT_EQ(events, Events{"fields h"});
  EXPECT_EQ(log.keys.SizeWithFieldDeadlines(0), 0U);
}

TEST_P(FieldDeadlineTest, TheKeyEndsWithItsLastField) {
  log.ExpireField("h", "a", 1100);
  log.ExpireField("h", "b", 1200);
  EXPECT_EQ(log.keys.SizeWithDeadline(0), 0U) << "the key itself has no deadline";
  log.now = 1200;
  EXPECT_EQ(Shown(), "none");
  EXPECT_TRUE(DumpKeyspace(log.keys, log.now)[0].empty());
  SweepAll();
  EXPECT_EQ(log.keys.Size(0), 0U);
  EXPECT_EQ(events, Events{"last fields h"});
  EXPECT_EQ(log.keys.counters().expired_fields, 2U);
  EXPECT_EQ(log.keys.counters().expired_keys, 0U);
}

// Otherwise a replica that has swept and a primary that has not would differ.
TEST_P(FieldDeadlineTest, AnOpThatMeetsTheDeadStartsAnew) {
  log.batch.SetDeadline(0, log.keys.Ref("h"), 9000);
  log.ExpireField("h", "a", 1100);
  log.ExpireField("h", "b", 1200);
  log.now = 1100;
  log.ExpireField("h", "a", 5000);
  EXPECT_EQ(Shown(), "hash b=2@1200 @9000") << "a dead field is not revived";
  log.now = 1200;
  log.HashSet("h", {"c", "3"});
  EXPECT_EQ(Shown(), "hash c=3") << "the deadline of the key has ended with the key";
}

TEST_P(FieldDeadlineTest, SettingAFieldRemovesItsDeadline) {
  log.ExpireField("h", "a", 1100);
  log.HashSet("h", {"a", "9"});
  EXPECT_EQ(Shown(), "hash a=9 b=2");
  EXPECT_EQ(log.keys.SizeWithFieldDeadlines(0), 0U);
}

TEST_P(FieldDeadlineTest, CopiesAndNewNamesExpireToo) {
  log.ExpireField("h", "a", 1100);
  log.batch.Copy(0, log.keys.Ref("h"), 1, log.keys.Ref("copy"));
  log.batch.Rename(0, log.keys.Ref("h"), 2, log.keys.Ref("moved"));
  log.batch.SwapDb(2, 3);
  log.Apply();
  EXPECT_EQ(Shown("copy", 1), "hash a=1@1100 b=2");
  EXPECT_EQ(Shown("moved", 3), "hash a=1@1100 b=2");
  log.now = 1100;
  SweepAll();
  std::sort(events.begin(), events.end());
  EXPECT_EQ(events, (Events{"fields copy", "fields moved"}));
}

TEST_P(FieldDeadlineTest, AReplacedHashLeavesNoTimer) {
  log.HashSet("h", {"long", std::string(5000, 'x')});
  log.ExpireField("h", "a", 1100);
  log.Put("h", "text");
  EXPECT_EQ(log.keys.SizeWithFieldDeadlines(0), 0U);
  log.now = 1100;
  SweepAll();
  EXPECT_EQ(Shown(), "string text");
}

TEST_P(FieldDeadlineTest, TheDigestCoversDeadlinesAndNotTheDead) {
  const std::string without = Digest();
  log.ExpireField("h", "a", 1100);
  const std::string with = Digest();
  EXPECT_NE(with, without);
  log.ExpireField("h", "a", 1101);
  EXPECT_NE(Digest(), with);
  log.ExpireField("h", "a", kNoDeadline);
  AddMany(3, 1200);
  log.now = 1200;
  EXPECT_EQ(Digest(), without);
}

// A hash may lose very many fields at one moment. That must not hold up the server.
TEST_P(FieldDeadlineTest, ManyDeadFieldsAreFreedInSlices) {
  AddMany(5000, 1100);
  log.now = 1100;
  SeededRandom random(1);
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(HashPick(*log.Find("h"), log.now, random).deadline, kNoDeadline);
  while (log.keys.counters().expired_fields == 0) ASSERT_FALSE(log.keys.Sweep(log.now, 100));
  EXPECT_LE(log.keys.counters().expired_fields, 200U);
  EXPECT_EQ(HashSize(*log.Find("h"), log.now), 2U);
  SweepAll();
  EXPECT_EQ(log.keys.counters().expired_fields, 5000U);
}

// A dump file needs a newer version only for a deadline that it would contain.
TEST_P(FieldDeadlineTest, OnlyLiveFieldsCountAsHavingADeadline) {
  EXPECT_FALSE(log.keys.AnyFieldHasDeadline(log.now));
  log.ExpireField("h", "a", 1100);
  EXPECT_TRUE(log.keys.AnyFieldHasDeadline(1099));
  EXPECT_FALSE(log.keys.AnyFieldHasDeadline(1100));
}

INSTANTIATE_TEST_SUITE_P(Forms, FieldDeadlineTest, testing::Bool());

}  // namespace
}  // namespace cloakroom
