#include "redis_compat/cluster/subscription_log.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

class SubscriptionLogTest : public testing::Test {
 protected:
  using Outcome = SubscriptionTable::Outcome;

  [[nodiscard]] std::string PageAt(size_t offset) const {
    std::string page;
    log.WritePage(offset, page);
    return page;
  }
  Outcome Read(const std::string& page) {
    ByteReader in(page);
    return table.ReadPage(in, bytes_max);
  }
  Outcome Fetch() {
    std::string position;
    table.WritePosition(position);
    ByteReader in(position);
    return Read(PageAt(log.ReadPosition(in)));
  }
  [[nodiscard]] uint64_t Count(std::string_view channel) const {
    return table.SubscribersOf(Topic::kChannel, channel);
  }

  SubscriptionLog log{5};
  SubscriptionTable table{KeyedHash{1}};
  size_t bytes_max = SIZE_MAX;
};

TEST_F(SubscriptionLogTest, PageHasTheDocumentedFormat) {
  log.Append(Topic::kChannel, "news", 2);
  EXPECT_EQ(PageAt(0), std::string("\5\0\7\0\4news\2", 10));
}

TEST_F(SubscriptionLogTest, TableIgnoresDuplicatePagesAndPagesAfterAGap) {
  log.Append(Topic::kChannel, "a", 1);
  const std::string first = PageAt(0);
  const size_t offset = log.size();
  log.Append(Topic::kChannel, "a", 2);
  EXPECT_EQ(Read(PageAt(offset)), Outcome::kUnusable);
  EXPECT_EQ(Count("a"), 0U);
  EXPECT_EQ(Fetch(), Outcome::kCurrent);
  Read(first);
  EXPECT_EQ(Count("a"), 2U);
}

TEST_F(SubscriptionLogTest, TableKeepsItsCountsWhileItReadsARewrittenLog) {
  log.Append(Topic::kChannel, "stays", 1);
  log.Append(Topic::kChannel, "leaves", 1);
  Fetch();
  log.Rewrite([this] {
    log.Append(Topic::kShard, std::string(SubscriptionLog::kPageBytes, 'x'), 1);
    log.Append(Topic::kChannel, "stays", 1);
  });
  EXPECT_EQ(Fetch(), Outcome::kAdvanced);
  EXPECT_EQ(Count("stays"), 1U);
  EXPECT_EQ(Fetch(), Outcome::kCurrent);
  EXPECT_EQ(Count("stays"), 1U);
  EXPECT_EQ(Count("leaves"), 0U);
  log.Rewrite([] {});
  Fetch();
  EXPECT_EQ(table.memory_bytes(), 0U);
}

TEST_F(SubscriptionLogTest, TableSkipsNamesAboveItsMemoryLimitAndRecoversThemLater) {
  for (int i = 0; i < 100; ++i) log.Append(Topic::kChannel, std::to_string(i), 1);
  bytes_max = 1000;
  Fetch();
  EXPECT_LE(table.memory_bytes(), bytes_max);
  EXPECT_TRUE(table.has_skipped_names());
  bytes_max = SIZE_MAX;
  table.Rewind();
  Fetch();
  EXPECT_FALSE(table.has_skipped_names());
  EXPECT_EQ(Count("99"), 1U);
}

TEST_F(SubscriptionLogTest, TableRejectsTruncatedPagesAndUnknownTopics) {
  log.Append(Topic::kPattern, "news*", 1);
  std::string page = PageAt(0);
  for (size_t size = 0; size < page.size(); ++size)
    EXPECT_EQ(Read(page.substr(0, size)), Outcome::kUnusable) << size;
  page[3] = 3;
  EXPECT_EQ(Read(page), Outcome::kUnusable);
  EXPECT_EQ(table.memory_bytes(), 0U);
}

}  // namespace
}  // namespace cloakroom
