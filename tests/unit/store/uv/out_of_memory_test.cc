#include "store/uv/out_of_memory.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/allocation.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

/// Installs a log sink that buffers a single line, and writes it only when flushed.
void ReportToFullLog() {
  static std::string queued = "earlier line; ";
  SetLogSink([](LogLevel /*level*/, std::string_view line) {
    if (queued.empty()) queued = line;
  });
  ReportFailedAllocations([] { std::fputs(std::exchange(queued, {}).c_str(), stderr); });
}

TEST(OutOfMemoryDeathTest, OutOfMemoryMessageIsLoggedAfterQueuedLines) {
  const auto fail = [] {
    ReportToFullLog();
    CheckAllocation(false);
  };
  EXPECT_EXIT(fail(), testing::ExitedWithCode(1), "earlier line; Out of memory");
}

TEST(OutOfMemoryDeathTest, AbortWithAStaleErrnoIsNotReportedAsOutOfMemory) {
  const auto fail = [] {
    ReportToFullLog();
    errno = ENOMEM;
    std::abort();
  };
  EXPECT_EXIT(fail(), testing::KilledBySignal(SIGABRT), "");
}

}  // namespace
}  // namespace cloakroom
