// Random verbs under changing quotas. Each step is checked against what a quota promises.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "store/operations/sessions/session.h"
#include "store/operations/sessions/user.h"
#include "tests/support/seeds.h"
#include "tests/support/session_shard.h"

namespace cloakroom {
namespace {

/// Does each verb twice: with the quota, and on a copy of the state that has none. The copy tells
/// what the verb needs.
class QuotaMachine {
 public:
  explicit QuotaMachine(uint64_t seed) : shard_(seed), free_(seed + 1), dice_(seed * 131 + 3) {}

  void Step() {
    const uint64_t roll = Below(200);
    if (roll < 170) return Write();
    if (roll < 190) {
      shard_.now += static_cast<TimeMs>(Below(20'000));
      if (Below(2) == 0) shard_.space.Sweep(shard_.now, 1 + Below(20));
      if (Below(9) == 0) free_.space.Sweep(shard_.now, 1000);
      return;
    }
    if (roll < 193) return ChangeQuota();
    if (roll < 199) {
      const std::string token = AnyToken();
      const PresentedToken tokens[] = {token};
      (void)DestroySessions(shard_.space, tokens, shard_.now, shard_.batch);
    } else if (Below(4) == 0) {
      RevokeNamespace(shard_.space, "shop", shard_.now, shard_.batch);
    } else {
      RevokeUser(shard_.space, "shop", "crowd", {}, shard_.now, shard_.batch);
    }
    free_.now = shard_.now;
    SessionShard::Apply(free_.space, 0, shard_.now, shard_.batch.bytes());
    shard_.Commit();
  }

  void Check() {
    EXPECT_EQ(shard_.space.Inconsistencies(), std::vector<std::string>());
    EXPECT_EQ(Counts(shard_), Counts(free_)) << "whatever each has freed, and shares";
  }
  [[nodiscard]] SessionCounters counters() const { return shard_.space.CountersOf(nullptr); }

 private:
  uint64_t Below(uint64_t bound) { return dice_.Below(bound); }
  std::string AnyToken() {
    if (tokens_.empty()) return "no-such-token-at-all-000";
    return tokens_[tokens_.size() - 1 - Below(std::min<uint64_t>(tokens_.size(), 100))];
  }
  [[nodiscard]] SessionCounts Counts(const SessionShard& of) const {
    const Namespace* const ns = of.space.FindNamespace("shop");
    return ns == nullptr ? SessionCounts() : of.space.CountsOf(ns, shard_.now);
  }

  void ChangeQuota() {
    SessionPolicy policy;
    quota_ = policy.quota = {Below(2) * Below(120), Below(2) * Below(30'000)};
    Add(shard_.batch, SessionPolicyOp{"shop", policy});
    shard_.Commit();
  }

  /// One command, as a function of the shard that it runs on. Its result is the error's message.
  [[nodiscard]] std::function<std::string(SessionShard&)> DrawWrite() {
    std::vector<std::string> words;
    for (uint64_t n = Below(4); n > 0; --n) {
      words.push_back("f" + std::to_string(Below(4)) + std::string(Below(30) == 0 ? 600 : 0, 'n'));
      words.push_back(Below(2) == 0 ? std::string(Below(300), "v\1"[Below(2)])
                                    : std::to_string(Below(70'000)));
    }
    const uint64_t kind = Below(10);
    const std::string user = Below(2) == 0   ? ""
                             : Below(2) == 0 ? "crowd"
                                             : "u" + std::to_string(Below(99));
    const std::string ns = Below(8) == 0 ? "blog" : "shop";
    return [=, this, token = AnyToken(), seed = dice_.Next()](SessionShard& on) -> std::string {
      SeededRandom random(seed);
      const std::vector<std::string_view> views(words.begin(), words.end());
      const auto error = [](const auto& result) { return result ? "" : result.error().message; };
      const auto keep = [&](const Result<IssuedSession>& made) {
        if (made && &on == &shard_) tokens_.push_back(made->token);
        return error(made);
      };
      SessionRequest request;
      request.ns = ns;
      request.user = user;
      request.idle_ms = static_cast<TimeMs>(1 + seed % 600) * kSecondMs;
      request.fields = views;
      if (kind < 5) return keep(CreateSession(on.space, request, on.now, random, on.batch));
      if (kind == 5)
        return error(PutSession(on.space, token, request, {}, on.now, random, on.batch));
      if (kind == 6) return error(IncrementSession(on.space, token, "n", 200, on.now, on.batch));
      RotateRequest rotation;
      if (!user.empty()) rotation.user = user;
      if (kind == 7)
        return keep(RotateSession(on.space, token, rotation, on.now, random, on.batch));
      SetSessionRequest set;
      (kind == 8 ? set.fields : set.meta) = views;
      return error(SetSession(on.space, token, set, on.now, on.batch));
    };
  }

  void Write() {
    const auto write = DrawWrite();
    free_.now = shard_.now;
    const SessionCounts before = Counts(shard_);
    const std::string error = write(shard_);
    const std::string free_error = write(free_);
    if (error.starts_with("QUOTA ")) {
      ASSERT_EQ(free_error, "");
      ASSERT_TRUE(shard_.Dropped());
      return CheckRefusal(before);
    }
    ASSERT_EQ(error, free_error);
    if (!error.empty()) {  // A reused token leaves a trace only where the quota has room.
      shard_.batch.Clear();
      return free_.batch.Clear();
    }
    // The evictions come first, and the rest is what the verb does without a quota.
    const std::string ops = shard_.batch.bytes();
    ASSERT_TRUE(ops.ends_with(free_.batch.bytes()));
    const std::string_view ends(ops.data(), ops.size() - free_.batch.bytes().size());
    uint64_t last_bytes = 0;
    OpReader reader(ends);
    for (Op op; reader.Next(op);) {
      SessionEndOp end;
      ASSERT_TRUE(op.kind == kOpSessionEnd && Decode(op, end));
      const SessionSpace::Found found = shard_.space.Find(end.key, shard_.now);
      ASSERT_TRUE(found.entry != nullptr && found.view.anonymous());
      ASSERT_EQ(shard_.space.NamespaceOf(found.view).name, "shop");
      last_bytes = shard_.space.BytesOf(*found.entry);
    }
    SessionShard::Apply(free_.space, 0, shard_.now, ends);
    free_.Commit();
    shard_.Commit();
    const SessionCounts after = Counts(shard_);
    const auto exceeds = [](uint64_t used, uint64_t limit) { return limit != 0 && used > limit; };
    ASSERT_FALSE(after.live > before.live && exceeds(after.live, quota_.sessions));
    ASSERT_FALSE(after.bytes > before.bytes && exceeds(after.bytes, quota_.bytes));
    ASSERT_TRUE(ends.empty() || exceeds(after.live + 1, quota_.sessions) ||
                exceeds(after.bytes + last_bytes, quota_.bytes))
        << "the last visitor could have stayed";
  }

  /// Checks that the refused verb would not have fitted without all other visitors.
  void CheckRefusal(const SessionCounts& before) {
    OpReader reader(free_.batch.bytes());
    Op last;
    for (Op op; reader.Next(op);) last = op;
    const SessionKey key = SessionKey::FromBytes(last.key);
    // The session alone is copied into an empty state, and changed there.
    SessionShard trial;
    uint64_t old_bytes = 0;
    SessionSpace::Placed placed;
    if (!free_.space.PlaceOf(key, shard_.now, ~SlotSet(), placed)) {
      // The key is a spent token. A new session may have it only if its own session has ended.
      ASSERT_TRUE(free_.space.PlaceOf(key, shard_.now, SlotSet(), placed));
      ASSERT_NE(placed.op.form, SessionPlaceOp::Form::kRotated);
    }
    const bool is_new = placed.op.form != SessionPlaceOp::Form::kSession;
    trial.now = shard_.now;
    if (!is_new) Add(trial.batch, placed.op);
    trial.Commit();
    if (!is_new && !placed.op.user.empty()) old_bytes = Counts(trial).bytes;
    SessionShard::Apply(trial.space, 0, shard_.now, free_.batch.bytes());
    free_.batch.Clear();
    const uint64_t bytes = before.bytes - before.anonymous_bytes - old_bytes + Counts(trial).bytes;
    ASSERT_TRUE(
        (quota_.sessions != 0 && is_new && before.live - before.anonymous >= quota_.sessions) ||
        (quota_.bytes != 0 && bytes > quota_.bytes));
  }

  SessionShard shard_;
  SessionShard free_;
  SeededRandom dice_;
  SessionQuota quota_;
  std::vector<std::string> tokens_;
};

TEST(QuotaPropertyTest, EndsAndRefusesNoMoreThanItMustAndKeepsTheLimits) {
  SessionCounters all;
  for (uint64_t seed = 1; seed <= SeedCount(3); ++seed) {
    SCOPED_TRACE(seed);
    QuotaMachine machine(seed);
    for (int step = 0; step < 3000 && !HasFailure(); ++step) {
      machine.Step();
      if (step % 100 == 0) machine.Check();
    }
    all += machine.counters();
  }
  EXPECT_GT(all.evicted, 100U);
  EXPECT_GT(all.refused, 100U);
}

}  // namespace
}  // namespace cloakroom
