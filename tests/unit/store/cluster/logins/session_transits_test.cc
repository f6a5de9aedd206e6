#include <set>
#include <string>

#include "store/cluster/logins/login_arrivals.h"
#include "store/cluster/logins/user_answers.h"
#include "store/operations/sessions/session_rules.h"
#include "tests/unit/store/cluster/rpc/rpc_fixture.h"

namespace cloakroom {
namespace {

/// The user ana belongs to shard b. Her session is in shard a, and a rotation can move it to b.
class SessionTransitsTest : public TwoPrimariesTest {
 protected:
  struct Parts {
    Parts(Primary& primary, Random& its_random)
        : logins(primary.rpc, its_random, {[](std::string_view /*ns*/) { return true; }}),
          arrivals(primary.rpc, logins),
          checks(primary.rpc),
          answers(primary.rpc, logins, checks) {
      checks.OnTopologyChanged();
      answers.OnTopologyChanged();
      primary.step = [this] {
        checks.Step();
        checks.ResumeEvictions([this](const SessionKey& token) { return logins.IsParked(token); });
        answers.Step();
        logins.Step();
      };
    }
    CrossShardLogins logins;
    LoginArrivals arrivals;
    UserChecks checks;
    UserAnswers answers;
  };

  void SetUp() override { Put(a, old_id, "ana"); }

  std::string IdIn(const Primary& primary) {
    return IssueToken(primary.own[0] ? 0 : kSlotCount - 1, random);
  }
  void Put(Primary& at, const std::string& id, std::string_view user) {
    SessionRequest request;
    request.ns = "web";
    request.user = user;
    ASSERT_TRUE(PutSession(at.rpc.sessions(), id, request, {}, at.shard.now(), random, batch));
    at.shard.Commit(batch);
  }
  static bool Lives(const Primary& at, const std::string& id) {
    return at.rpc.sessions().FindLive(KeyOfToken(id), at.shard.now()) != nullptr;
  }
  void DestroyNewId() {
    const PresentedToken token(new_id);
    ASSERT_EQ(DestroySessions(b.rpc.sessions(), {&token, 1}, b.shard.now(), batch), 1U);
    b.shard.Commit(batch);
  }
  uint64_t Renew() {
    return at_a.logins.Start({.token = old_id, .ns = "web", .to = new_id, .is_login = false});
  }
  /// Rotates the session into shard b but drops the reply, so that both shards hold the session.
  void RenewHalfway() {
    lost = NodeMessageKind::kLoginAnswer;
    Renew();
    RunFor(5);
    lost.reset();
    ASSERT_TRUE(Lives(b, new_id));
  }
  /// Simulates a failover of shard a that loses its running jobs and outlasts ordinary tombstones.
  void FailOver() {
    at_a.logins.Stop();
    clock.Advance(20 * kMinuteMs);
    ++a.rpc.epoch;
    at_a.logins.Begin(a.own);
    EXPECT_TRUE(at_a.logins.IsOutgoing("web", "ana"));
    RunFor(10);
    EXPECT_FALSE(at_a.logins.IsOutgoing("", ""));
  }
  static std::string Check(Parts& at, uint32_t max) {
    const auto outcome =
        at.checks.Check(1, {.ns = "web", .user = "ana", .cap = {max, OnLimit::kReject}});
    if (!outcome) return "waits";
    return *outcome ? "fits" : "limit " + outcome->error().message;
  }
  std::string AwaitCheck(Parts& at, uint32_t max) {
    while (Check(at, max) == "waits") RunFor(1);
    return Check(at, max);
  }
  /// Logs ana in as `new_id` with a limit of one session, and returns the resulting evictions.
  std::shared_ptr<const Evictions> LogInAndEvict() {
    while (!at_b.checks.Check(1, {.ns = "web", .user = "ana", .cap = {1, OnLimit::kEvict}}))
      RunFor(1);
    Put(b, new_id, "ana");
    const SessionHandle handle =
        b.rpc.sessions().Find(KeyOfToken(new_id), b.shard.now()).view.handle();
    const RowKey row = PendingEviction::KeyOfLocalLogin(KeyOfToken(new_id));
    at_b.checks.PendingEvictionOf(1).Put(b.rpc.keys(), row, batch);
    b.shard.Commit(batch);
    return at_b.checks.EvictAfter(
        1, row, [handle] { return std::optional(Result<SessionHandle>(handle)); });
  }
  /// Moves an anonymous session to `new_id` as a login of ana, with a limit of one session. Shard a
  /// fails over before it learns of the arrival, and still gets no answer afterwards.
  void InterruptRemoteLogin() {
    const std::string token = IdIn(a);
    Put(a, token, "");
    const SessionHandle handle =
        a.rpc.sessions().Find(KeyOfToken(old_id), a.shard.now()).view.handle();
    lost = NodeMessageKind::kLoginAnswer;
    ASSERT_NE(at_a.logins.Start({.token = token,
                                 .ns = "web",
                                 .user = "ana",
                                 .eviction = PendingEviction{"web", "ana", 1, {handle}},
                                 .to = new_id}),
              0U);
    RunFor(5);
    at_a.logins.Stop();
    ++a.rpc.epoch;
    ASSERT_TRUE(Lives(b, new_id));
    ASSERT_EQ(PendingEvictions(), 1U);
  }
  [[nodiscard]] size_t PendingEvictions() const {
    return a.rpc.keys().Size(kReceiptsDb) + b.rpc.keys().Size(kReceiptsDb);
  }
  /// Logs in an anonymous session of shard a, which moves it to shard b, with a limit of `max`
  /// sessions. Calls `meanwhile` after the limit check. Returns how many sessions shard b evicted.
  size_t LogInRemotely(uint32_t max, FunctionRef<void()> meanwhile) {
    const SessionCap cap{max, OnLimit::kEvict};
    const std::string anonymous_session = IdIn(a);
    Put(a, anonymous_session, "");
    while (!at_a.checks.Check(1, {.ns = "web", .user = "ana", .cap = cap})) RunFor(1);
    meanwhile();
    const uint64_t job = at_a.logins.Start({.token = anonymous_session,
                                            .ns = "web",
                                            .user = "ana",
                                            .cap = cap,
                                            .victims = at_a.checks.Victims(1),
                                            .to = IdIn(b)});
    while (!at_a.logins.OutcomeOf(job, 0)) RunFor(1);
    return at_a.logins.OutcomeOf(job, 0)->value().evicted.size();
  }
  /// Replaces ana's session with one in `slot` of shard b, and returns its id. Advances the clock,
  /// so that sessions created afterwards are strictly newer.
  std::string OldestIn(uint16_t slot) {
    const PresentedToken token(old_id);
    EXPECT_EQ(DestroySessions(a.rpc.sessions(), {&token, 1}, a.shard.now(), batch), 1U);
    a.shard.Commit(batch);
    std::string id = IssueToken(slot, random);
    Put(b, id, "ana");
    RunFor(100);
    return id;
  }

