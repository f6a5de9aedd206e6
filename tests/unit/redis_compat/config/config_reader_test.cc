#include "redis_compat/config/config_reader.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/redis_compat/config/config_fixture.h"

namespace cloakroom {
namespace {

using ConfigReaderTest = ConfigFixture;

TEST_F(ConfigReaderTest, CommentsBlanksAndQuotes) {
  EXPECT_EQ(
      Apply("# a comment\r\n\n   port 7000  \n\trequirepass \"two words\\x21\"\npidfile ''\n"), "");
  EXPECT_EQ(config.settings().port, 7000);
  EXPECT_TRUE(Required().Has("two words!"));
  EXPECT_EQ(config.settings().pid_file, "");
}

TEST_F(ConfigReaderTest, ErrorsNameTheFileAndTheLine) {
  EXPECT_EQ(Apply("port 7000\n\n  prot 1\n"),
            "Reading the configuration file, at line 3 of a.conf\n>>> 'prot (redacted)'\n"
            "Bad directive or wrong number of arguments\nDid you mean 'port'?");
  EXPECT_EQ(Apply("port \"open"),
            "Reading the configuration file, at line 1 of a.conf\n>>> 'port \"open'\n"
            "Unbalanced quotes in configuration line");
  EXPECT_EQ(Apply("include missing"),
            "Reading the configuration file, at line 1 of a.conf\n>>> 'include missing'\n"
            "no file 'missing'");
  files["b.conf"] = "\r\n\r\ntimeout soon\r\n";
  EXPECT_THAT(Apply("include b.conf"), HasSubstr("at line 3 of b.conf\n"));
}

TEST_F(ConfigReaderTest, ATypingErrorNamesWhatWasMeant) {
  const std::pair<const char*, const char*> cases[] = {
      {"maxmemroy 1gb", "'maxmemory'?"},
      {"max_memory_policy noeviction", "'maxmemory-policy'?"},
      {"requirepassword x", "'requirepass'?"},
      {"rename-comand GET x", "'rename-command'?"},
      {"inlcude x", "'include'?"},
      {"ts-port 6380", "'tls-port'?"},
      {"tls.port 6380", "'tls-port'?"},
      {"locale-colate C", "'locale-collate'?"},
      {"port=7000", "Only plain spaces"},
      {"port: 7000", "Only plain spaces"},
      {"bind = 127.0.0.1", "Only plain spaces"},
      {"port\xC2\xA0"
       "7000",
       "Only plain spaces"},
      {"--port 7000", "'port'?"},
      {"requirepass", "needs a value"},
      {"; port 7000", "A comment begins with #"}};
  for (const auto& [line, hint] : cases) EXPECT_THAT(Apply(line), HasSubstr(hint)) << line;
  EXPECT_THAT(Apply("colour blue"), testing::EndsWith("wrong number of arguments"));
}

TEST_F(ConfigReaderTest, ACommentBehindAValueIsNamed) {
  for (const char* line :
       {"port 7000 # ours", "port 7000 #don't", "port 7000# ours", "bind 127.0.0.1 # local",
        "save 900 1 # often", "requirepass \"a b\" # old", "requirepass # none", "include x # y",
        "rename-command GET \"\" # off", "user default on nopass ~* &* +@all # all",
        "tls-port 0 # off", "aclfile \"\" # none", "locale-collate C # plain"})
    EXPECT_THAT(Apply(line), HasSubstr("A comment cannot follow a value")) << line;
  for (const char* line : {"requirepass #a", "requirepass a#b", "requirepass \"a # b\"",
                           "requirepass 'it\\'s # b'", "rename-command GET #a"})
    EXPECT_EQ(Apply(line), "") << line;
}

// A file with CR alone would otherwise be one long comment, and its password would be lost.
TEST_F(ConfigReaderTest, MarksAndLineEndsOfEditorsAreRead) {
  files["b.conf"] = "\xEF\xBB\xBFtimeout 5";
  for (const std::string end : {"\n", "\r\n", "\r", "\r\r\n"}) {
    ASSERT_EQ(Apply("\xEF\xBB\xBF# caf\xE9" + end + "requirepass a" + end + "include b.conf"), "");
    EXPECT_TRUE(Required().Has("a"));
    EXPECT_EQ(config.settings().timeout_s, 5);
    EXPECT_EQ(logged, "");
    EXPECT_THAT(Apply("#" + end + end + "x"), HasSubstr("at line 3 "));
  }
}

TEST_F(ConfigReaderTest, AnotherEncodingIsNamed) {
  const auto wide = [](std::string_view text, size_t before, size_t behind) {
    std::string bytes;
    for (const char c : text) bytes.append(before, '\0').append(1, c).append(behind, '\0');
    return bytes;
  };
  for (const std::string_view text : {"# ours\nport 1\n", "port 1", "\nport 1"}) {
    for (const std::string& bytes : {"\xFF\xFE" + wide(text, 0, 1), "\xFE\xFF" + wide(text, 1, 0),
                                     wide(text, 0, 1), wide(text, 1, 0)})
      EXPECT_THAT(Apply(bytes), HasSubstr("UTF-16"));
  }
  EXPECT_THAT(Apply(wide("port 1", 0, 3)), HasSubstr("UTF-32"));
  EXPECT_THAT(Apply("port 1\n" + wide("port 2", 0, 1)), HasSubstr("at line 2 of a.conf"));
  EXPECT_EQ(Apply("requirepass caf\xE9"), "");
  EXPECT_THAT(logged, HasSubstr("a.conf, line 1: the encoding of requirepass is not UTF-8"));
}

TEST_F(ConfigReaderTest, AnOptionWithoutMeaningIsTakenAndLogged) {
  for (const std::string line :
       {"lazyfree-lazy-expire yes", "io-threads 4", "activedefrag yes",
        "shutdown-on-sigterm nosave now", "replica-read-only no", "list-max-ziplist-entries 512",
        "locale-collate \"\"", "bio_cpulist 1,3", "hash-seed hunter2", "loadmodule a.so b",
        "search-_numeric-compress no", "ts-num-threads 3", "rdma-bind 10.0.0.1 10.0.0.2"}) {
    ASSERT_EQ(Apply("\n" + line), "");
    EXPECT_THAT(logged, HasSubstr("a.conf, line 2: " + line.substr(0, line.find(' '))));
    EXPECT_THAT(logged, HasSubstr("no effect"));
    EXPECT_THAT(logged, Not(HasSubstr("hunter2")));
  }
  ASSERT_EQ(Apply("io-threads 4\nmaxmemory 1gb"), "");
  EXPECT_EQ(config.Get("io-threads"), "1") << "CONFIG GET says what holds";
  EXPECT_THAT(logged, Not(HasSubstr("maxmemory")));
  EXPECT_NE(Apply("activedefrag maybe"), "");
  EXPECT_EQ(Apply("bloom.capacity 5\nloadmodule bloom.so"), "");
  EXPECT_THAT(Apply("bloom.capacity 5"), HasSubstr("Bad directive"));
}

TEST_F(ConfigReaderTest, ValuesOfOtherVersionsAreReplaced) {
  ASSERT_EQ(Apply("logfile stdout\nmaxmemory-policy volatile-lrm\nnotify-keyspace-events Exoc\n"
                  "primaryauth a"),
            "");
  EXPECT_EQ(config.settings().log_file, "");
  EXPECT_EQ(config.settings().eviction.policy, EvictionPolicy::kVolatileLru);
  EXPECT_EQ(config.Get("notify-keyspace-events"), "xE");
  EXPECT_EQ(config.settings().primary_password, "a");
  EXPECT_THAT(logged, HasSubstr("line 2: maxmemory-policy 'volatile-lrm' is treated as"));
}

TEST_F(ConfigReaderTest, MissingProtectionPreventsTheStart) {
  for (const std::string line : {"user ana on db=0", "sentinel monitor a 10.0.0.1 6379 2"}) {
    files["b.conf"] = "\n" + line;
    const std::string error = Apply("include b.conf\nport 1");
    EXPECT_THAT(error, HasSubstr("at line 2 of b.conf")) << line;
    EXPECT_THAT(error, HasSubstr("not supported")) << line;
  }
  EXPECT_EQ(Apply("aclfile a\naclfile \"\""), "") << "the last line counts";
}

// Error messages end up in the logs of the process that starts the server.
TEST_F(ConfigReaderTest, ErrorsKeepPasswords) {
  for (const char* line :
       {"requirepass hunter2 again", "requirepass \"hunter2", "masterauth hunter2 x",
        "requirepas hunter2", "RequirePass\thunter2 x", "copy-out hunter2", "primaryauth hunter2 x",
        "user ana on >hunter2 x", "user ana on <hunter2", "user ana on >a hunter2",
        "user default hunter2", "rename-command GTE hunter2", "requirepass=hunter2"}) {
    const std::string error = Apply(line);
    EXPECT_NE(error.find("(redacted)'"), std::string::npos) << error;
    EXPECT_EQ(error.find("hunter2"), std::string::npos) << error;
  }
}

TEST_F(ConfigReaderTest, IncludesApplyWhereTheyStand) {
  files["more"] = "timeout 5\nmaxclients 9\n";
  EXPECT_EQ(Apply("timeout 1\ninclude more\nmaxclients 10\n"), "");
  EXPECT_EQ(config.settings().timeout_s, 5);
  EXPECT_EQ(config.settings().clients_max, 10U);
}

// A file that includes itself must cause an error, not a stack overflow.
TEST_F(ConfigReaderTest, AFileThatIncludesItselfIsAnError) {
  files["me"] = "include me\n";
  EXPECT_NE(Apply("include me\n").find("deeper"), std::string::npos);
}

}  // namespace
}  // namespace cloakroom
