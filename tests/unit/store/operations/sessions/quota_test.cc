#include <algorithm>

#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/user.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

using ArgList = std::vector<std::string_view>;

class QuotaTest : public SessionTest {
 protected:
  std::vector<std::string> CreateMany(size_t count, std::string_view user) {
    std::vector<std::string> tokens;
    tokens.reserve(count);
    for (size_t i = 0; i < count; ++i) tokens.push_back(Create(user).token);
    return tokens;
  }
  size_t Living(const std::vector<std::string>& tokens) {
    return static_cast<size_t>(
        std::ranges::count_if(tokens, [this](const auto& token) { return Lives(token); }));
  }
  bool IsRefused(std::string_view user) { return Create(user).token.starts_with("QUOTA "); }
  SessionCounts Counts() { return space().OwnCountsOf(space().FindNamespace("shop"), shard.now); }
  /// Sets max-memory to what the sessions take now.
  void FillMemory() { Policy("max-memory", std::to_string(Counts().bytes)); }
  void TearDown() override { EXPECT_EQ(space().Inconsistencies(), std::vector<std::string>()); }
};

TEST_F(QuotaTest, VisitorsMakeRoomAndUsersNever) {
  Policy("max-sessions", "3");
  const std::vector<std::string> visitors = CreateMany(3, "");
  const std::string ana = Create("ana").token;
  EXPECT_FALSE(Lives(visitors[0]));
  EXPECT_EQ(Living(visitors), 2U);
  const std::vector<std::string> bobs = CreateMany(2, "bob");
  for (const std::string_view user : {"", "eve"})
    EXPECT_EQ(Create(user).token,
              "QUOTA max-sessions 3 of the namespace leaves no room for another session");
  EXPECT_TRUE(Lives(ana));
  EXPECT_EQ(Living(bobs), 2U);
  EXPECT_EQ(Counters().evicted, 3U);
  EXPECT_EQ(Counters().refused, 2U);
  EXPECT_EQ(Destroy({ana}), 1U);
  EXPECT_FALSE(IsRefused("eve"));
}

// Most reads log nothing, and still count as uses.
TEST_F(QuotaTest, VisitorsWhoComeBackOutliveAFlood) {
  Policy("max-sessions", "1000");
  const std::vector<std::string> readers = CreateMany(600, "");
  for (int second = 0; second < 10; ++second) {
    shard.now += kSecondMs;
    for (const std::string& token : readers) ASSERT_TRUE(Get(token).has_value());
    CreateMany(300, "");
  }
  EXPECT_EQ(Living(readers), 600U);
  EXPECT_EQ(Counts().live, 1000U);
}

TEST_F(QuotaTest, AFloodLeavesFewTombstones) {
  Policy("max-sessions", "10");
  const std::vector<std::string> flood = CreateMany(2000, "");
  EXPECT_EQ(Put(flood[0], Request("")).error().code, Code::kNoSession);
  size_t entries = 0;
  space().ForEachEntry([&](const Entry&) { ++entries; });
  EXPECT_EQ(entries, 110U);
}

