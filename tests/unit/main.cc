// usage: store_test|server_test [FOLDER] [option of GoogleTest ...]
// With a folder of tests/unit, such as store/wal, only its tests run.

#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <string_view>

int main(int count, char** args) {
  testing::InitGoogleTest(&count, args);
  if (count < 2) return RUN_ALL_TESTS();
  const std::string folder = std::string("/unit/") + args[1] + "/";
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  std::string filter;
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      if (std::string_view(test.file()).find(folder) != std::string_view::npos)
        filter.append(suite.name()).append(".").append(test.name()).append(":");
    }
  }
  if (filter.empty()) {
    std::fprintf(stderr, "this program has no test of tests%s\n", folder.c_str());
    return 1;
  }
  GTEST_FLAG_SET(filter, filter);
  return RUN_ALL_TESTS();
}
