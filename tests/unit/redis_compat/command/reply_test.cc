#include "redis_compat/command/reply.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstdint>

namespace cloakroom {
namespace {

template <typename Write>
std::string Written(int protocol, Write&& write) {
  std::string out = "before";
  Reply reply(out, protocol);
  write(reply);
  reply.Flush();
  EXPECT_TRUE(out.starts_with("before"));
  return out.substr(6);
}

#define BOTH(call, resp2, resp3)                                                     \
  EXPECT_EQ(Written(2, [](Reply& reply) { static_cast<void>(reply.call); }), resp2); \
  EXPECT_EQ(Written(3, [](Reply& reply) { static_cast<void>(reply.call); }), resp3)

TEST(ReplyTest, EveryFormInBothProtocols) {
  BOTH(Ok(), "+OK\r\n", "+OK\r\n");
  BOTH(Simple("PONG"), "+PONG\r\n", "+PONG\r\n");
  BOTH(Integer(INT64_MIN), ":-9223372036854775808\r\n", ":-9223372036854775808\r\n");
  BOTH(Bulk(""), "$0\r\n\r\n", "$0\r\n\r\n");
  BOTH(BulkInteger(-12), "$3\r\n-12\r\n", "$3\r\n-12\r\n");
  BOTH(Null(), "$-1\r\n", "_\r\n");
  BOTH(NullArray(), "*-1\r\n", "_\r\n");
  BOTH(Array(3), "*3\r\n", "*3\r\n");
  BOTH(Map(2), "*4\r\n", "%2\r\n");
  BOTH(Set(2), "*2\r\n", "~2\r\n");
  BOTH(Push(2), "*2\r\n", ">2\r\n");
  BOTH(Double(1.5), "$3\r\n1.5\r\n", ",1.5\r\n");
  BOTH(Double(-INFINITY), "$4\r\n-inf\r\n", ",-inf\r\n");
  BOTH(Verbatim("hi"), "$2\r\nhi\r\n", "=6\r\ntxt:hi\r\n");
}

// A pair is put together at once when both are short; whatever their sizes, it is two bulk strings.
TEST(ReplyTest, APairIsTwoBulkStrings) {
  for (const size_t name : {0, 9, 10, 99, 100, 1000})
    for (const size_t value : {0, 9, 10, 99, 100, 1000})
      EXPECT_EQ(
          Written(2,
                  [&](Reply& reply) {
                    static_cast<void>(reply.Pair(std::string(name, 'n'), std::string(value, 'v')));
                  }),
          Written(2, [&](Reply& reply) {
            static_cast<void>(reply.Bulk(std::string(name, 'n')));
            static_cast<void>(reply.Bulk(std::string(value, 'v')));
          }));
}

// Sizes decide how a header is made, whether a value is buffered, and when the buffer is full.
TEST(ReplyTest, PairsAndIntegersOfEverySizeFollowOneAnother) {
  std::string out;
  std::string expected;
  Reply reply(out, 2);
  for (int size = 0; size <= 1100; ++size) {
    const std::string text(size, 'v');
    static_cast<void>(reply.Pair(text, text));
    static_cast<void>(reply.Integer(size));
    expected += fmt::format("${0}\r\n{1}\r\n${0}\r\n{1}\r\n:{0}\r\n", size, text);
  }
  EXPECT_TRUE(reply.out() == expected);
}

TEST(ReplyTest, AHeaderLosesThePairsThatWereOmitted) {
  const auto write = [](Reply& reply) {
    static_cast<void>(reply.Integer(1));
    const size_t header = reply.place();
    static_cast<void>(reply.Map(10));
    static_cast<void>(reply.Pair("a", "b"));
    reply.UncountPairs(header, 9);
  };
  EXPECT_EQ(Written(2, write), ":1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n");
  EXPECT_EQ(Written(3, write), ":1\r\n%1\r\n$1\r\na\r\n$1\r\nb\r\n");
}

// The size of an inner array is known before that of the outer one. Each must get into its own
// header.
TEST(ReplyTest, DeferredCountsNest) {
  EXPECT_EQ(Written(2,
                    [](Reply& reply) {
                      const size_t outer = reply.DeferArray();
                      static_cast<void>(reply.Integer(1));
                      const size_t inner = reply.DeferArray();
                      static_cast<void>(reply.Integer(2));
                      reply.SettleArray(inner, 1);
                      reply.SettleArray(outer, 2);
                    }),
            "*2\r\n:1\r\n*1\r\n:2\r\n");
}

}  // namespace
}  // namespace cloakroom
