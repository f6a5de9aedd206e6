#include "redis_compat/resp/redis_url.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

std::string Read(std::string_view text) {
  const Result<RedisUrl> url = ParseRedisUrl(text);
  if (!url) return url.error().message;
  return url->user + "|" + url->password + "|" + url->address.host + "|" +
         std::to_string(url->address.port) + "|" + std::to_string(url->db);
}

TEST(RedisUrlTest, ReadsAllItsParts) {
  EXPECT_EQ(Read("redis://localhost"), "||localhost|6379|0");
  EXPECT_EQ(Read("redis://10.0.0.1:7000/3"), "||10.0.0.1|7000|3");
  EXPECT_EQ(Read("redis://[::1]:7000/"), "||::1|7000|0");
  EXPECT_EQ(Read("redis://[::1]"), "||::1|6379|0");
  EXPECT_EQ(Read("redis://secret@host"), "|secret|host|6379|0");
  EXPECT_EQ(Read("redis://ana:s%40c%3Aret@host:1"), "ana|s@c:ret|host|1|0");
  EXPECT_EQ(Read("redis://:a@b@host"), "|a@b|host|6379|0");
  EXPECT_EQ(Read("rediss://ana:pw@host:1/2"), "ana|pw|host|1|2");
  EXPECT_TRUE(ParseRedisUrl("rediss://host")->tls);
  EXPECT_FALSE(ParseRedisUrl("redis://host")->tls);
}

TEST(RedisUrlTest, SaysWhatIsWrongWithoutThePassword) {
  EXPECT_EQ(
      Read("host:6379"),
      "it must be of the form redis://[[user:]password@]host[:port][/db], or rediss:// for TLS");
  EXPECT_EQ(Read("redis://"), "the host is missing");
  EXPECT_EQ(Read("redis://caf\xE9"), "invalid host: it is not UTF-8");
  for (const char* const url : {"redis://host:0", "redis://host:70000", "redis://ana:secret"})
    EXPECT_EQ(
        Read(url),
        "expected a port from 1 to 65535 after the last colon (a password must be followed by @)");
  EXPECT_EQ(Read("redis://[::1"), "the address has no closing bracket");
  EXPECT_EQ(Read("redis://[::1]x"), "only a port may follow the closing bracket");
  EXPECT_EQ(Read("redis://host/x"), "expected a database number after the slash");
  EXPECT_EQ(Read("redis://secret%4@host"),
            "a % in user or password must be followed by two hex digits");
  EXPECT_EQ(Read("redis://ana:@host"), "there is an @, but no password before it");
}

}  // namespace
}  // namespace cloakroom
