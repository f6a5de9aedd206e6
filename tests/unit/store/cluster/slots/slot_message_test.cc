#include "store/cluster/slots/slot_message.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace cloakroom {
namespace {

constexpr SlotAttempt kAttempt{.from = 3, .epoch = 7, .to_epoch = 9, .number = 11, .attempt = 13};

TEST(SlotMessageTest, WhatWasWrittenIsRead) {
  const std::string bytes =
      Encode(SlotsMessage{kAttempt, 5, 1'700'000'000'000, "some ops", 19, true});
  const Result<SlotsMessage> read = DecodeSlotsMessage(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->attempt, kAttempt);
  EXPECT_EQ(read->sequence, 5U);
  EXPECT_EQ(read->now, 1'700'000'000'000);
  EXPECT_EQ(read->ops, "some ops");
  EXPECT_EQ(read->wall, 19);
  EXPECT_TRUE(read->goes_on);
  EXPECT_FALSE(read->hurries);
  constexpr SlotsReport kReport{3, 4, 1'000'000, 500, true};
  EXPECT_EQ(DecodeSlotsReport(Encode(kReport)).value(), kReport);
  const Result<SlotsAnswer> answer =
      DecodeSlotsAnswer(Encode(SlotsAnswer{kAttempt, SlotsAnswer::State::kFull, 4, 2}));
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->attempt, kAttempt);
  EXPECT_EQ(answer->state, SlotsAnswer::State::kFull);
  EXPECT_EQ(answer->taken, 4U);
  EXPECT_EQ(answer->safe, 2U);
}

TEST(SlotMessageTest, ShortMessagesAreMalformed) {
  const std::string answer = Encode(SlotsAnswer{kAttempt, SlotsAnswer::State::kOk, 4, 2});
  for (size_t size = 0; size < answer.size(); ++size)
    EXPECT_FALSE(DecodeSlotsAnswer(std::string_view(answer).substr(0, size)));
  EXPECT_FALSE(DecodeSlotsAnswer(answer + "x"));
  const std::string message = Encode(SlotsMessage{kAttempt, 5, 17, ""});
  for (size_t size = 0; size < message.size(); ++size)
    EXPECT_FALSE(DecodeSlotsMessage(std::string_view(message).substr(0, size)));
}

}  // namespace
}  // namespace cloakroom
