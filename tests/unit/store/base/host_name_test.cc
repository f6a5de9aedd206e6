#include "store/base/text/host_name.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

TEST(HostNameTest, AddressesAndNamesOfAnyScriptAreFine) {
  for (const std::string host : {"127.0.0.1", "::1", "fe80::1%eth0", "db-1.example.org", "a_b",
                                 "caf\xC3\xA9.example", "\xE4\xBE\x8B.jp", "\xF0\x9F\x90\x98.tld"})
    EXPECT_EQ(HostNameFault(host), "") << host;
  EXPECT_EQ(HostNameFault(std::string(255, 'x')), "");
}

TEST(HostNameTest, SaysWhyANameIsInvalid) {
  EXPECT_EQ(HostNameFault(""), "it is empty");
  EXPECT_EQ(HostNameFault(std::string(256, 'x')), "it is longer than 255 bytes");
  const std::string_view blank = "it contains a space or a control character";
  EXPECT_EQ(HostNameFault("a b"), blank);
  EXPECT_EQ(HostNameFault("a\r\nb"), blank);
  EXPECT_EQ(HostNameFault(std::string("127.0.0.1\0.example", 18)), blank)
      << "a look-up would read only what stands before the zero";
  for (const std::string host : {"redis://:pw@db", "ana@db", "/run/redis.sock"})
    EXPECT_NE(HostNameFault(host), "") << host;
}

// libuv refuses these names in the call itself. The server would abort if it passed them on.
TEST(HostNameTest, ANameMustBeUtf8) {
  for (const std::string host :
       {"caf\xE9", "caf\xC3", "\x80", "\xC0\x80", "\xC1\xBF", "\xE0\x80\x80", "\xE0\x9F\xBF",
        "\xED\xA0\x80", "\xF0\x8F\xBF\xBF", "\xF4\x90\x80\x80", "\xF5\x80\x80\x80", "\xFF",
        "\xE4\xBE", "\xC3(", "\xE4\xBE("})
    EXPECT_EQ(HostNameFault(host), "it is not UTF-8") << host;
}

TEST(HostNameTest, AnAddressIsAHostAndAPort) {
  const auto split = [](std::string_view text) {
    const std::optional<HostAndPort> found = SplitHostPort(text);
    return found ? std::string(found->host) + " " + std::to_string(found->port) : "none";
  };
  EXPECT_EQ(split("10.0.0.1:6379"), "10.0.0.1 6379");
  EXPECT_EQ(split("db-1.example.org:1"), "db-1.example.org 1");
  EXPECT_EQ(split("[::1]:65535"), "::1 65535");
  for (const std::string_view text :
       {"", ":", "db", "db:", ":6379", "db:0", "db:65536", "db:x", "db:06379", "a b:1", "[]:1"})
    EXPECT_EQ(split(text), "none") << text;
  EXPECT_EQ(split("::1:6379"), "none") << "nobody can tell where the address ends";
}

}  // namespace
}  // namespace cloakroom
