#include "store/operations/sessions/remote_login.h"

#include <gtest/gtest.h>

#include <string>

#include "store/operations/sessions/device.h"
#include "store/operations/sessions/device_binding.h"
#include "tests/support/device_key.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

/// The fixture's shard is the user's. The visitor's session waits in another one.
class FarLoginTest : public SessionTest {
 protected:
  void SetUp() override {
    const IssuedSession visitor =
        CreateSession(far.space, Request(""), far.now, far.random, far.batch).value();
    far.Commit();
    RotateRequest request;
    request.user = "ana";
    leaving =
        BeginOutgoing(far.space, visitor.token, request, far.now, far.random, token, far.batch)
            .value();
    far.Commit();
  }
  Result<IssuedSession> Arrive() {
    SessionSpace::Placed described;
    EXPECT_TRUE(DescribeOutgoing(far.space, leaving, far.now, described));
    described.op.tokens = {};
    auto made = AddArrived(space(), described.op, {"ana", {}, {}}, shard.now, shard.batch);
    shard.Commit();
    return made;
  }

  SessionShard far;
  OutgoingSession leaving;
  std::string token;
};

// The message may come again through an older connection, when the user has long had the token.
TEST_F(FarLoginTest, ARepeatedArrivalChangesNothing) {
  ASSERT_TRUE(Arrive().has_value());
  ASSERT_GT(SetFields(token, {"cart", "3"}), 0);
  EXPECT_TRUE(Arrive().has_value());
  EXPECT_EQ(Field(token, "cart"), "3");
  ASSERT_EQ(Destroy({token}), 1U);
  EXPECT_FALSE(Arrive().has_value());
  EXPECT_FALSE(Lives(token));
}

// A failure would be followed by a refusal, which removes the session.
TEST_F(FarLoginTest, ARepeatedArrivalSucceedsAfterARenewal) {
  ASSERT_TRUE(Arrive().has_value());
  RotateRequest request;
  request.to = kForeign;
  ASSERT_TRUE(RotateSession(space(), token, request, shard.now, shard.random, shard.batch));
  shard.Commit();
  EXPECT_TRUE(Arrive().has_value());
  EXPECT_FALSE(Lives(token));
}

TEST_F(FarLoginTest, ARefusedSessionDoesNotArriveLate) {
  RefuseArrival(space(), leaving.next, shard.now, shard.batch);
  shard.Commit();
  EXPECT_FALSE(Arrive().has_value());
  EXPECT_FALSE(Lives(token));
}

/// A session of ana waits in another shard, and is to have a chosen token in this one.
class FarChoiceTest : public SessionTest {
 protected:
  void SetUp() override {
    old = CreateSession(far.space, Request("ana"), far.now, far.random, far.batch).value().token;
    far.Commit();
    Begin();
  }
  void Begin() {
    RotateRequest request;
    request.to = kForeign;
    std::string token;
    leaving = BeginOutgoing(far.space, old, request, far.now, far.random, token, far.batch).value();
    far.Commit();
  }
  Result<IssuedSession> Arrive() {
    SessionSpace::Placed described;
    EXPECT_TRUE(DescribeOutgoing(far.space, leaving, far.now, described));
    const ArrivalRequest request{
        .user = {}, .auth_at = {}, .cap = {}, .to = KeyOfToken(kForeign), .is_login = false};
    auto made = AddArrived(space(), described.op, request, shard.now, shard.batch);
    shard.Commit();
    return made;
  }
  void Refuse() {
    RefuseArrival(space(), leaving.next, shard.now, shard.batch);
    shard.Commit();
  }

  SessionShard far{2};
  OutgoingSession leaving;
  std::string old;
};

TEST_F(FarChoiceTest, ARefusalLeavesAnotherSessionWithTheTokenAlone) {
  ASSERT_TRUE(Put(kForeign, Request("bob")).has_value());
  EXPECT_TRUE(Arrive().error().message.starts_with("EXISTS"));
  Refuse();
  EXPECT_TRUE(Arrive().error().message.starts_with("EXISTS")) << "a retry gets the same reason";
  EXPECT_EQ(View(kForeign).user, "bob");
}

TEST_F(FarChoiceTest, ATokenCanBeTriedAgainAfterItsTicketWasRefused) {
  ASSERT_TRUE(Arrive().has_value());
  Refuse();
  EXPECT_FALSE(Arrive().has_value());
  EXPECT_FALSE(Lives(kForeign));
  UndoOutgoing(far.space, leaving, far.now, far.batch);
  far.Commit();
  Begin();
  ASSERT_TRUE(Arrive().has_value());
  EXPECT_EQ(View(kForeign).user, "ana");
}

// The parked copy in the other shard does not know the new device cookie.
TEST_F(FarChoiceTest, AnAcceptedProofMakesTheArrivalFinal) {
  ASSERT_TRUE(Arrive().has_value());
  const BindingOffer offer =
      *OfferBinding(space(), kForeign, shard.now, shard.random, shard.batch).value();
  shard.Commit();
  ASSERT_FALSE(IsArrivalFinal(space(), leaving.next, 0, shard.now));
  const std::string proof = SignedProof(offer.challenge);
  const auto may_verify = [] { return Result<void>(); };
  shard.now += 1;
  ASSERT_NE(ProveDevice(space(), FindByDeviceId(space(), "shop", offer.id, shard.now),
                        {.id = offer.id, .proof = proof, .may_verify = may_verify}, shard.now,
                        shard.random, shard.batch)
                .value()
                .cookie,
            "");
  shard.Commit();
  EXPECT_TRUE(IsArrivalFinal(space(), leaving.next, 0, shard.now));
}

}  // namespace
}  // namespace cloakroom
