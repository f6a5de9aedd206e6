#include "store/cluster/logins/login_message.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace cloakroom {
namespace {

LoginMessage Arrival() {
  LoginMessage message;
  message.operation = LoginMessage::Operation::kArrive;
  message.from = 2;
  message.epoch = 3;
  message.number = 4;
  message.next.bytes[5] = 'x';
  message.user = "ana";
  message.now = 1000;
  message.auth = AuthTime(900, 800);
  message.cap = SessionCap{5, OnLimit::kReject};
  message.victims.resize(2);
  message.op = "op";
  return message;
}

TEST(LoginMessageTest, WhatWasWrittenIsRead) {
  const LoginMessage message = Arrival();
  const std::string bytes = Encode(message);
  const Result<LoginMessage> read = DecodeLoginMessage(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->operation, message.operation);
  EXPECT_EQ(read->from, 2U);
  EXPECT_EQ(read->epoch, 3U);
  EXPECT_EQ(read->number, 4U);
  EXPECT_EQ(read->next, message.next);
  EXPECT_EQ(read->user, "ana");
  EXPECT_EQ(read->auth->at, 900);
  EXPECT_EQ(read->auth->earliest, 800);
  EXPECT_EQ(read->cap->max, 5U);
  EXPECT_EQ(read->cap->on_limit, OnLimit::kReject);
  EXPECT_EQ(read->victims, message.victims);
  EXPECT_EQ(read->op, "op");
}

TEST(LoginMessageTest, AnswersAreRead) {
  LoginAnswer answer;
  answer.epoch = 3;
  answer.number = 4;
  answer.state = LoginAnswer::State::kMade;
  answer.made.version = 7;
  answer.made.deadline = 100;
  answer.made.abs = 200;
  answer.made.evicted.resize(2);
  const Result<LoginAnswer> made = DecodeLoginAnswer(Encode(answer));
  ASSERT_TRUE(made);
  EXPECT_EQ(made->made.version, 7U);
  EXPECT_EQ(made->made.abs, 200);
  EXPECT_EQ(made->made.evicted.size(), 2U);
  answer.state = LoginAnswer::State::kRefused;
  answer.refusal = Error{Code::kSessionLimit, "5"};
  const Result<LoginAnswer> refused = DecodeLoginAnswer(Encode(answer));
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->refusal->code, Code::kSessionLimit);
  EXPECT_EQ(refused->refusal->message, "5");
}

TEST(LoginMessageTest, ShortMessagesAreMalformed) {
  LoginMessage refusal = Arrival();
  refusal.operation = LoginMessage::Operation::kRefuse;
  const std::string bytes = Encode(refusal);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeLoginMessage(std::string_view(bytes).substr(0, size)));
  EXPECT_FALSE(DecodeLoginMessage(bytes + "x"));
  EXPECT_FALSE(DecodeLoginAnswer(""));
}

}  // namespace
}  // namespace cloakroom
