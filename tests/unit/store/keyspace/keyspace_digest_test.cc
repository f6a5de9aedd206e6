// Equal states have equal digests, whatever their history. Any visible difference changes the
// digest.

#include "store/keyspace/keyspace_digest.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "tests/support/keyspace_log.h"

namespace cloakroom {
namespace {

std::string DigestOf(KeyspaceLog& log, size_t step = 1000) {
  KeyspaceDigest digest(log.keys, log.now);
  while (!digest.Step(step)) {
  }
  return digest.Text();
}

/// Two databases, all types, small values and large ones.
void Fill(KeyspaceLog& log, bool backwards) {
  std::vector<std::function<void()>> steps;
  for (int i = 0; i < 50; ++i) {
    const std::string name = std::to_string(i);
    steps.emplace_back([&log, name] { log.Put("s" + name, name, log.now + 1000); });
    steps.emplace_back([&log, name] { log.HashSet("hash", {"f" + name, name}); });
    steps.emplace_back([&log, name] { log.SetAdd("set", {name}, 1); });
  }
  steps.emplace_back([&log] { log.Put("long", std::string(200'000, 'x')); });
  if (backwards) std::reverse(steps.begin(), steps.end());
  for (const auto& step : steps) step();
}

TEST(KeyspaceDigestTest, TheDigestOfAnEmptyKeyspaceIsZero) {
  KeyspaceLog log;
  EXPECT_EQ(DigestOf(log), std::string(32, '0'));
  log.Put("a", "1");
  log.batch.FlushAll();
  log.Apply();
  EXPECT_EQ(DigestOf(log), std::string(32, '0'));
}

TEST(KeyspaceDigestTest, OrderSeedAndEncodingDoNotChangeTheDigest) {
  KeyspaceLog one(16, 1);
  KeyspaceLog other(16, 2);
  other.keys.compact_limits() = {4, 4, 4};  // so that its collections are tables
  Fill(one, false);
  Fill(other, true);
  EXPECT_EQ(DigestOf(one), DigestOf(other, 1));
}

TEST(KeyspaceDigestTest, EachVisibleChangeChangesTheDigest) {
  KeyspaceLog log;
  Fill(log, false);
  std::vector<std::string> digests{DigestOf(log)};
  const auto differs = [&] {
    digests.push_back(DigestOf(log));
    return digests.back() != digests[digests.size() - 2];
  };
  log.HashSet("hash", {"f7", "8"});
  EXPECT_TRUE(differs());
  log.SetRemove("set", {"7"}, 1);
  EXPECT_TRUE(differs());
  log.batch.SetDeadline(0, log.keys.Ref("s1"), log.now + 2000);
  log.Apply();
  EXPECT_TRUE(differs());
  log.batch.SwapDb(0, 1);
  log.Apply();
  EXPECT_TRUE(differs());
  log.now += 1000;  // nothing is written, but the strings are gone
  EXPECT_TRUE(differs());
}

// The digest describes one moment, although the keyspace changes while it is computed.
TEST(KeyspaceDigestTest, LaterChangesDoNotCount) {
  KeyspaceLog log;
  Fill(log, false);
  const std::string expected = DigestOf(log);
  KeyspaceDigest digest(log.keys, log.now);
  for (int i = 0; !digest.Step(3); ++i) {
    log.Put("s" + std::to_string(i % 50), "changed");
    log.HashSet("hash", {"f" + std::to_string(i % 50), "changed"});
    log.Put("long", std::string(100'000, 'y'));
  }
  EXPECT_EQ(digest.Text(), expected);
  EXPECT_NE(DigestOf(log), expected);
}

}  // namespace
}  // namespace cloakroom
