#include "store/cluster/links/link_greeting.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "store/base/coding.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

const LinkHello kHello{.use = LinkUse::kReplication,
                       .node = 0x1111,
                       .run = 0x2222,
                       .expected = 0x3333,
                       .address = {"10.0.0.2", 7100},
                       .cluster = 0x4444,
                       .build = 14};

/// A greeting as a newer build would send it, with more at its end.
std::string Longer(std::string greeting) {
  greeting += "more";
  StoreInt(greeting.data() + 4, static_cast<uint16_t>(greeting.size()));
  return greeting;
}

// The example of PROTOCOL.md: other builds must read these bytes.
TEST(LinkGreetingTest, TheBytesAreThoseOfTheProtocol) {
  EXPECT_EQ(HexText(EncodeLinkHello(kHello)),
            "434c4b4c"
            "3800"
            "0101"
            "02"
            "1111000000000000"
            "2222000000000000"
            "3333000000000000"
            "bc1b"
            "0831302e302e302e32"
            "4444000000000000"
            "0e000000");
  EXPECT_EQ(
      HexText(EncodeLinkAnswer({.node = 0x3333, .run = 0x4444, .refusal = "no", .build = 14})),
      "434c4b4c"
      "1f00"
      "0101"
      "3333000000000000"
      "4444000000000000"
      "026e6f"
      "0e000000");
}

TEST(LinkGreetingTest, WhatWasSentIsRead) {
  EXPECT_EQ(*DecodeLinkHello(EncodeLinkHello(kHello)), kHello);
  EXPECT_EQ(*DecodeLinkHello(Longer(EncodeLinkHello(kHello))), kHello);
  const LinkAnswer answer{.node = 1, .run = 2, .refusal = "because"};
  EXPECT_EQ(*DecodeLinkAnswer(EncodeLinkAnswer(answer)), answer);
  EXPECT_EQ(*DecodeLinkAnswer(Longer(EncodeLinkAnswer(answer))), answer);
}

TEST(LinkGreetingTest, ACutOrAlteredGreetingIsNotRead) {
  const std::string bytes = EncodeLinkHello(kHello);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeLinkHello(bytes.substr(0, size)));
  LinkHello hello = kHello;
  hello.address.host = "a host";
  EXPECT_FALSE(DecodeLinkHello(EncodeLinkHello(hello)));
  EXPECT_FALSE(LinkGreetingBytes("*1\r\n$4"));
  EXPECT_FALSE(LinkGreetingBytes(std::string("CLKL\6\0", 6)));
}

// The reason becomes a part of a log line.
TEST(LinkGreetingTest, AReasonHasNoControlCharacters) {
  const LinkAnswer answer{.node = 1, .refusal = "one\ntwo\x1b[31m"};
  EXPECT_EQ(DecodeLinkAnswer(EncodeLinkAnswer(answer))->refusal, "one?two?[31m");
}

TEST(LinkGreetingTest, VersionsNeedOneInCommon) {
  EXPECT_TRUE(CheckLinkVersions(kLinkProtocol, kLinkProtocolOldest));
  EXPECT_TRUE(CheckLinkVersions(kLinkProtocol + 5, kLinkProtocol));
  const Result<void> newer = CheckLinkVersions(kLinkProtocol + 5, kLinkProtocol + 1);
  ASSERT_FALSE(newer);
  EXPECT_THAT(newer.error().message, HasSubstr("the peer speaks versions 2 to 6"));
  EXPECT_FALSE(CheckLinkVersions(kLinkProtocolOldest - 1, 0));
}

}  // namespace
}  // namespace cloakroom
