#include "redis_compat/migrate/aof_manifest.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::vector<std::string> Parse(std::string_view text) {
  const Result<std::vector<std::string>> files = ParseAofManifest(text);
  return files ? *files : std::vector<std::string>{"error: " + files.error().message};
}

// Files are ordered by their numbers. Files that a rewrite has replaced are left out.
TEST(AofManifestTest, NamesBaseAndIncrements) {
  EXPECT_THAT(Parse("# of a test\n"
                    "file a.9.incr.aof seq 9 type i\n"
                    "file a.2.base.rdb seq 2 type b\r\n"
                    "file a.7.incr.aof seq 7 type h\n"
                    "file a.10.incr.aof seq 10 type i startoffset 0 endoffset 5\n"
                    "FILE a.8.incr.aof SEQ 8 TYPE i\n"),
              ElementsAre("a.2.base.rdb", "a.8.incr.aof", "a.9.incr.aof", "a.10.incr.aof"));
  EXPECT_THAT(Parse("file a.1.incr.aof seq 1 type i\n"), ElementsAre("a.1.incr.aof"));
}

TEST(AofManifestTest, NamesMayBeQuoted) {
  EXPECT_THAT(Parse("file \"my log\\x2e\\\"1\\\".aof\" seq 1 type b\n"
                    "file 'its \\'2\\'.aof' seq 1 type i\n"),
              ElementsAre("my log.\"1\".aof", "its '2'.aof"));
}

TEST(AofManifestTest, TellsWhatIsWrong) {
  constexpr std::string_view kGood = "file a seq 1 type b\n";
  const std::pair<std::string, std::string> cases[] = {
      {"", "names no file"},
      {"file a seq 1 type h\n", "names no file"},
      {"\n", "line 1: expected file, seq and type"},
      {"file a seq 1\n", "line 1: expected file, seq and type"},
      {"file a seq 1 type\n", "line 1: expected pairs"},
      {"file \"a seq 1 type b\n", "line 1: its quotes"},
      {std::string("file a\0b seq 1 type b\n", 22), "line 1: its quotes"},
      {"file ../a seq 1 type b\n", "line 1: '../a' is not a file name"},
      {"file \"a\\x00\" seq 1 type b\n", "is not a file name"},
      {"file .. seq 1 type b\n", "line 1: '..' is not a file name"},
      {"file a seq 0 type b\n", "line 1: seq '0'"},
      {"file a seq x type b\n", "line 1: seq 'x'"},
      {"file a seq 1 type z\n", "line 1: type 'z'"},
      {std::string(kGood) + "file c seq 2 type b\n", "line 2: a second file of type b"},
      {"file a seq 1 type i\nfile b seq 1 type i\n", "two files of type i have seq 1"},
      {std::string(kGood) + "file b seq 2 type i", "line 2: the line is incomplete"},
  };
  for (const auto& [text, reported] : cases)
    EXPECT_THAT(Parse(text), ElementsAre(HasSubstr(reported))) << text;
}

}  // namespace
}  // namespace cloakroom