  Parts at_a{a, random};
  Parts at_b{b, random};
  const std::string old_id = IdIn(a);
  const std::string new_id = IdIn(b);
  WriteBatch batch;
};

TEST_F(SessionTransitsTest, LoginRespectsPausesAndWakesOnlyItsOwnClients) {
  a.rpc.may_write = b.rpc.may_write = false;
  const uint64_t job = Renew();
  for (const uint64_t client : {7U, 9U}) EXPECT_FALSE(at_a.logins.OutcomeOf(job, client));
  RunFor(10);
  EXPECT_TRUE(Lives(a, old_id));
  a.rpc.may_write = true;
  RunFor(10);
  EXPECT_FALSE(Lives(b, new_id));
  b.rpc.may_write = true;
  RunFor(10);
  EXPECT_TRUE(Lives(b, new_id));
  EXPECT_EQ(a.rpc.woken, (std::set<uint64_t>{7, 9}));
}

TEST_F(SessionTransitsTest, LogoutIsWokenOnlyByTheOldestStalledSessionMove) {
  lost = NodeMessageKind::kLogin;
  Renew();
  RunFor(kOtherShardMs + 10);
  const std::string anonymous_session = IdIn(a);
  Put(a, anonymous_session, "");
  const uint64_t later =
      at_a.logins.Start({.token = anonymous_session, .ns = "web", .user = "ana"});
  RunFor(5);
  EXPECT_FALSE(at_a.logins.OutcomeOf(later, 9));
  EXPECT_TRUE(at_a.logins.IsOutgoing("web", "", 7));
  RunFor(kOtherShardMs);
  EXPECT_EQ(a.rpc.woken, std::set<uint64_t>{9});
  lost.reset();
  RunFor(kOtherShardMs);
  EXPECT_TRUE(a.rpc.woken.contains(7));
}

TEST_F(SessionTransitsTest, LogoutRetryWaitsUntilBothShardsHaveEndedTheSession) {
  RenewHalfway();
  const PresentedToken token(old_id);
  ASSERT_EQ(DestroySessions(a.rpc.sessions(), {&token, 1}, a.shard.now(), batch), 1U);
  a.shard.Commit(batch);
  EXPECT_TRUE(at_a.logins.IsOutgoing(token.key, 7));
  RunFor(kOtherShardMs);
  EXPECT_FALSE(at_a.logins.IsOutgoing(token.key, 7));
  EXPECT_FALSE(Lives(b, new_id));
}

TEST_F(SessionTransitsTest, SessionMoveIsUndoneIfTheNewIdWasNotUsed) {
  RenewHalfway();
  FailOver();
  EXPECT_TRUE(Lives(a, old_id));
  EXPECT_FALSE(Lives(b, new_id));
}

TEST_F(SessionTransitsTest, SessionMoveIsKeptIfTheNewIdWasUsed) {
  RenewHalfway();
  ASSERT_TRUE(IncrementSession(b.rpc.sessions(), new_id, "cart", 1, b.shard.now(), batch));
  b.shard.Commit(batch);
  FailOver();
  EXPECT_FALSE(Lives(a, old_id));
  EXPECT_TRUE(Lives(b, new_id));
}

TEST_F(SessionTransitsTest, FailoverDoesNotUndoLogoutOfAMovingSession) {
  RenewHalfway();
  DestroyNewId();
  FailOver();
  EXPECT_FALSE(Lives(a, old_id));
}

TEST_F(SessionTransitsTest, SessionMoveRetryDoesNotUndoLogout) {
  RenewHalfway();
  DestroyNewId();
  RunFor(1000);
  EXPECT_TRUE(at_a.logins.idle());
  EXPECT_FALSE(Lives(a, old_id));
  EXPECT_FALSE(Lives(b, new_id));
}

TEST_F(SessionTransitsTest, SessionLimitCountsAMovingSessionOnlyOnce) {
  RenewHalfway();
  EXPECT_EQ(AwaitCheck(at_b, 2), "fits");
}

// The session limit could miss a moving session: shard b counts the user's sessions before the
// session arrives, and shard a counts them after it has left.
TEST_F(SessionTransitsTest, SessionLimitDoesNotMissAMovingSession) {
  lost = NodeMessageKind::kUser;
  EXPECT_EQ(Check(at_b, 1), "waits");
  RunFor(10);
  Renew();
  RunFor(10);
  lost.reset();
  EXPECT_EQ(AwaitCheck(at_b, 1), "limit 1");
}

TEST_F(SessionTransitsTest, SessionLimitIsEnforcedWhenTheUserLockIsLost) {
  ASSERT_EQ(AwaitCheck(at_a, 2), "fits");
  at_b.answers.Stop();
  ASSERT_EQ(AwaitCheck(at_b, 2), "fits");
  Put(b, new_id, "ana");
  EXPECT_EQ(AwaitCheck(at_a, 2), "limit 2");
}

TEST_F(SessionTransitsTest, SessionLimitCountsAPausedLoginWhoseLockExpired) {
  const std::string anonymous_session = IdIn(a);
  Put(a, anonymous_session, "");
  ASSERT_EQ(AwaitCheck(at_a, 2), "fits");
  a.rpc.may_write = false;
  ASSERT_NE(
      at_a.logins.Start({.token = anonymous_session, .ns = "web", .user = "ana", .to = new_id}),
      0U);
  EXPECT_EQ(Check(at_b, 2), "waits");
  RunFor(1200);
  a.rpc.may_write = true;
  EXPECT_EQ(AwaitCheck(at_b, 2), "limit 2");
}

TEST_F(SessionTransitsTest, EvictionRequestIsIgnoredAfterANewerSessionCount) {
  a.rpc.may_write = false;
  const auto evictions = LogInAndEvict();
  RunFor(10);
  DestroyNewId();
  at_b.checks.Stop();  // shard b forgets the eviction request, but shard a still has it
  ASSERT_EQ(AwaitCheck(at_a, 2), "fits");
  at_a.checks.End(1);
  a.rpc.may_write = true;
  RunFor(20);
  EXPECT_TRUE(evictions->outcome && Lives(a, old_id));
}

TEST_F(SessionTransitsTest, EvictionRunsOnlyAfterTheLogin) {
  const auto evictions = LogInAndEvict();
  EXPECT_TRUE(Lives(a, old_id) && at_b.checks.IsEvicting("web", "ana"));
  RunFor(10);
  EXPECT_FALSE(Lives(a, old_id) || at_b.checks.IsEvicting("web", "ana"));
  EXPECT_TRUE(Lives(b, new_id));
  ASSERT_TRUE(evictions->outcome && *evictions->outcome);
  EXPECT_EQ((*evictions->outcome)->size(), 1U);
  EXPECT_EQ(PendingEvictions(), 0U);
}

TEST_F(SessionTransitsTest, EvictionResumesAfterAFailoverAndSparesLaterSessions) {
  LogInAndEvict();
  at_b.checks.Stop();
  ++b.rpc.epoch;
  clock.Advance(kMinuteMs);
  a.shard.BeginIteration();
  Put(a, old_id, "ana");  // the login's session is now the least recently used
  const std::string without_limit = IdIn(a);
  Put(a, without_limit, "ana");
  RunFor(2000);
  EXPECT_FALSE(Lives(a, old_id));
  EXPECT_TRUE(Lives(b, new_id) && Lives(a, without_limit));
  EXPECT_EQ(PendingEvictions(), 0U);
}

TEST_F(SessionTransitsTest, EvictionResumesWhenAnUnreachableShardReturns) {
  const auto evictions = LogInAndEvict();
  lost = NodeMessageKind::kUser;
  RunFor(3 * kOtherShardMs);
  ASSERT_TRUE(evictions->outcome && !*evictions->outcome && Lives(a, old_id));
  EXPECT_FALSE(at_b.checks.IsEvicting("web", "ana")) << "listings must not wait";
  lost.reset();
  RunFor(2000);
  EXPECT_FALSE(Lives(a, old_id));
  EXPECT_EQ(PendingEvictions(), 0U);
}

TEST_F(SessionTransitsTest, EvictionResumesIfAnInterruptedRemoteLoginIsFinal) {
  InterruptRemoteLogin();
  Put(b, new_id, "ana");  // a session that has been used cannot be withdrawn
  lost.reset();
  at_a.logins.Begin(a.own);
  RunFor(2000);
  EXPECT_FALSE(Lives(a, old_id));
  EXPECT_TRUE(Lives(b, new_id));
  EXPECT_EQ(PendingEvictions(), 0U);
}

TEST_F(SessionTransitsTest, EvictionIsDroppedIfAnInterruptedRemoteLoginIsUndone) {
  const std::string second_device = IdIn(a);
  Put(a, second_device, "ana");
  InterruptRemoteLogin();
  at_a.logins.Begin(a.own);
  RunFor(2000);
  lost.reset();
  RunFor(3000);
  EXPECT_TRUE(Lives(a, old_id) && Lives(a, second_device));
  EXPECT_FALSE(Lives(b, new_id));
  EXPECT_EQ(PendingEvictions(), 0U);
}

TEST_F(SessionTransitsTest, EvictionContinuesWhenTheChecksOfLoginsEnd) {
  const auto evictions = LogInAndEvict();
  EXPECT_EQ(Check(at_b, 0), "waits");
  b.rpc.woken.clear();
  at_b.checks.EndChecks();
  EXPECT_TRUE(b.rpc.woken.contains(1));
  RunFor(10);
  EXPECT_TRUE(evictions->outcome && *evictions->outcome);
}

TEST_F(SessionTransitsTest, LoginDoesNotEvictASessionThatMovedAfterBeingCounted) {
  const std::string oldest = OldestIn(kSlotCount - 1);
  const std::string moving = IdIn(a);
  for (const std::string& id : {moving, IdIn(a)}) Put(a, id, "ana");
  const auto renew = [&] {
    EXPECT_NE(at_a.logins.Start({.token = moving, .ns = "web", .to = new_id, .is_login = false}),
              0U);
    RunFor(10);
  };
  EXPECT_EQ(LogInRemotely(3, renew), 1U);
  EXPECT_FALSE(Lives(b, oldest));
  EXPECT_TRUE(Lives(b, new_id));
}

TEST_F(SessionTransitsTest, EvictionEndsASessionOnceIfBothShardsSelectIt) {
  const std::string oldest = OldestIn(kSlotCount - 1);
  EXPECT_EQ(LogInRemotely(1, [] {}), 1U);
  EXPECT_FALSE(Lives(b, oldest));
}

// Evicting in a migrating slot would not work, because the slot's next owner would keep the
// session.
TEST_F(SessionTransitsTest, LoginPostponesEvictionInAMigratingSlot) {
  const std::string oldest = OldestIn(kSlotCount - 2);
  EXPECT_EQ(LogInRemotely(1, [this] { b.held.set(kSlotCount - 2); }), 0U);
  EXPECT_TRUE(Lives(b, oldest));
}

// During a migration of the user's slot, its new owner may already have revoked the user's logins.
TEST_F(SessionTransitsTest, LoginCheckWaitsWhileTheUserSlotMigrates) {
  b.held.set(SlotOf("ana"));
  EXPECT_EQ(Check(at_a, 0), "waits");
  RunFor(10);
  EXPECT_EQ(Check(at_a, 0), "waits");
  b.held.reset();
  EXPECT_EQ(AwaitCheck(at_a, 0), "fits");
}

}  // namespace
}  // namespace cloakroom
