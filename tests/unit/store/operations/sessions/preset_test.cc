// Under a preset no session lives longer than it allows, whoever made it, and when.

#include <string>

#include "store/operations/sessions/session.h"
#include "store/operations/sessions/user.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

constexpr TimeMs kIdle = 15 * kMinuteMs;  // of aal3
constexpr TimeMs kAbs = 12 * kHourMs;

class PresetTest : public SessionTest {
 protected:
  SessionRequest Long(std::string_view user) {
    SessionRequest request = Request(user);
    request.idle_ms = 20 * kDayMs;
    request.abs_ms = 20 * kDayMs;
    return request;
  }
  void ExpectCut(std::string_view token, TimeMs started) {
    const SessionView view = View(token);
    EXPECT_EQ(view.idle_ms, kIdle);
    EXPECT_EQ(view.abs(), started + kAbs);
  }
  /// The lifetimes that are stored, whatever the policy says of them.
  SessionView Stored(std::string_view token) {
    return space().Find(KeyOfToken(token), shard.now).view;
  }
};

TEST_F(PresetTest, CutsWhatACommandAsksFor) {
  Policy("preset", "aal3");
  ExpectCut(Create(Long("ana")).token, shard.now);
  ExpectCut(Create(Long("")).token, shard.now);
  EXPECT_EQ(Put(kForeign, Long(""))->deadline, shard.now + kIdle);
  ExpectCut(kForeign, shard.now);
  EXPECT_EQ(Put(kForeign, Long("ana"))->deadline, shard.now + kIdle) << "a login";
  ExpectCut(kForeign, shard.now);
  EXPECT_EQ(*TouchSession(space(), kForeign, kHourMs, shard.now, shard.batch), kIdle);
  EXPECT_EQ(*TouchSession(space(), kForeign, kMinuteMs, shard.now, shard.batch), kMinuteMs);
}

// A session may be older than the preset. The next command that uses it cuts its lifetimes, and
// records that for the replicas.
TEST_F(PresetTest, SessionsFromBeforeAreCutAtTheirNextUse) {
  const TimeMs started = shard.now;
  const auto use = [&](auto&& command) {
    const std::string token = Create(Long("ana")).token;
    Policy("preset", "aal3");
    shard.now += kMinuteMs;
    command(token);
    shard.Commit();
    EXPECT_EQ(Stored(token).idle_ms, kIdle);
    EXPECT_EQ(Stored(token).abs_ms, kAbs);
    EXPECT_EQ(Stored(token).deadline(), shard.now + kIdle);
    shard.now = started;
    Policy("preset", "none");
  };
  use([&](const std::string& token) {
    EXPECT_EQ(Get(token)->deadline, shard.now + kIdle);
    EXPECT_EQ(View(token).version, 1U) << "the application has changed nothing";
  });
  use([&](const std::string& token) {
    EXPECT_EQ(SetFields(token, {"a", "1"}), 2);
    EXPECT_EQ(View(token).version, 2U);
  });
  use([&](const std::string& token) {
    EXPECT_EQ(*IncrementSession(space(), token, "n", 1, shard.now, shard.batch), 1);
  });
  use([&](const std::string& token) {
    EXPECT_EQ(*TouchSession(space(), token, {}, shard.now, shard.batch), kIdle);
  });
  use([&](const std::string& token) {
    EXPECT_EQ(*TouchSession(space(), token, kHourMs, shard.now, shard.batch), kIdle);
  });
}

TEST_F(PresetTest, ARotationCutsTooAndAnOrdinaryOneDoesNotBeginAbsAnew) {
  const TimeMs started = shard.now;
  const std::string token = Create(Long("ana")).token;
  Policy("preset", "aal3");
  shard.now += kMinuteMs;
  const auto next = Rotate(token);
  EXPECT_EQ(next->deadline, shard.now + kIdle);
  EXPECT_EQ(next->abs, started + kAbs);
  RotateRequest checked;
  checked.reauth = true;
  EXPECT_EQ(Rotate(next->token, checked)->abs, shard.now + kAbs);
}

// A read on a replica cannot record the shorter limits, but applies them.
TEST_F(PresetTest, AReplicaShowsTheLimitsBeforeTheyAreRecorded) {
  const std::string token = Create(Long("ana")).token;
  Policy("preset", "aal3");
  const size_t records = shard.log.size();
  EXPECT_EQ(Get(token, true, false)->deadline, shard.now + kIdle);
  shard.now += kIdle;
  EXPECT_FALSE(Get(token, true, false).has_value());
  EXPECT_EQ(shard.log.size(), records);
}

// A session that is over the limits ends for good, whichever command uses it first.
TEST_F(PresetTest, ASessionOverTheLimitsHasEnded) {
  const auto ends = [&](auto&& command) {
    const std::string token = Create(Long("ana")).token;
    shard.now += kIdle;
    Policy("preset", "aal3");
    command(token);
    shard.Commit();
    Policy("preset", "none");
    EXPECT_FALSE(Lives(token)) << "it does not come back with longer limits";
  };
  ends([&](const std::string& token) { EXPECT_FALSE(Get(token).has_value()); });
  ends([&](const std::string& token) {
    EXPECT_FALSE(SetSession(space(), token, {}, shard.now, shard.batch).has_value());
  });
  ends([&](const std::string& token) { EXPECT_FALSE(Rotate(token).has_value()); });
  ends([&](const std::string& token) { EXPECT_EQ(Destroy({token, token}), 0U); });
  ends([&](const std::string& token) {
    EXPECT_EQ(Put(token, Request("ana")).error().code, Code::kNoSession);
  });
  ends([&](const std::string& token) {
    EXPECT_FALSE(
        FindNamedSession(space(), "shop", "ana", token, true, shard.now, shard.batch).live);
  });
  EXPECT_EQ(Counters().reuse, 0U);
  shard.SweepAll();
  EXPECT_EQ(Counters().expired, 6U);
  EXPECT_EQ(Counters().destroyed, 0U);
}

}  // namespace
}  // namespace cloakroom
