#include "redis_compat/migrate/changed_keys.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <iterator>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

/// Returns what ChangedKeys records for a command in database 1, or its error.
std::string RecordedFor(const std::string& command, const ChangedKeys::Options& options = {}) {
  std::istringstream in(command);
  const std::vector<std::string> args(std::istream_iterator<std::string>(in), {});
  const std::vector<std::string_view> views(args.begin(), args.end());
  Registry registry;
  RegisterAllModules(registry);
  ChangedKeys changed(registry, options);
  if (const Result<void> done = changed.Execute({1, Args(views), {}}); !done)
    return done.error().message;
  const ChangedKeys::Changes changes = changed.Take();
  EXPECT_TRUE(changed.Take().keys.empty());
  std::set<std::string> noted;
  for (const auto& [db, keys] : changes.keys)
    for (const std::string& key : keys) noted.insert(fmt::format("{}:{}", db, key));
  if (changes.any_deleted) noted.insert("deleted");
  if (changes.any_written) noted.insert("written");
  return fmt::format("{}", fmt::join(noted, " "));
}

TEST(ChangedKeysTest, ChangedKeysAreRecordedWithTheirDatabase) {
  EXPECT_EQ(RecordedFor("MSET a 1 b 2"), "1:a 1:b");
  EXPECT_EQ(RecordedFor("RESTORE-ASKING a 0 payload"), "1:a");
  EXPECT_EQ(RecordedFor("MOVE a 3"), "1:a 3:a");
  EXPECT_EQ(RecordedFor("COPY a b DB 3"), "1:a 1:b 3:a 3:b");
  EXPECT_EQ(RecordedFor("GEORADIUS a 1 1 5 km STORE b"), "1:b");
  EXPECT_EQ(RecordedFor("CLUSTER SETSLOT 5 STABLE"), "");
}

// An unknown command may come from a newer server, or may have been renamed.
TEST(ChangedKeysTest, UnknownCommandArgumentsAreAllTreatedAsKeys) {
  EXPECT_EQ(RecordedFor("NOVEL a b"), "1:a 1:b");
  EXPECT_EQ(RecordedFor("NOVEL"), "deleted");
}

TEST(ChangedKeysTest, FlushAndSwapdbAreRecordedAsChangesToUnknownKeys) {
  EXPECT_EQ(RecordedFor("FLUSHALL ASYNC"), "deleted");
  EXPECT_EQ(RecordedFor("SWAPDB 0 1"), "deleted written");
  EXPECT_EQ(RecordedFor("CLUSTER FLUSHSLOT 5"), "deleted written");
}

TEST(ChangedKeysTest, ChangedKeyNamesAreDroppedAtTheMemoryLimit) {
  EXPECT_EQ(RecordedFor("DEL a b c", {.bytes_max = 200}), "deleted written");
}

TEST(ChangedKeysTest, UnsupportedReplicatedCommandsAreRejected) {
  EXPECT_TRUE(RecordedFor("ARSET jobs:1 1-1 f v").ends_with("skip leaves it out"));
  EXPECT_EQ(RecordedFor("ARSET jobs:1 1-1 f v", {.refuse_unsupported = false}), "");
  EXPECT_TRUE(RecordedFor("EVAL script 0").starts_with("command EVAL replicates a script"));
}

}  // namespace
}  // namespace cloakroom
