#include "store/cluster/links/link_address.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(LinkAddressTest, LoopbackIsToldByTheForm) {
  for (const char* const host : {"127.0.0.1", "127.1.2.3", "::1", "localhost"})
    EXPECT_TRUE(IsLoopbackHost(host)) << host;
  for (const char* const host : {"", "*", "::*", "0.0.0.0", "10.0.0.1", "127.example.org", "::2"})
    EXPECT_FALSE(IsLoopbackHost(host)) << host;
}

TEST(LinkAddressTest, AnAddressIsReadAsItIsWritten) {
  for (const PeerAddress& address : {PeerAddress{"10.0.0.2", 7100}, PeerAddress{"::1", 65535}}) {
    EXPECT_EQ(ParsePeer(AddressText(address)), address);
  }
  EXPECT_EQ(AddressText({"::1", 7100}), "[::1]:7100");
}

}  // namespace
}  // namespace cloakroom
