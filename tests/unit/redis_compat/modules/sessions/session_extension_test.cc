// A read applies its extension from what it has found, and a replica from the logged op. Both must
// reach the same state.

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/keyspace/keyspace_digest.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "tests/support/harness.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

class SessionExtensionTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kSessions = 120;

  static std::string IdOf(uint64_t number) {
    return "an-id-that-is-long-enough-" + std::to_string(number);
  }
  static std::string Finish(KeyspaceDigest& digest) {
    while (!digest.Step(1000)) continue;
    return digest.Text();
  }
  static std::string DigestOf(Keyspace& keys, TimeMs time) {
    KeyspaceDigest digest(keys, time);
    return Finish(digest);
  }

  /// Mostly reads, of anonymous sessions, of users with a few, and of one user with many.
  static std::vector<std::string> RandomCommand(std::mt19937_64& random) {
    const uint64_t number = random() % kSessions;
    const std::string id = IdOf(number);
    const std::string ns = number % 7 == 0 ? "blog" : "shop";
    const std::string user = number < 60 ? "ana" : number < 90 ? std::to_string(number / 2) : "";
    switch (random() % 16) {
      case 0:
      case 1:
      case 2:
        return {"SESSION.PUT", ns, id, user, "NX", "ABS", std::to_string(20 + random() % 200)};
      case 3:
        return {"SESSION.SET", id, "FIELDS", "1", "cart", std::string(random() % 300, '~')};
      case 4:
        if (random() % 4 == 0) return {"SESSION.REMEMBER", id, "300"};
        if (random() % 4 == 0) return {"SESSION.ROTATE", id, "GRACE", "5000"};
        if (random() % 30 == 0) return {"SESSION.REVOKE", ns, "ana", "ALL"};
        return {"SESSION.STATS", ns};
      case 5:
        return {"SESSION.GET", id, "FROM", "192.0.2." + std::to_string(random() % 3)};
      default:
        return {"SESSION.GET", id};
    }
  }
};

TEST_F(SessionExtensionTest, PrimaryMatchesItsLogAndKeepsExactCounts) {
  for (uint64_t seed = 1; seed <= SeedCount(3); ++seed) {
    std::mt19937_64 random(seed);
    Harness h({RegisterSession}, seed);
    Keyspace replica(h.shard.keys().databases(), seed);
    uint64_t applied = 0;
    h.Run("SESSION.POLICY", "shop", "SET", "quantum-ms", "0", "idle", "30", "anon-idle", "20",
          "anon-unread", "5");
    for (int round = 0; round < 30; ++round) {
      const TimeMs start = h.shard.now();
      ASSERT_TRUE(h.shard.log().Read(applied + 1, [&](const RecordHeader& header, auto ops) {
        replica.Apply(header, ops);
        applied = header.sequence;
      }));
      // The primary's digest is taken during the round, as a snapshot would be.
      KeyspaceDigest digest(h.shard.keys(), start);
      for (int step = 0; step < 150; ++step) {
        h.clock.Advance(random() % 3 == 0 ? static_cast<TimeMs>(random() % 100) : 0);
        h.Run(RandomCommand(random));
      }
      ASSERT_EQ(Finish(digest), DigestOf(replica, start)) << "seed " << seed;
      ASSERT_EQ(h.shard.keys().sessions().Inconsistencies(), std::vector<std::string>());
      (void)h.shard.Sweep(random() % 20 + 1);
    }
    EXPECT_GT(h.dispatcher.executor().read_slides(), 500U);
  }
}

TEST_F(SessionExtensionTest, ReadsKeepARememberedSessionOpenWithinAndBeyondItsRememberedTime) {
  Harness h{RegisterSession};
  h.Run("SESSION.PUT", "shop", IdOf(1), "ana", "IDLE", "100", "FIELDS", "1", "cart", "tea");
  ASSERT_NE(h.Run("SESSION.REMEMBER", IdOf(1), "595").front(), '-');
  for (int read = 0; read < 10; ++read) {
    h.clock.Advance(99'000);
    ASSERT_TRUE(h.Run("SESSION.GET", IdOf(1), "BRIEF").ends_with("tea\r\n")) << read;
  }
  h.clock.Advance(100'000);
  EXPECT_EQ(h.Run("SESSION.GET", IdOf(1)), "$-1\r\n");
}

// Slot migration relies on these two.
TEST_F(SessionExtensionTest, ObserversAndTheCountsOfOtherShardsSeeAnExtension) {
  struct Slides final : ChangeObserver {
    void WillApply(const Op& op) override { count += op.kind == kOpSessionSlide ? 1 : 0; }
    void SessionEnded(const SessionKey& /*key*/) override {}
    int count = 0;
  } slides;
  const SlotSet none;
  Harness h{RegisterSession};
  const SessionSpace& space = h.shard.keys().sessions();
  h.Run("SESSION.PUT", "shop", IdOf(1), "ana", "IDLE", "100");
  h.shard.keys().SetOwnSlots(&none, &none);
  ASSERT_EQ(space.quotas().ForeignCountsOf(nullptr, h.shard.now()).live, 1U);
  h.shard.keys().AddChangeObserver(slides);
  h.clock.Advance(60'000);
  h.Run("SESSION.GET", IdOf(1));
  h.shard.keys().RemoveChangeObserver(slides);
  EXPECT_EQ(slides.count, 1);
  EXPECT_EQ(space.quotas().ForeignCountsOf(nullptr, h.shard.now() + 99'999).live, 1U);
  EXPECT_EQ(space.quotas().ForeignCountsOf(nullptr, h.shard.now() + 100'000).live, 0U);
}

TEST_F(SessionExtensionTest, ExtensionClearsTheOriginOfAFormerClusterShard) {
  Harness h{RegisterSession};
  h.Run("SESSION.PUT", "shop", IdOf(1), "ana");
  h.shard.keys().LoadOrigin("a shard");
  h.clock.Advance(60'000);
  h.Run("SESSION.GET", IdOf(1));
  EXPECT_EQ(h.shard.keys().origin(), "");
}

}  // namespace
}  // namespace cloakroom
