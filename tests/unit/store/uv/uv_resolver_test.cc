#include "store/uv/uv_resolver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <string>

#include "store/uv/uv_loop.h"

namespace cloakroom {
namespace {

// A name service in which names that begin with "dead" hang until the test lets them fail.
std::atomic<bool> names_hang = false;
std::atomic<size_t> names_hanging = 0;

Result<HostAddresses> HangOnDeadNames(const std::string& host) {
  if (!host.starts_with("dead") || !names_hang) return HostAddresses{*NumericAddress("127.0.0.1")};
  ++names_hanging;
  names_hanging.notify_all();
  names_hang.wait(true);
  --names_hanging;
  names_hanging.notify_all();
  return Fail(Code::kUnavailable, "no answer");
}

class UvResolverTest : public testing::Test {
 protected:
  UvResolverTest() { names_hang = true; }
  ~UvResolverTest() override { LetNamesFail(); }

  static void AwaitHanging(size_t count) {
    for (size_t now = names_hanging; now != count; now = names_hanging) names_hanging.wait(now);
  }
  static void LetNamesFail() {
    names_hang = false;
    names_hang.notify_all();
    AwaitHanging(0);
  }
  uint64_t Ask(UvResolver& resolver, const std::string& host) {
    return *resolver.Resolve(
        host, [this](const Result<HostAddresses>& answer) { ++(answer ? found : failed); });
  }
  void RunUntil(const std::function<bool()>& holds) {
    while (!holds()) loop.RunOnce();
  }

  UvLoop loop;
  size_t found = 0;
  size_t failed = 0;
};

// The pool of libuv has four threads, and gives two of them to lookups.
TEST_F(UvResolverTest, DeadNamesDelayNeitherOtherNamesNorThePool) {
  UvResolver resolver(loop, HangOnDeadNames);
  for (int i = 0; i < 20; ++i) Ask(resolver, "dead" + std::to_string(i));
  AwaitHanging(20);
  std::atomic<bool> has_worked = false;
  loop.Offload([&has_worked] { has_worked = true; });
  Ask(resolver, "live");
  RunUntil([&] { return found == 1 && has_worked; });
  EXPECT_EQ(failed, 0U);
  LetNamesFail();
  RunUntil([this] { return failed == 20; });
}

// A link gives up an attempt sooner than the name service answers, and begins the next one.
TEST_F(UvResolverTest, AttemptsShareALookup) {
  UvResolver resolver(loop, HangOnDeadNames);
  for (int i = 0; i < 100; ++i) resolver.Cancel(Ask(resolver, "dead"));
  Ask(resolver, "dead");
  Ask(resolver, "dead");
  AwaitHanging(1);
  LetNamesFail();
  RunUntil([this] { return failed > 0; });
  EXPECT_EQ(failed, 2U);
  EXPECT_EQ(found, 0U);
}

TEST_F(UvResolverTest, ANameThatHangsIsAskedAgainButNotWithoutEnd) {
  UvResolver resolver(loop, HangOnDeadNames, /*again_ms=*/0);
  for (int i = 0; i < 100; ++i) Ask(resolver, "dead");
  AwaitHanging(UvResolver::kLookupsMax);
  Ask(resolver, "live");
  RunUntil([this] { return found == 1; });
  EXPECT_EQ(names_hanging, UvResolver::kLookupsMax);
}

TEST_F(UvResolverTest, AReconnectDoesNotWaitForAnAddressThatWasDead) {
  UvResolver resolver(loop);
  const HostAddresses all = {*NumericAddress("127.0.0.1"), *NumericAddress("127.0.0.2"),
                             *NumericAddress("127.0.0.3")};
  EXPECT_EQ(resolver.HeadStartMs("name", all[0]), 250);
  resolver.RecordUsed("name", all, 1);
  resolver.RecordUsed("name", resolver.RoundRobin("name", all), 0);
  EXPECT_EQ(resolver.HeadStartMs("name", all[0]), 10);
  EXPECT_EQ(resolver.HeadStartMs("name", all[1]), 250);
  resolver.RecordUsed("name", resolver.RoundRobin("name", all), 0);
  EXPECT_EQ(resolver.HeadStartMs("name", all[0]), 250) << "it has come back";
}

TEST_F(UvResolverTest, TheLoopEndsWhileALookupHangs) {
  {
    UvLoop ending;
    UvResolver resolver(ending, HangOnDeadNames);
    Ask(resolver, "dead");
    AwaitHanging(1);
  }
  EXPECT_EQ(names_hanging, 1U);
  EXPECT_EQ(failed, 0U);
}

}  // namespace
}  // namespace cloakroom
