#include "redis_compat/connections/listening/file_limit.h"

#include <gtest/gtest.h>

#include "tests/support/fake_process.h"

namespace cloakroom {
namespace {

// Otherwise the admin port would not work when clients use all file descriptors.
TEST(FileLimitTest, AdminPortHasFilesOfItsOwn) {
  FakeProcess process;
  Settings settings;
  settings.bind = {"127.0.0.1"};
  settings.admin_bind = {"127.0.0.1", "-::1"};
  settings.clients_max = 1000;
  const Result<FileCapacity> without = ReserveFiles(process, settings);
  settings.admin_port = 9121;
  const Result<FileCapacity> with = ReserveFiles(process, settings);
  ASSERT_TRUE(without && with);
  EXPECT_EQ(without->wanted, kOwnFiles + 1000);
  EXPECT_EQ(with->wanted, without->wanted + kAdminConnectionsMax + 2);
}

}  // namespace
}  // namespace cloakroom
