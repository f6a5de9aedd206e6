#include "store/uv/uv_loop.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <vector>

#include "store/uv/disk_job.h"

namespace cloakroom {
namespace {

// A turn that wants more must not wait for the network, however long that is silent.
TEST(UvLoopTest, ATurnWithMoreToDoIsRunAgainAtOnce) {
  UvLoop loop;
  int turns = 0;
  loop.SetIteration([&] {
    if (++turns == 5) loop.Stop();
    return turns < 5;
  });
  loop.RequestIteration();
  loop.Run();
  EXPECT_EQ(turns, 5);
}

// Only a timer of the loop can end these jobs, so the test hangs if a job holds up the loop.
TEST(UvLoopTest, TheLoopGoesOnWhileAJobBlocksTheMainThread) {
  struct : JobOwner {
  } owner;
  UvLoop loop;
  uv_sem_t gate;
  ASSERT_EQ(uv_sem_init(&gate, 0), 0);
  const std::unique_ptr<Timer> opener = loop.MakeTimer([&] { uv_sem_post(&gate); });
  int begun = 0;
  int ended = 0;
  const auto work = [&] {
    uv_sem_wait(&gate);
    return gettid();
  };
  loop.SetIteration([&] {
    if (begun > ended) return false;
    ++begun;
    opener->Start(10);
    const auto done = [&](pid_t thread) {
      EXPECT_EQ(thread, getpid());
      if (++ended == 5) loop.Stop();
    };
    SubmitJob(loop.raw(), owner, work, done, UvLoop::Length::kMicroseconds);
    return false;
  });
  loop.RequestIteration();
  loop.Run();
  EXPECT_EQ(ended, 5);
  uv_sem_destroy(&gate);
}

TEST(UvLoopTest, ATimerFiresOnceAndMayStartItselfAnew) {
  UvLoop loop;
  int fired = 0;
  std::unique_ptr<Timer> timer;
  timer = loop.MakeTimer([&] {
    if (++fired < 3) timer->Start(0);
  });
  timer->Start(0);
  EXPECT_EQ(fired, 0) << "never from within Start";
  for (int i = 0; i < 10; ++i) loop.RunOnce();
  EXPECT_EQ(fired, 3);
}

// Otherwise whoever waits for the network in this way would keep the loop from looking at it.
TEST(UvLoopTest, ATimerWithoutDelayFiresOnceInAnIteration) {
  UvLoop loop;
  int fired = 0;
  std::unique_ptr<Timer> timer;
  timer = loop.MakeTimer([&] {
    ++fired;
    timer->Start(0);
  });
  timer->Start(0);
  for (int i = 1; i <= 5; ++i) {
    loop.RunOnce();
    EXPECT_EQ(fired, i);
  }
}

// Signals are the input here.
class StartAfterInputTest : public testing::Test {
 protected:
  StartAfterInputTest() {
    loop.SetPollPause(20);
    loop.OnSignal(SIGUSR1, [] {});
    loop.RunOnce();
  }

  /// The iteration in which the timer fires, if the first `inputs` iterations have input.
  int FiresIn(int inputs) {
    bool fired = false;
    const std::unique_ptr<Timer> timer = loop.MakeTimer([&] { fired = true; });
    timer->StartAfterInput();
    int iterations = 0;
    while (!fired) {
      if (iterations++ < inputs) std::raise(SIGUSR1);
      loop.RunOnce();
    }
    return iterations;
  }

  UvLoop loop;
};

TEST_F(StartAfterInputTest, DoesNotWaitForInput) { EXPECT_EQ(FiresIn(0), 1); }

TEST_F(StartAfterInputTest, YieldsToInputThatIsReady) {
  // If this process is descheduled, the time limit may pass first.
  for (int attempt = 0; attempt < 1000; ++attempt)
    if (FiresIn(1) == 2) return;
  FAIL();
}

TEST_F(StartAfterInputTest, IsNotStarvedByInput) { EXPECT_LT(FiresIn(100'000), 100'000); }

TEST_F(StartAfterInputTest, DoesNotYieldToOtherWork) {
  loop.RequestIteration();
  EXPECT_EQ(FiresIn(5), 1);
}

TEST_F(StartAfterInputTest, DoesNotYieldWithoutPollPauses) {
  loop.SetPollPause(0);
  EXPECT_EQ(FiresIn(5), 1);
}

TEST(UvLoopTest, TimersOfOnePeriodFireTogether) {
  constexpr TimeMs kPeriodMs = 50;
  UvLoop loop;
  int iteration = 0;
  loop.SetIteration([&] {
    ++iteration;
    return false;
  });
  std::vector<int> fired_in;
  const auto fire = [&] {
    fired_in.push_back(iteration);
    if (fired_in.size() == 2) loop.Stop();
  };
  const std::unique_ptr<Timer> first = loop.MakeTimer(fire), second = loop.MakeTimer(fire);
  const std::unique_ptr<Timer> later = loop.MakeTimer([&] { second->StartRound(kPeriodMs); });
  // If this process stands still, a period may end between the two starts.
  for (int attempt = 0; attempt < 20; ++attempt) {
    fired_in.clear();
    first->StartRound(kPeriodMs);
    later->Start(kPeriodMs / 5);
    loop.Run();
    if (fired_in[0] == fired_in[1]) return;
  }
  FAIL() << "the last time in iterations " << fired_in[0] << " and " << fired_in[1];
}

TEST(UvLoopTest, AStoppedOrDestroyedTimerDoesNotFire) {
  UvLoop loop;
  int fired = 0;
  const std::unique_ptr<Timer> stopped = loop.MakeTimer([&] { ++fired; });
  std::unique_ptr<Timer> destroyed = loop.MakeTimer([&] { ++fired; });
  stopped->Start(0);
  destroyed->Start(0);
  stopped->Stop();
  destroyed.reset();
  for (int i = 0; i < 5; ++i) loop.RunOnce();
  EXPECT_EQ(fired, 0);
}

TEST(UvLoopTest, SignalsReachTheLoop) {
  UvLoop loop;
  int seen = 0;
  loop.OnSignal(SIGUSR1, [&] { ++seen; });
  std::raise(SIGUSR1);
  for (int i = 0; i < 100 && seen == 0; ++i) loop.RunOnce();
  EXPECT_EQ(seen, 1);
}

}  // namespace
}  // namespace cloakroom
