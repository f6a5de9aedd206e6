#include "redis_compat/config/cluster_secrets.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::Not;

const std::string kFirst(43, 'a'), kSecond(32, 'b');

std::string FaultOf(const std::string& text) {
  const auto secrets = ParseClusterSecrets(text);
  return secrets ? "" : secrets.error().message;
}

// People make such files with all kinds of editors.
TEST(ClusterSecretsTest, ASecretALine) {
  using Secrets = std::vector<std::string>;
  for (const std::string end : {"", "\n", "\r\n", "\n\n", " \t\n"})
    EXPECT_EQ(ParseClusterSecrets(kFirst + end).value(), Secrets{kFirst});
  EXPECT_EQ(ParseClusterSecrets("\xEF\xBB\xBF\n " + kFirst).value(), Secrets{kFirst});
  for (const std::string end : {"\n", "\r\n", "\r", " \n \n"}) {
    EXPECT_EQ(ParseClusterSecrets(kFirst + end + kSecond).value(), (Secrets{kFirst, kSecond}));
    EXPECT_EQ(ParseClusterSecrets(kFirst + end + kSecond + end).value(),
              (Secrets{kFirst, kSecond}));
  }
}

TEST(ClusterSecretsTest, SaysWhatIsWrongWithoutTheSecret) {
  for (const char* text : {"", "\n", "\r\n"}) EXPECT_EQ(FaultOf(text), "is empty");
  EXPECT_EQ(FaultOf(kFirst + "\n" + kSecond + "\n" + kFirst), "has 3 lines, at most 2 are allowed");
  EXPECT_EQ(FaultOf(std::string(31, 'c')),
            "has a secret of 31 characters in line 1, at least 32 are needed");
  EXPECT_THAT(FaultOf(kFirst + "\nhunter2"), HasSubstr("7 characters in line 2"));
  EXPECT_THAT(FaultOf(kFirst + "\nhunter2"), Not(HasSubstr("hunter2")));
  EXPECT_THAT(FaultOf("\xFF\xFE" + kFirst), HasSubstr("UTF-16"));
  for (const std::string& text : {kFirst + " a", kFirst + "\xC2\xA0"})
    EXPECT_THAT(FaultOf(text), HasSubstr("a space or a special character in line 1"));
}

TEST(ClusterSecretsTest, TheFileIsForItsOwnerAlone) {
  std::string folder = ::testing::TempDir() + "cluster_secrets_XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  const std::string path = folder + "/secret";
  const auto fault = [&path] {
    const auto secrets = ReadClusterSecrets(path);
    return secrets ? "" : secrets.error().message;
  };
  EXPECT_EQ(fault(),
            "cluster-secret-file '" + path + "' cannot be read: No such file or directory");
  std::ofstream(path) << kFirst;
  for (const mode_t mode : {0604, 0602, 0644}) {
    ASSERT_EQ(::chmod(path.c_str(), mode), 0);
    EXPECT_THAT(fault(), HasSubstr("is open to all users of this machine")) << mode;
  }
  for (const mode_t mode : {0600, 0400, 0440}) {
    ASSERT_EQ(::chmod(path.c_str(), mode), 0);
    EXPECT_EQ(fault(), "") << mode;
  }
  ASSERT_EQ(::chmod(path.c_str(), 0600), 0);
  std::ofstream(path, std::ios::trunc) << "short";
  EXPECT_THAT(fault(), HasSubstr("secret' has a secret of 5 characters"));
  std::filesystem::remove_all(folder);
  EXPECT_TRUE(ReadClusterSecrets("").value().empty()) << "a node on one machine needs none";
}

}  // namespace
}  // namespace cloakroom
