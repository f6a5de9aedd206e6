#include "store/uv/uv_side_loop.h"

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <vector>

namespace cloakroom {
namespace {

TEST(UvSideLoopTest, SideLoopRunsAllTasksInOrderBeforeItStops) {
  std::vector<int> done;
  {
    UvSideLoop side;
    ASSERT_TRUE(side.Start());
    for (int i = 0; i < 3; ++i) side.Post([&done, i] { done.push_back(i); });
  }
  EXPECT_EQ(done, (std::vector{0, 1, 2}));
}

TEST(UvSideLoopTest, TimersFireWhileTheMainThreadIsBlocked) {
  std::atomic<bool> fired = false;
  std::unique_ptr<Timer> timer;
  UvSideLoop side;
  ASSERT_TRUE(side.Start());
  side.Post([&] {
    timer = side.scheduler().MakeTimer([&fired] {
      fired = true;
      fired.notify_one();
    });
    timer->Start(1);
  });
  fired.wait(false);
  side.Post([&timer] { timer.reset(); });
}

}  // namespace
}  // namespace cloakroom
