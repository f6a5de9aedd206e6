#include <gtest/gtest.h>

#include <string>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class ConditionalStringsTest : public testing::Test {
 protected:
  Harness h{RegisterStrings, RegisterConditionalStrings, RegisterExpiry, RegisterSets,
            RegisterCommand};
};

TEST_F(ConditionalStringsTest, SetComparesTheOldValue) {
  EXPECT_EQ(h.Run("SET", "k", "a", "IFEQ", ""), kNil);
  EXPECT_EQ(h.Run("SET", "k", "a", "IFNE", ""), kOk);
  EXPECT_EQ(h.Run("SET", "k", "b", "IFNE", "a"), kNil);
  EXPECT_EQ(h.Run("SET", "k", "b", "IFEQ", "A", "GET"), "$1\r\na\r\n");
  EXPECT_EQ(h.Run("SET", "k", "EX", "IFEQ", "a"), kOk);
  EXPECT_EQ(h.Run("SET", "k", "c", "IFEQ", "EX", "EX", "10"), kOk);
  EXPECT_EQ(h.Run("TTL", "k"), ":10\r\n");
  EXPECT_EQ(h.Run("SET", "k", "d", "NX", "IFEQ", "c"), kSyntax);
  EXPECT_EQ(h.Run("SET", "k", "d", "IFEQ", "c", "IFNE", "x"), kSyntax);
  EXPECT_EQ(h.Run("SET", "k", "d", "IFEQ"), kSyntax);
  EXPECT_EQ(h.Run("GETEX", "k", "IFEQ", "c"), kSyntax);
  h.Run("SADD", "set", "m");
  EXPECT_TRUE(h.Run("SET", "set", "v", "IFNE", "x").starts_with("-WRONGTYPE"));
}

// Clients compute digests themselves, so these must be those of Redis.
TEST_F(ConditionalStringsTest, ADigestStandsForTheValue) {
  EXPECT_EQ(h.Run("DIGEST", "k"), kNil);
  h.Run("SET", "k", "");
  EXPECT_EQ(h.Run("DIGEST", "k"), "$16\r\n2d06800538d394c2\r\n");
  EXPECT_EQ(h.Run("SET", "k", "v", "IFDEQ", "2d06"),
            "-ERR must be exactly 16 hexadecimal characters\r\n");
  EXPECT_EQ(h.Run("SET", "k", "v", "IFDNE", "2d06800538d394c2"), kNil);
  EXPECT_EQ(h.Run("SET", "k", "v", "IFDEQ", "2D06800538D394C2"), kOk);
  EXPECT_EQ(h.Run("DELEX", "k", "IFDEQ", "2d06800538d394c2"), ":0\r\n");
  EXPECT_EQ(h.Run("DELEX", "k", "IFDNE", "2d06800538d394c2"), ":1\r\n");
}

TEST_F(ConditionalStringsTest, OnlyTheOwnerOfALockDeletesIt) {
  h.Run("MSET", "a", "ana", "b", "ana");
  EXPECT_EQ(h.Run("DELIFEQ", "a", "ben"), ":0\r\n");
  EXPECT_EQ(h.Run("DELEX", "b", "IFEQ", "ben"), ":0\r\n");
  EXPECT_TRUE(h.Run("DELEX", "b", "IF", "ana").starts_with("-ERR Invalid condition"));
  EXPECT_EQ(h.Run("DELIFEQ", "a", "ana"), ":1\r\n");
  EXPECT_EQ(h.Run("DELEX", "b", "IFEQ", "ana"), ":1\r\n");
  EXPECT_EQ(h.Run("MGET", "a", "b"), "*2\r\n$-1\r\n$-1\r\n");
  h.Run("SADD", "set", "m");
  EXPECT_TRUE(h.Run("DELEX", "set", "IFNE", "x").starts_with("-ERR Key should be of string"));
  EXPECT_EQ(h.Run("DELEX", "set"), ":1\r\n");
}

TEST_F(ConditionalStringsTest, MSetExSetsAllKeysOrNone) {
  EXPECT_EQ(h.Run("MSETEX", "2", "a", "1", "NX", "2", "NX", "EX", "10"), ":1\r\n");
  EXPECT_EQ(h.Run("TTL", "NX"), ":10\r\n");
  EXPECT_EQ(h.Run("MSETEX", "2", "b", "3", "a", "3", "NX"), ":0\r\n");
  EXPECT_EQ(h.Run("MSETEX", "2", "a", "3", "b", "3", "XX"), ":0\r\n");
  EXPECT_EQ(h.Run("MGET", "a", "b"), "*2\r\n$1\r\n1\r\n$-1\r\n");
  EXPECT_EQ(h.Run("MSETEX", "3", "a", "3", "b", "3", "a", "4", "KEEPTTL"), ":1\r\n");
  EXPECT_EQ(h.Run("GET", "a") + h.Run("TTL", "a") + h.Run("TTL", "b"), "$1\r\n4\r\n:10\r\n:-1\r\n");
  EXPECT_EQ(h.Run("MSETEX", "2", "a", "5", "a", "6", "PXAT", "1"), ":1\r\n");
  EXPECT_EQ(h.Run("GET", "a"), kNil);
}

TEST_F(ConditionalStringsTest, MSetExCountsItsKeys) {
  EXPECT_EQ(h.Run("MSETEX", "0", "a", "1"), "-ERR invalid numkeys value\r\n");
  EXPECT_EQ(h.Run("MSETEX", "2", "a", "1", "b"), "-ERR wrong number of key-value pairs\r\n");
  EXPECT_EQ(h.Run("MSETEX", "1", "a", "1", "GET"), kSyntax);
  EXPECT_EQ(h.Run("COMMAND", "GETKEYS", "MSETEX", "2", "a", "1", "b", "2", "EX", "1"),
            "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
}

}  // namespace
}  // namespace cloakroom
