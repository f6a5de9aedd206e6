#include "redis_compat/migrate/decided_conditions.h"

#include <gtest/gtest.h>

#include <iterator>
#include <sstream>
#include <string>
#include <vector>

namespace cloakroom {
namespace {

std::string Decided(const std::string& command) {
  std::istringstream in(command);
  const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
  const std::vector<std::string_view> views(words.begin(), words.end());
  DecidedConditions decided;
  std::string text;
  for (const std::string_view word : decided.Rewrite(Args(views)).all())
    text.append(text.empty() ? "" : " ").append(word);
  return text;
}

TEST(DecidedConditionsTest, RemovesWhatThePrimaryHasDecided) {
  EXPECT_EQ(Decided("set k v xx get"), "set k v");
  EXPECT_EQ(Decided("SET k v IFNE EX PXAT 5 GET"), "SET k v PXAT 5");
  EXPECT_EQ(Decided("SET k v KEEPTTL IFDEQ 2d06800538d394c2"), "SET k v KEEPTTL");
  EXPECT_EQ(Decided("MSETEX 2 NX 1 b XX NX EXAT 5"), "MSETEX 2 NX 1 b XX EXAT 5");
  EXPECT_EQ(Decided("PEXPIREAT k 5 XX GT"), "PEXPIREAT k 5");
  EXPECT_EQ(Decided("HSETEX k XX FXX KEEPTTL FIELDS 1 NX GET"), "HSETEX k KEEPTTL FIELDS 1 NX GET");
  EXPECT_EQ(Decided("HSETEX k FIELDS 1 f FNX PXAT 5 FNX"), "HSETEX k FIELDS 1 f FNX PXAT 5");
  EXPECT_EQ(Decided("HSETNX k f v"), "HSET k f v");
  EXPECT_EQ(Decided("RESTORE-ASKING k 0 p REPLACE"), "RESTORE k 0 p REPLACE");
}

// Redis and Valkey remove each word GET from a SET, even the value of a condition.
TEST(DecidedConditionsTest, AConditionMayHaveLostItsValue) {
  EXPECT_EQ(Decided("SET k v IFEQ"), "SET k v");
}

TEST(DecidedConditionsTest, LeavesTheRestAsItIs) {
  for (const std::string command :
       {"SET NX GET", "SET NX XX PXAT 5", "SET k v PXAT", "MSET a NX b XX", "MSETEX x a 1 NX",
        "MSETEX 9223372036854775807 a 1 NX", "HSETEX k FIELDS -1 NX", "HSETEX k KEEPTTL FIELDS",
        "HPEXPIREAT k 5 GT FIELDS 2 f g"})
    EXPECT_EQ(Decided(command), command);
}

}  // namespace
}  // namespace cloakroom
