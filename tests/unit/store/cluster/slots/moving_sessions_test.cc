// Tests slot migration while sessions are used, ended and expiring. The target must end up with the
// same state as the source.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "store/base/hash.h"
#include "store/cluster/slots/slot_sender.h"
#include "store/cluster/slots/take_state_op.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/user.h"
#include "store/sessions/ended_sessions.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

/// A slot migration in which ids and users have the hash tag a, b or c. The slots of a and b move.
struct MovingSessions {
  explicit MovingSessions(uint64_t seed) : random(seed) {
    slots.set(SlotOf("a")).set(SlotOf("b"));
    policy.tombstone_ms = policy.history_ms = kDayMs;
    policy.idle_ms = policy.anon_idle_ms = 100 * kSecondMs;
    policy.grace_ms = 20 * kSecondMs;
    policy.max = 3;
    policy.quota.sessions = 20;
    policy.on_reuse = seed % 2 == 0 ? OnReuse::kCount : OnReuse::kRevoke;
    policy.repeat_rotation = seed % 4 >= 2;
    Add(from.batch, SessionPolicyOp{"web", policy});
    from.Apply();
  }

  std::string AnyTag() { return {'{', "aabc"[random.Below(4)], '}'}; }
  std::string NewId(const std::string& tag) {
    return ids.emplace_back(tag + "id-made-by-a-framework-" + std::to_string(ids.size()));
  }
  void Put(const std::string& id, std::string_view user) {
    SessionRequest request;
    request.ns = "web";
    request.user = user;
    (void)PutSession(space, id, request, {}, from.now, random, from.batch);
    from.Apply();
  }
  /// Returns the new token, or `id` if the rotation is refused.
  std::string Rotate(const std::string& id, const RotateRequest& request) {
    const auto issued = RotateSession(space, id, request, from.now, random, from.batch);
    from.Apply();
    return issued ? ids.emplace_back(issued->token) : id;
  }
  void Renew(std::string id, std::string_view user) {
    for (int left = random.Below(8) == 0 ? 9 : 1; left > 0; --left) {
      const std::string next = NewId(AnyTag());
      RotateRequest request;
      if (random.Below(3) != 0) request.to = PresentedToken(next);
      if (random.Below(4) == 0) request.user = user;
      id = Rotate(id, request);
    }
  }

  void Change() {
    std::string user = AnyTag();
    user += std::to_string(random.Below(3));
    const uint64_t verb = ids.empty() ? 0 : random.Below(100);
    if (verb < 20) return Put(NewId(AnyTag()), verb < 8 ? "" : user);
    const std::string id = ids[ids.size() - 1 - random.Below(std::min<size_t>(ids.size(), 30))];
    const PresentedToken token(id);
    if (verb < 25) return Put(id, user);
    if (verb < 55) return Renew(id, user);
    if (verb < 62) {
      (void)DestroySessions(space, {&token, 1}, from.now, from.batch);
    } else if (verb < 78) {
      SetSessionRequest request;
      request.logout = verb < 66;
      request.idle_ms = static_cast<TimeMs>(1 + random.Below(100)) * kSecondMs;
      (void)SetSession(space, token, request, from.now, from.batch);
    } else if (verb < 84) {
      const NamedSession except =
          FindNamedSession(space, "web", user, id, false, from.now, from.batch);
      RevokeUser(space, "web", user, except, from.now, from.batch);
      if (verb < 80) ForgetUser(space, "web", user, from.batch);
    } else if (verb < 85) {
      RevokeNamespace(space, "web", from.now, from.batch);
    } else {
      to.now = from.now += static_cast<TimeMs>(random.Below(20 * kSecondMs));
      (void)(verb < 92 ? from : to).keys.Sweep(from.now, 3);
    }
    from.Apply();
  }

  void Send(SlotSender& sender) {
    WriteBatch ops;
    sender.Fill(from.now, 100, ops);
    OpReader reader(ops.bytes());
    for (Op op; reader.Next(op); to.Apply())
      ASSERT_TRUE(TakeStateOp(to.keys, to.now, slots, op, 0, to.batch));
  }
  void Finish(SlotSender& sender) {
    while (space.IsFreeingRevoked()) (void)from.keys.Sweep(from.now, 100);
    while (!sender.IsCaughtUp()) Send(sender);
  }

