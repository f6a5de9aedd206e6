#include "store/cluster/topology/register_message.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

TEST(RegisterMessageTest, IsReadAsItWasWritten) {
  const RegisterMessage sent{.kind = NodeMessageKind::kPromise,
                             .ballot = {.counter = 300, .run = 5},
                             .other = {.counter = 2, .run = UINT64_MAX},
                             .version = 9,
                             .author = 10,
                             .document = *EncodeTopology(ExampleTopology())};
  const std::string payload = EncodeRegisterPayload(sent);
  const RegisterMessage read = *DecodeRegisterPayload(sent.kind, payload);
  EXPECT_EQ(read.ballot, sent.ballot);
  EXPECT_EQ(read.other, sent.other);
  EXPECT_EQ(read.version, 9U);
  EXPECT_EQ(read.author, 10U);
  EXPECT_EQ(read.document->topology, ExampleTopology());
  for (size_t size = 0; size < payload.size(); ++size)
    EXPECT_FALSE(DecodeRegisterPayload(sent.kind, payload.substr(0, size)).has_value()) << size;
  EXPECT_TRUE(DecodeRegisterPayload(sent.kind, payload + "later").has_value())
      << "a newer build may say more";
}

TEST(RegisterMessageTest, AKindNeedsItsFields) {
  const std::string empty = EncodeRegisterPayload({});
  EXPECT_TRUE(DecodeRegisterPayload(NodeMessageKind::kNews, empty).has_value());
  EXPECT_FALSE(DecodeRegisterPayload(NodeMessageKind::kPrepare, empty).has_value());
  const std::string ballot = EncodeRegisterPayload({.ballot = {.counter = 1, .run = 1}});
  EXPECT_TRUE(DecodeRegisterPayload(NodeMessageKind::kPrepare, ballot).has_value());
  EXPECT_FALSE(DecodeRegisterPayload(NodeMessageKind::kAccept, ballot).has_value());
  EXPECT_FALSE(DecodeRegisterPayload(NodeMessageKind::kChosen, ballot).has_value());
}

// Nobody could make an attempt above the highest counter.
TEST(RegisterMessageTest, ACounterNearItsEndIsDamage) {
  const std::string payload = EncodeRegisterPayload({.ballot = {.counter = UINT64_MAX, .run = 1}});
  EXPECT_FALSE(DecodeRegisterPayload(NodeMessageKind::kPrepare, payload).has_value());
}

TEST(RegisterMessageTest, AddressesAreReadAsTheyWereWritten) {
  const NodeAddresses addresses = {{1, {"10.0.0.1", 16379}}, {2, {"pod-2.set", 17000}}};
  const std::string payload = EncodeAddresses(addresses);
  EXPECT_EQ(DecodeAddresses(payload).value(), addresses);
  for (size_t size = 0; size < payload.size(); ++size)
    EXPECT_FALSE(DecodeAddresses(payload.substr(0, size)).has_value()) << size;
  EXPECT_FALSE(DecodeAddresses(EncodeAddresses({{1, {"no host", 1}}})).has_value());
}

}  // namespace
}  // namespace cloakroom
