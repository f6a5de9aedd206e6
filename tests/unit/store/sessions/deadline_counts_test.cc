#include "store/sessions/deadline_counts.h"

#include <gtest/gtest.h>

#include <random>
#include <vector>

namespace cloakroom {
namespace {

class DeadlineCountsTest : public testing::Test {
 protected:
  // Start just below a power of two, so that the high bits of the time change during the test.
  static constexpr TimeMs kStart = (TimeMs{1} << 40) - 1000;

  CountedSession NextRandom(uint64_t span_ms) {
    return {kStart + static_cast<TimeMs>(random() % span_ms),
            1 + random() % (random() % 50 == 0 ? uint64_t{1} << 33 : 500), random() % 2 == 0};
  }
  static SessionCounts Scan(const std::vector<CountedSession>& sessions, TimeMs time) {
    SessionCounts sum;
    for (const CountedSession& each : sessions)
      if (each.deadline > time) sum += each.counts();
    return sum;
  }

  std::mt19937_64 random{3};
  size_t memory_bytes = 0;
  DeadlineCounts counts{memory_bytes};
};

TEST_F(DeadlineCountsTest, LiveSessionCountsMatchAFullScanUnderRandomChanges) {
  for (const uint64_t span_ms : {3U, 2000U, 4'000'000'000U}) {
    std::vector<CountedSession> sessions(3000);
    TimeMs time = 0;
    for (size_t step = 0; step < 20'000; ++step) {
      CountedSession& session = sessions[random() % sessions.size()];
      const CountedSession next = step < 8000 ? NextRandom(span_ms) : CountedSession();
      counts.Replace(session, next);
      session = next;
      if (step % 50 != 0) continue;
      if (random() % 2 == 0) time = NextRandom(span_ms).deadline;
      ASSERT_EQ(counts.LiveAt(time), Scan(sessions, time)) << span_ms << " " << step;
    }
    for (const CountedSession& each : sessions) counts.Replace(each, {});
    EXPECT_EQ(memory_bytes, 0U);
  }
}

// Many sessions share each deadline, and are extended to the newest one, with gaps between bursts.
TEST_F(DeadlineCountsTest, LiveSessionCountsMatchAFullScanWhileBurstsOfReadsExtendThem) {
  std::vector<CountedSession> sessions(5000);
  TimeMs newest = kStart;
  for (size_t step = 0; step < 60'000; ++step) {
    if (random() % 40 == 0) newest += random() % 100 == 0 ? 1'000'000 : 1;
    CountedSession& session = sessions[random() % sessions.size()];
    CountedSession next = session.empty() || random() % 10 == 0 ? NextRandom(1) : session;
    next.deadline = newest;
    counts.Replace(session, next);
    session = next;
    if (step % 101 != 0) continue;
    const TimeMs time = newest - static_cast<TimeMs>(random() % (random() % 2 == 0 ? 2 : 200));
    ASSERT_EQ(counts.LiveAt(time), Scan(sessions, time)) << step;
    ASSERT_EQ(counts.total(), Scan(sessions, 0)) << step;
  }
}

TEST_F(DeadlineCountsTest, DrainingASubsetOfSessionsKeepsTheCountOfTheRest) {
  DeadlineCounts part(memory_bytes);
  std::vector<CountedSession> others;
  for (size_t i = 0; i < 3000; ++i) {
    const CountedSession session = NextRandom(2000);
    part.Replace({}, session);
    counts.Replace({}, session);
    counts.Replace({}, others.emplace_back(NextRandom(2000)));
  }
  for (TimeMs time = kStart + 500; part.total().live > 0; time += 100) {
    part.DrainFrom(counts);
    ASSERT_EQ(counts.LiveAt(time) -= part.LiveAt(time), Scan(others, time));
  }
}

TEST_F(DeadlineCountsTest, MemoryUseIsProportionalToTheNumberOfExpiryTimes) {
  constexpr size_t kDeadlines = 20'000;
  const auto nth = [](size_t i) { return CountedSession{kStart + static_cast<TimeMs>(i), 200}; };
  for (size_t i = 0; i < kDeadlines; ++i) counts.Replace({}, nth(i));
  EXPECT_LT(memory_bytes, 7 * kDeadlines);
  for (size_t i = 0; i < kDeadlines; ++i)
    if (i % 100 != 0) counts.Replace(nth(i), nth(0));
  EXPECT_LT(memory_bytes, 10 * kDeadlines / 100);
}

}  // namespace
}  // namespace cloakroom