  void ExpectSameToken(const SessionKey& key) const {
    const SessionSpace::Found original = space.Find(key, from.now);
    const SessionSpace::Found copied = copy.Find(key, from.now);
    if (original.entry != nullptr && !slots[original.key.slot()]) {
      ASSERT_EQ(copied.elsewhere, original.key);
      EXPECT_EQ(SuccessorSession(copy, key, from.now), SuccessorSession(space, key, from.now));
      return;
    }
    ASSERT_EQ(copied.state, original.state);
    if (original.entry == nullptr) return;
    EXPECT_EQ(copied.key, original.key);
    EXPECT_EQ(copied.view.version, original.view.version);
    EXPECT_EQ(copied.view.deadline(), original.view.deadline());
    EXPECT_EQ(MayRepeat(copy, key, copied), MayRepeat(space, key, original));
  }
  [[nodiscard]] std::vector<std::string> RecordsOf(const SessionSpace& of,
                                                   const SessionKey& key) const {
    std::vector<std::string> records = EndedOfToken(of, key, from.now);
    std::erase_if(records, [&](const std::string& each) { return ViewEnded(each).key != key; });
    return records;
  }

  SeededRandom random;
  SlotSet slots;
  SessionPolicy policy;
  KeyspaceLog from;
  KeyspaceLog to;
  const SessionSpace& space = from.keys.sessions();
  const SessionSpace& copy = to.keys.sessions();
  std::vector<std::string> ids;
};

TEST(MovingSessionsTest, SlotMigrationCopiesEveryTokenAndHistoryRecord) {
  for (uint64_t seed = 1; seed <= SeedCount(100) && !HasFailure(); ++seed) {
    MovingSessions move(seed);
    for (int i = 0; i < 40; ++i) move.Change();
    SlotSender sender(move.from.keys, move.slots, seed, true);
    for (int i = 0; i < 100; ++i) {
      move.Change();
      if (move.random.Below(1 + seed % 3) == 0) move.Send(sender);
    }
    move.Finish(sender);
    for (const std::string& id : move.ids) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", id " << id);
      const SessionKey key = KeyOfToken(id);
      if (!move.slots[key.slot()]) continue;
      move.ExpectSameToken(key);
      EXPECT_EQ(move.RecordsOf(move.copy, key).size(), move.RecordsOf(move.space, key).size());
    }
    EXPECT_TRUE(move.copy.Inconsistencies().empty());
  }
}

// The target shard may have missed a revocation while it had no slots, or may have received one
// before the source did.
TEST(MovingSessionsTest, SlotMigrationKeepsTheLaterOfTwoRevocationTimes) {
  for (const std::string_view user : {kEveryUser, std::string_view("a")}) {
    for (const TimeMs later_ms : {-5, 5}) {
      MovingSessions move(1);
      const TimeMs at = move.from.now - 10;
      Add(move.from.batch, UserRevokedOp{"web", user, at, at + kDayMs});
      Add(move.to.batch, UserRevokedOp{"web", user, at + later_ms, at + kDayMs});
      move.from.Apply();
      move.to.Apply();
      SlotSender sender(move.from.keys, move.slots, 1, true);
      move.Finish(sender);
      EXPECT_EQ(move.copy.users().RevokedAt(*move.copy.FindNamespace("web"), user, move.to.now),
                std::max(at, at + later_ms));
    }
  }
}

TEST(MovingSessionsTest, ErasingSessionHistoryInvalidatesARunningSlotMigration) {
  MovingSessions move(1);
  const SlotSender sender(move.from.keys, move.slots, 1, true);
  for (const TimeMs history_ms : {kDayMs, TimeMs{0}}) {
    move.policy.history_ms = history_ms;
    Add(move.from.batch, SessionPolicyOp{"web", move.policy});
    move.from.Apply();
    EXPECT_EQ(sender.is_void(), history_ms == 0);
  }
}

