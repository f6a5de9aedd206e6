#include "store/cluster/topology/node_message.h"

#include <gtest/gtest.h>

#include <string>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

std::string SomeNews() {
  return EncodeNodeMessage(
      {.kind = NodeMessageKind::kNews, .cluster = 7, .from = 1, .to = 2, .payload = "payload"});
}

TEST(NodeMessageTest, IsFoundInAStream) {
  const std::string one = SomeNews();
  const std::string stream = one + one;
  EXPECT_EQ(*NodeMessageBytes(stream.substr(0, 3)), 0U) << "more bytes are needed";
  ASSERT_EQ(*NodeMessageBytes(stream), one.size());
  const NodeMessage message = *DecodeNodeMessage(one);
  EXPECT_EQ(message.version, kNodeProtocol);
  EXPECT_EQ(message.kind, NodeMessageKind::kNews);
  EXPECT_EQ(message.cluster, 7U);
  EXPECT_EQ(message.from, 1U);
  EXPECT_EQ(message.to, 2U);
  EXPECT_EQ(message.payload, "payload");
  EXPECT_EQ(one.size(), kNodeMessageHeadBytes + 7);
}

TEST(NodeMessageTest, AFlippedBitIsNoMessage) {
  const std::string whole = SomeNews();
  for (size_t bit = 0; bit < whole.size() * 8; ++bit) {
    std::string bytes = whole;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    EXPECT_FALSE(DecodeNodeMessage(bytes).has_value()) << bit;
  }
}

// A peer may claim any size. Nobody may wait for two gigabytes because of it.
TEST(NodeMessageTest, ASizeIsNotBelieved) {
  std::string bytes = SomeNews();
  StoreInt(bytes.data(), uint32_t{kNodeMessageBytesMax + 1});
  EXPECT_EQ(NodeMessageBytes(bytes).error().code, Code::kDamaged);
  StoreInt(bytes.data(), uint32_t{0});
  EXPECT_EQ(NodeMessageBytes(bytes).error().code, Code::kDamaged);
}

}  // namespace
}  // namespace cloakroom