// The visitors are few among many sessions, and older than the quota.
TEST_F(QuotaTest, FindsVisitorsBeforeAnySweep) {
  SessionRequest other = Request("");
  other.ns = "blog";
  for (int i = 0; i < 30'000; ++i) Create(other);
  const std::vector<std::string> visitors = CreateMany(3, "");
  Policy("max-sessions", "3");
  EXPECT_EQ(Living(CreateMany(3, "ana")), 3U);
  EXPECT_EQ(Living(visitors), 0U);
  EXPECT_EQ(space().CountsOf(space().FindNamespace("blog"), shard.now).live, 30'000U);
}

TEST_F(QuotaTest, ALogoutMayAddAFlashMessageOnce) {
  ASSERT_TRUE(Put(kForeign, Request("ana")).has_value());
  FillMemory();
  const std::string text(300, '\1');
  const ArgList large = {"flash", text};
  const ArgList small = {"flash", "goodbye"};
  const ArgList more = {"more", "goodbye"};
  EXPECT_EQ(Set(kForeign, {.fields = large, .logout = true}), Failure(Code::kVerbatim));
  EXPECT_EQ(Set(kForeign, {.fields = small, .logout = true}), 2);
  EXPECT_TRUE(View(kForeign).anonymous());
  EXPECT_EQ(Set(kForeign, {.if_version = 2, .fields = more, .logout = true}),
            Failure(Code::kVerbatim));
}

TEST_F(QuotaTest, EachWayToGrowCountsAndNothingElse) {
  const ArgList fields = {"n", "255", "text", "a b"};
  SessionRequest request = Request("ana");
  request.fields = fields;
  ASSERT_TRUE(Put(kForeign, request).has_value());
  EXPECT_EQ(Counts().bytes, 80U + 3 + (1 + 2) + (4 + 4));
  FillMemory();
  const size_t records = shard.log.size();
  const ArgList longer = {"n", "255", "text", "a\1bc"};
  EXPECT_EQ(SetFields(kForeign, longer), Failure(Code::kVerbatim));
  EXPECT_EQ(IncrementSession(space(), kForeign, "n", 1, shard.now, shard.batch).error().message,
            "QUOTA max-memory 94 of the namespace leaves no room for this write");
  request.fields = longer;
  EXPECT_FALSE(Put(kForeign, request).has_value());
  EXPECT_FALSE(Rotate(kForeign).has_value());
  EXPECT_EQ(shard.log.size(), records);

  Policy("max-memory", "1");
  EXPECT_EQ(SetFields(kForeign, {"n", "254"}), 2);
  request.fields = fields;
  EXPECT_TRUE(Put(kForeign, request).has_value());
  const ArgList names = {"text"};
  SetSessionRequest deletion;
  deletion.deleted = names;
  EXPECT_EQ(Set(kForeign, deletion), 4);
  shard.now += 10 * kMinuteMs;
  EXPECT_EQ(Get(kForeign)->seen, shard.now);
  EXPECT_EQ(Destroy({kForeign}), 1U);
  EXPECT_EQ(Counts(), SessionCounts());
}

TEST_F(QuotaTest, AWriteThatCannotFitEvictsNobodyNorItself) {
  const std::vector<std::string> visitors = CreateMany(3, "");
  FillMemory();
  EXPECT_EQ(SetFields(visitors[0], {"a", std::string(160, '\1')}), Failure(Code::kVerbatim));
  EXPECT_EQ(Living(visitors), 3U);
  EXPECT_EQ(SetFields(visitors[0], {"a", std::string(100, '\1')}), 2);
  EXPECT_TRUE(Lives(visitors[0]));
  EXPECT_EQ(Living(visitors), 1U);
}

TEST_F(QuotaTest, WhatTheCapEndsMakesRoom) {
  Policy("max", "1");
  Policy("max-sessions", "1");
  Create("ana");
  FillMemory();
  const IssuedSession second = Create("ana");
  EXPECT_EQ(second.evicted.size(), 1U);
  const ArgList fields = {"a", "1"};
  SessionRequest larger = Request("ana");
  larger.fields = fields;
  EXPECT_TRUE(Create(larger).token.starts_with("QUOTA max-memory"));
  EXPECT_TRUE(Lives(second.token)) << "a refused login logs nobody out";
}

TEST_F(QuotaTest, ALoweredQuotaIsReachedStepByStep) {
  const std::vector<std::string> users = CreateMany(5, "ana");
  const std::vector<std::string> visitors = CreateMany(400, "");
  Policy("max-sessions", "4");
  EXPECT_TRUE(IsRefused(""));
  EXPECT_EQ(Counts().live, 405U) << "no eviction could help";
  Policy("max-sessions", "10");
  Create("");
  EXPECT_EQ(Counts().live, 405U - 256 + 1);
  Create("");
  EXPECT_EQ(Counts().live, 10U);
  EXPECT_EQ(Living(users), 5U);
}

// Nothing is swept here: what has ended is still in memory.
TEST_F(QuotaTest, WhatHasEndedTakesNoRoom) {
  for (const size_t count : {size_t{100}, size_t{5000}}) {
    Policy("max-sessions", std::to_string(count));
    Policy("max-memory", std::to_string(count * 83));
    const auto fill = [&] {
      EXPECT_EQ(Living(CreateMany(count, "ana")), count);
      EXPECT_TRUE(IsRefused("ana"));
    };
    fill();
    RevokeUser(space(), "shop", "ana", {}, shard.now, shard.batch);
    shard.Commit();
    fill();
    shard.now += kHourMs;
    fill();
    RevokeNamespace(space(), "shop", shard.now, shard.batch);
    shard.Commit();
    EXPECT_EQ(Counts(), SessionCounts());
    shard.SweepAll();
  }
}

TEST_F(QuotaTest, AShardKeepsThePartOfItsSlots) {
  SlotSet own = ~SlotSet();
  const SlotSet held;
  space().SetOwnSlots(&own, &held);
  Policy("max-sessions", "400");
  CreateMany(400, "");
  // Three quarters of the key slots have left, and are not swept yet. Friend slots do not count.
  own = KeySlotsOf(own) >> kSlotCount / 4 * 3 | own << kSlotCount;
  const uint64_t all = space().CountsOf(nullptr, shard.now).live;
  const uint64_t foreign = all - Counts().live;
  CreateMany(400, "");
  EXPECT_EQ(Counts().live, 100U);
  EXPECT_EQ(space().CountsOf(nullptr, shard.now).live, 100 + foreign);
  ASSERT_TRUE(own[SlotOf("bob{b}")]);
  CreateMany(100, "bob{b}");
  EXPECT_EQ(Create("bob{b}").token,
            "QUOTA max-sessions 400 of the namespace leaves no room for another session in this "
            "shard, whose part is 100");
  space().SetOwnSlots(nullptr, nullptr);
}

TEST_F(QuotaTest, AVisitorWhoIsLoggingInElsewhereIsSpared) {
  Policy("max-sessions", "2");
  const std::vector<std::string> visitors = CreateMany(2, "");
  RotateRequest login;
  login.user = "ana";
  std::string token;
  const auto leaving =
      BeginOutgoing(space(), visitors[0], login, shard.now, shard.random, token, shard.batch);
  shard.Commit();
  Create("");
  EXPECT_FALSE(Lives(visitors[1]));
  SessionSpace::Placed placed;
  EXPECT_TRUE(DescribeOutgoing(space(), *leaving, shard.now, placed));
}

}  // namespace
}  // namespace cloakroom