// SESSION.ROTATE has moved the session to another slot before the copy of its old slot arrives.
TEST(MovingSessionsTest, StaleMigratedSessionOverwritesNeitherTheLiveSessionNorItsHistory) {
  MovingSessions move(1);
  const std::string id = move.NewId("{c}");
  move.Put(id, "a");
  const TimeMs now = move.from.now;
  SessionSpace::Placed stale;
  ASSERT_TRUE(move.space.PlaceOf(KeyOfToken(id), now, move.slots, stale));
  stale.op.key = KeyOfToken(move.NewId("{a}"));
  WriteBatch ops;
  Add(ops, stale.op);
  Op op;
  ASSERT_TRUE(OpReader(ops.bytes()).Next(op));
  const SlotSet none;
  const SlotSet rest = ~move.slots;
  move.from.keys.SetOwnSlots(&none, &none);
  EXPECT_FALSE(DisplacesTwin(move.space, now, none, op, now));
  EXPECT_TRUE(DisplacesTwin(move.space, now, rest, op, now));
  move.from.keys.SetOwnSlots(&rest, &none);
  EXPECT_TRUE(DisplacesTwin(move.space, now, none, op, now));
  RevokeUser(move.space, "web", "a", {}, now, move.from.batch);
  move.from.Apply();
  EXPECT_TRUE(DisplacesTwin(move.space, now + kMinuteMs, none, op, now));
  EXPECT_FALSE(DisplacesTwin(move.space, now + kMinuteMs, none, op, now + kMinuteMs));
}

TEST(MovingSessionsTest, MigratedOldIdIsRememberedForTheLifetimeOfItsSession) {
  MovingSessions move(1);
  const std::string id = move.NewId("{a}");
  move.Put(id, "c");
  const SessionKey session = KeyOfToken(move.Rotate(id, {}));
  SlotSender sender(move.from.keys, move.slots, 1, true);
  move.Finish(sender);
  const TimeMs end = move.space.Find(session, move.from.now).view.abs() + move.policy.tombstone_ms;
  EXPECT_EQ(move.copy.Find(KeyOfToken(id), end - 1).elsewhere, session);
}

TEST(MovingSessionsTest, MigratedOldIdPointsToTheLatestTokenOfASessionInTransit) {
  MovingSessions move(1);
  const std::string id = move.NewId("{a}");
  move.Put(id, "c");
  const std::string last = move.Rotate(id, {});
  const std::string next = move.NewId("{d}");
  RotateRequest request;
  request.to = PresentedToken(next);
  std::string token;
  ASSERT_TRUE(
      BeginOutgoing(move.space, last, request, move.from.now, move.random, token, move.from.batch));
  move.from.Apply();
  SlotSender sender(move.from.keys, move.slots, 1, true);
  move.Finish(sender);
  EXPECT_EQ(move.copy.Find(KeyOfToken(id), move.to.now).elsewhere, KeyOfToken(last));
}

// The source keeps a stale copy of a migrated session until cleanup. A write to it would be lost.
TEST(MovingSessionsTest, OldIdCannotChangeASessionThatMovedToAnotherShard) {
  MovingSessions move(1);
  const std::string id = move.NewId("{c}");
  move.Put(id, "a");
  const SessionKey session = KeyOfToken(move.Rotate(id, {}));
  const SlotSet own = ~move.slots;
  const SlotSet held;
  move.from.keys.SetOwnSlots(&own, &held);
  const TimeMs now = move.from.now;
  const PresentedToken token(id);
  WriteBatch batch;
  EXPECT_EQ(SuccessorSession(move.space, token.key, now), session);
  EXPECT_EQ(DestroySessions(move.space, {&token, 1}, now, batch), 0U);
  move.Put(id, "a");
  EXPECT_TRUE(move.from.records.back().ops.empty());
  EXPECT_FALSE(OpenSession(move.space, token, {.slide = true}, now + move.policy.grace_ms, batch));
  EXPECT_EQ(move.space.TakeReusedElsewhere().size(), 1U);
  EXPECT_TRUE(batch.empty());
  EXPECT_EQ(RevokeUser(move.space, "web", "a", {session, {}}, now, batch), 0U);
}

}  // namespace
}  // namespace cloakroom
