#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class InfoSessionsTest : public ::testing::Test {
 protected:
  /// The lines of INFO, or of a section.
  std::vector<std::string> Lines(std::string_view section) {
    std::vector<std::string> lines;
    std::string text = BulksIn(h.Run("INFO", section)).at(0);
    for (size_t end = 0; (end = text.find("\r\n")) != std::string::npos; text.erase(0, end + 2))
      if (end > 0) lines.push_back(text.substr(0, end));
    return lines;
  }

  Harness h{RegisterSession, RegisterServer, RegisterStrings, RegisterDatabases};
};

TEST_F(InfoSessionsTest, TellsWhatEachApplicationHas) {
  const std::string token = BulksIn(h.Run("SESSION.CREATE", "web", "ana")).at(1);
  h.Run("SESSION.CREATE", "web", "ana");
  h.Run("SESSION.ANON", "web", "IDLE", "60");
  h.Run("SESSION.ANON", "blog");
  h.Run("SESSION.CREATE", "web", "bob");
  h.Run("SESSION.REVOKE", "web", "bob", "ALL");
  h.Run("SESSION.DESTROY", token);
  const std::string none = "live=0,anonymous=0,created=0,expired=0,revoked=0";
  EXPECT_EQ(Lines("sessions"),
            (std::vector<std::string>{
                "# Sessions", "blog:live=1,anonymous=1,created=1,expired=0,revoked=0",
                "default:" + none, "web:live=2,anonymous=1,created=4,expired=0,revoked=1"}));
  h.clock.Advance(60'000);
  EXPECT_EQ(Lines("sessions").at(3).substr(0, 22), "web:live=1,anonymous=0")
      << "expired sessions do not count, even if they are not freed yet";
  h.shard.BeginIteration();
  while (!h.shard.Sweep(1000)) {
  }
  EXPECT_EQ(Lines("sessions").at(3), "web:live=1,anonymous=0,created=4,expired=1,revoked=1");
  for (const std::string_view section : {"default", "all", "everything"})
    EXPECT_NE(h.Run("INFO", section).find("\r\nweb:live=1,"), std::string::npos) << section;
}

// Applications choose the names. Programs that read INFO split it at line ends and colons.
TEST_F(InfoSessionsTest, NoNameBreaksALine) {
  for (const std::string_view ns : {"a\r\nrole:slave", "# Server", "b c", "caf\xC3\xA9", "50%25"})
    h.Run("SESSION.ANON", ns);
  std::vector<std::string> names;
  for (const std::string& line : Lines("sessions")) names.push_back(line.substr(0, line.find(':')));
  EXPECT_EQ(names,
            (std::vector<std::string>{"# Sessions", "%23%20Server", "50%2525",
                                      "a%0D%0Arole%3Aslave", "b%20c", "caf%C3%A9", "default"}));
}

// The name of an application must not look like a field of another section. Some readers put all
// sections into one table. An application `role` would make a replica of the server there.
TEST_F(InfoSessionsTest, NoNamePassesForAnotherField) {
  h.Run("SET", "k", "v");
  h.Run("GET");
  std::vector<std::string> fields = {"db7", "slave0", "module", "master_link_status"};
  for (const std::string& line : Lines("everything"))
    if (!line.starts_with('#')) fields.push_back(line.substr(0, line.find(':')));
  ASSERT_GT(fields.size(), 150U);
  std::erase(fields, "default");
  for (const std::string& field : fields) {
    h.Run("SESSION.ANON", field);
    const std::string text = h.Run("INFO", "sessions");
    EXPECT_EQ(text.find("\r\n" + field + ":"), std::string::npos)
        << field << ": its first word is missing in info_sessions.cc";
    EXPECT_NE(text.find(field.substr(1) + ":live=1,"), std::string::npos) << field;
    h.shard.Reset();
  }
}

// A turn has a limited time, and there can be any number of namespaces.
TEST_F(InfoSessionsTest, ListsSomeAndSaysHowManyItLeavesOut) {
  for (int i = 0; i < 1000; ++i) h.Run("SESSION.ANON", "app" + std::to_string(i));
  const std::vector<std::string> lines = Lines("sessions");
  ASSERT_EQ(lines.size(), 102U);
  EXPECT_EQ(lines[1], "namespaces_left_out:901");
  EXPECT_EQ(lines[2].substr(0, 12), "app0:live=1,");
}

}  // namespace
}  // namespace cloakroom
