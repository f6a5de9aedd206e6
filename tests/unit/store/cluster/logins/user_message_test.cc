#include "store/cluster/logins/user_message.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace cloakroom {
namespace {

const SessionHandle kUsersHandle = SessionHandle::FromBytes("twelve bytes");

std::string SomeUserMessage() {
  return Encode(
      UserMessage{UserMessage::Operation::kEvict, 3, 5, 7, "web", "ana", 11, {kUsersHandle}});
}

std::string SomeUserAnswer() {
  return Encode(UserAnswer{3, 5, 7, 2, 13, 17, "too early", 19, {{kUsersHandle, 23}}});
}

TEST(UserMessageTest, WhatWasWrittenIsRead) {
  const std::string bytes = SomeUserMessage();
  const UserMessage message = DecodeUserMessage(bytes).value();
  EXPECT_EQ(message.operation, UserMessage::Operation::kEvict);
  EXPECT_EQ(message.round, 7U);
  EXPECT_EQ(message.user, "ana");
  EXPECT_EQ(message.auth_wall, 11);
  EXPECT_EQ(Encode(message), bytes);
  const UserAnswer answer = DecodeUserAnswer(SomeUserAnswer()).value();
  EXPECT_EQ(answer.owners, 13U);
  EXPECT_EQ(answer.revoked, "too early");
  EXPECT_EQ(answer.count, 19U);
  EXPECT_EQ(answer.sessions.at(0).unseen_ms, 23);
  EXPECT_EQ(Encode(answer), SomeUserAnswer());
}

TEST(UserMessageTest, ShortAndLongMessagesAreMalformed) {
  const std::string message = SomeUserMessage();
  for (size_t size = 0; size < message.size(); ++size)
    EXPECT_FALSE(DecodeUserMessage(std::string_view(message).substr(0, size)));
  EXPECT_FALSE(DecodeUserMessage(message + "x"));
  const std::string answer = SomeUserAnswer();
  for (size_t size = 0; size < answer.size(); ++size)
    EXPECT_FALSE(DecodeUserAnswer(std::string_view(answer).substr(0, size)));
  EXPECT_FALSE(DecodeUserAnswer(answer + "x"));
}

}  // namespace
}  // namespace cloakroom
