#include "store/base/text/ip_range.h"

#include <gtest/gtest.h>

#include <string_view>

namespace cloakroom {
namespace {

bool IsIn(std::string_view addresses, std::string_view range) {
  return IpRange::Parse(range).value().ContainsAny(addresses);
}

TEST(IpRangeTest, IpRangeComparesOnlyThePrefixBits) {
  EXPECT_TRUE(IsIn("10.0.1.255", "10.0.0.7/23"));
  EXPECT_FALSE(IsIn("10.0.2.0", "10.0.0.7/23"));
  EXPECT_FALSE(IsIn("10.0.0.11", "10.0.0.1"));
  EXPECT_TRUE(IsIn("2001:DB8:0:1::5", "2001:db8::/63"));
  EXPECT_FALSE(IsIn("2001:db8:0:2::5", "2001:db8::/63"));
  EXPECT_FALSE(IsIn("2001:db8::1", "0.0.0.0/0"));
}

TEST(IpRangeTest, IpRangeMatchesAddressesInProxyHeaderFormats) {
  for (const char* const text :
       {"::ffff:10.0.0.1", "10.0.0.1:443", " 10.0.0.1 ", "unknown, 10.0.0.1", "[::ffff:a00:1]:80"})
    EXPECT_TRUE(IsIn(text, "10.0.0.1")) << text;
  EXPECT_TRUE(IsIn("fe80::1%eth0", "fe80::/10"));
  for (const char* const text : {"", ",", "[", "localhost"}) EXPECT_FALSE(IsIn(text, "::/0"));
}

TEST(IpRangeTest, IpRangeParserRejectsMalformedInput) {
  for (const char* const text : {"", "10.0.0", "10.0.0.1/33", "10.0.0.1/", "::/129", "::/-1", "a"})
    EXPECT_FALSE(IpRange::Parse(text)) << text;
}

}  // namespace
}  // namespace cloakroom
