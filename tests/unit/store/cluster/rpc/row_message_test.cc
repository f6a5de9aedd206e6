#include <gtest/gtest.h>

#include "store/cluster/rpc/row_message.h"
#include "store/op/write_batch.h"

namespace cloakroom {
namespace {

TEST(RowMessageTest, RowRequestEncodingIsStableAndTruncationIsDetected) {
  const RowRequest request{RowRequest::Operation::kPutRow, "web",  "12", "7",
                           {FriendState::kSent, 1000},     {3, 42}};
  const std::string bytes = Encode(request);
  EXPECT_EQ(bytes,
            "\x03\x2a\x04\xe8\x07\x02\x03web\x02"
            "12\x01"
            "7");
  EXPECT_EQ(*DecodeRowRequests(bytes + bytes), std::vector(2, request));
  for (size_t size = 1; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeRowRequests(bytes.substr(0, size))) << size;
}

TEST(RowMessageTest, ValueOfferDecodingRejectsTruncatedOrMalformedOperations) {
  WriteBatch ops;
  ops.PutString(0, {"v", {}}, "cart", 5000);
  RowRequest request{.operation = RowRequest::Operation::kTakeValue,
                     .other = "receipt",
                     .stamp = {3, 42},
                     .offer = {ValueOffer::Way::kCopy, true, false, 2, "to", 7, 9, ops.bytes()}};
  const std::string bytes = Encode(request);
  EXPECT_EQ(*DecodeRowRequests(bytes + bytes), std::vector(2, request));
  for (size_t size = 1; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeRowRequests(bytes.substr(0, size))) << size;
  request.offer.ops.pop_back();
  EXPECT_FALSE(DecodeRowRequests(Encode(request)));
}

TEST(RowMessageTest, RowAnswerEncodingIsStableAndCannotCarryATimeout) {
  const RowAnswer answer{RowAnswer::Verdict::kTaken, "x", 5, {3, 42}};
  EXPECT_EQ(Encode(answer), "\x03\x2a\x03\x05\x01x");
  EXPECT_EQ(DecodeRowAnswers(Encode(answer))->at(0), answer);
  EXPECT_FALSE(DecodeRowAnswers(Encode(RowAnswer{RowAnswer::Verdict::kTimedOut})));
}

}  // namespace

}  // namespace cloakroom
