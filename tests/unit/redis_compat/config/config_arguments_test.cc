#include "redis_compat/config/config_arguments.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace cloakroom {
namespace {

// Every user of the machine can read the arguments of a process.
TEST(ConfigArgumentsTest, SecretArgumentsAreOverwritten) {
  const auto hide = [](std::vector<std::string> words) {
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    HideSecretArguments(arguments);
    std::string line;
    for (const std::string& word : words) line.append(line.empty() ? "" : " ").append(word);
    return line;
  };
  EXPECT_EQ(hide({"a.conf", "--port", "7000", "--requirepass", "secret", "--bind", "::1", "a"}),
            "a.conf --port 7000 --requirepass ****** --bind ::1 a");
  EXPECT_EQ(hide({"--requirepass secret", "--masterauth", "--dashes", "--dir", "x"}),
            "--requirepass ****** --masterauth ******** --dir x");
  EXPECT_EQ(hide({"--COPY-OUT", "redis://:pw@h", "--masteruser", "", "--port", "1"}),
            "--COPY-OUT ************* --masteruser  --port 1");
  EXPECT_EQ(hide({"--check-log", "--requirepass", "a", "b", "--port", "1"}),
            "--check-log --requirepass * * --port 1");
  EXPECT_EQ(hide({"--requirepass\tsecret", "-- masterauth  pw", "--port 1\nrequirepass x\ndir y"}),
            "--requirepass\t****** -- masterauth  ** --port 1\nrequirepass *\ndir y");
  EXPECT_EQ(hide({"--user", "default", ">pw", "--primaryauth", "pw", "--requirepass=pw"}),
            "--user ******* *** --primaryauth ** --requirepass=**");
  EXPECT_EQ(hide({"--rename-command", "GET", "x", "--port", "1"}),
            "--rename-command *** * --port 1");
  EXPECT_EQ(hide({}), "");
}

TEST(ConfigArgumentsTest, ArgumentsBecomeLines) {
  const auto text = [](std::vector<std::string> arguments) {
    const Result<std::string> lines = ArgumentsToConfigText(arguments);
    return lines ? *lines : "error: " + lines.error().message;
  };
  EXPECT_EQ(text({}), "");
  EXPECT_EQ(text({"--port", "7000", "--bind", "a", "b"}), "port \"7000\"\nbind \"a\" \"b\"\n");
  EXPECT_EQ(text({"--port 7000", "--hz", "5"}), "port 7000\nhz \"5\"\n");
  EXPECT_EQ(text({"--requirepass", "--secret"}), "requirepass \"--secret\"\n");
  EXPECT_EQ(text({"--save", "--port", "1"}), "save \"\"\nport \"1\"\n");
  EXPECT_EQ(text({"--save", ""}), "save \"\"\n");
  EXPECT_EQ(text({"--logfile", "a \"b\""}), "logfile \"a \\\"b\\\"\"\n");
  EXPECT_EQ(text({"port", "1"}).substr(0, 6), "error:");
}

}  // namespace
}  // namespace cloakroom
