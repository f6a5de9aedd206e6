// New tokens whose reply never reached the client.

#include "store/operations/sessions/undelivered.h"

#include <string>

#include "store/operations/sessions/session.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

class UndeliveredTest : public SessionTest {
 protected:
  using Verb = void (*)(const SessionSpace&, const SessionKey&, TimeMs, WriteBatch&);
  void Undelivered(Verb verb, std::string_view token) {
    verb(space(), KeyOfToken(token), shard.now, shard.batch);
    shard.Commit();
  }
  RotateRequest Login(std::string_view user, std::string_view key = "the-key") {
    RotateRequest request;
    request.user = user;
    request.login_key = key;
    return request;
  }
};

TEST_F(UndeliveredTest, ANewSessionEndsIfItsTokenWasNotTold) {
  const IssuedSession made = Create("ana");
  Undelivered(&EndUndeliveredSession, made.token);
  EXPECT_FALSE(Lives(made.token));
  EXPECT_EQ(Counters().destroyed, 1U);
  const size_t records = shard.log.size();
  Undelivered(&EndUndeliveredSession, made.token);
  Undelivered(&RecordUndeliveredRotation, made.token);
  EXPECT_EQ(shard.log.size(), records) << "it has ended already";
}

// A time at which the password was checked also makes a rotation a login.
TEST_F(UndeliveredTest, ARotationWithAnAuthTimeIsALogin) {
  const IssuedSession made = Create("ana");
  shard.now += 5000;
  RotateRequest request;
  request.auth_at = AuthTime(shard.now);
  request.grace_ms = 1000;
  request.login_key = "the-key";
  const auto next = Rotate(made.token, request);
  EXPECT_EQ(next->abs, made.abs + 5000) << "it begins anew";
  EXPECT_FALSE(Lives(made.token)) << "no grace";
  request.login_key = "another";
  Undelivered(&RecordUndeliveredRotation, next->token);
  EXPECT_FALSE(Rotate(made.token, request).has_value()) << "the key is in it";
}

// The client repeats the command with the old token, because it has no other.
TEST_F(UndeliveredTest, TheSameRotationGivesTheSameSuccessorForAMinute) {
  Policy("on-reuse", "revoke");
  const IssuedSession visitor = Create("");
  const auto next = Rotate(visitor.token, Login("ana"));
  Undelivered(&RecordUndeliveredRotation, next->token);
  shard.now += kUndeliveredMs - 1;
  for (int i = 0; i < 3; ++i) {
    const auto again = Rotate(visitor.token, Login("ana"));
    ASSERT_TRUE(again.has_value());
    EXPECT_EQ(again->token, next->token);
    EXPECT_EQ(again->handle, next->handle);
    EXPECT_EQ(again->version, next->version);
    EXPECT_EQ(again->abs, next->abs);
  }
  EXPECT_EQ(Counters().reuse, 0U);
  shard.now += 1;
  EXPECT_FALSE(Rotate(visitor.token, Login("ana")).has_value());
  EXPECT_EQ(Counters().reuse, 1U);
  EXPECT_FALSE(Lives(next->token)) << "as the policy says of reuse";
}

// Another rotation with the old token fails, but does not end the session. The old token is all
// that its owner has.
TEST_F(UndeliveredTest, AnotherRotationDoesNotGiveTheSuccessor) {
  Policy("on-reuse", "revoke");
  const IssuedSession visitor = Create("");
  const auto next = Rotate(visitor.token, Login("ana"));
  Undelivered(&RecordUndeliveredRotation, next->token);
  EXPECT_FALSE(Rotate(visitor.token, Login("bob")).has_value()) << "another user";
  EXPECT_FALSE(Rotate(visitor.token).has_value()) << "without a password";
  RotateRequest reauth = Login("ana");
  reauth.user.reset();
  reauth.reauth = true;
  EXPECT_FALSE(Rotate(visitor.token, reauth).has_value());
  EXPECT_FALSE(Lives(visitor.token));
  EXPECT_EQ(Counters().reuse, 0U);
  EXPECT_TRUE(Lives(next->token));
  shard.now += kUndeliveredMs;
  EXPECT_FALSE(Lives(visitor.token));
  EXPECT_EQ(Counters().reuse, 1U) << "once the minute is over";
}

// A node that took over has another key: it cannot tell the token, and must not tell a wrong one.
TEST_F(UndeliveredTest, WithAnotherKeyTheOldTokenIsASpentOne) {
  const IssuedSession visitor = Create("");
  const auto next = Rotate(visitor.token, Login("ana"));
  Undelivered(&RecordUndeliveredRotation, next->token);
  EXPECT_EQ(Rotate(visitor.token, Login("ana", "another")).error().code, Code::kNoSession);
  EXPECT_TRUE(Lives(next->token));
}

TEST_F(UndeliveredTest, ARotationWhoseTokenWasToldIsNotRepeated) {
  const IssuedSession visitor = Create("");
  const auto next = Rotate(visitor.token, Login("ana"));
  EXPECT_FALSE(Rotate(visitor.token, Login("ana")).has_value()) << "it was told";
  const auto after = Rotate(next->token);
  Undelivered(&RecordUndeliveredRotation, after->token);
  EXPECT_FALSE(Rotate(visitor.token, Login("ana")).has_value()) << "told, and rotated away since";
  EXPECT_EQ(Rotate(next->token)->token, after->token) << "without a password it is the same";
}

// The token that was shown may be an older one, which was in its grace.
TEST_F(UndeliveredTest, ATokenWithinItsGraceMayLogIn) {
  const IssuedSession visitor = Create("");
  RotateRequest graceful;
  graceful.grace_ms = kHourMs;
  ASSERT_TRUE(Rotate(visitor.token, graceful).has_value());
  const auto login = Rotate(visitor.token, Login("ana"));
  ASSERT_TRUE(login.has_value());
  Undelivered(&RecordUndeliveredRotation, login->token);
  EXPECT_EQ(Rotate(visitor.token, Login("ana"))->token, login->token);
}

// A log or image together with the old token must not be enough for the new one.
TEST_F(UndeliveredTest, TheLogDoesNotGiveTheTokenOfALogin) {
  const IssuedSession visitor = Create("");
  const auto login = Rotate(visitor.token, Login("ana"));
  const SessionNonce nonce = space().Find(KeyOfToken(visitor.token), shard.now).nonce;
  EXPECT_NE(SuccessorToken(visitor.token, nonce), login->token);
  EXPECT_NE(LoginToken("", visitor.token, nonce, "ana"), login->token);
  EXPECT_EQ(LoginToken("the-key", visitor.token, nonce, "ana"), login->token);
}

}  // namespace
}  // namespace cloakroom
