// Tests that expiry events are published promptly even for keys that no client reads.

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class ExpiryEventsTest : public ServerTest {
 protected:
  void SetUp() override {
    Start({{"notify-keyspace-events", "Ex"}});
    listener = Connect();
    Ask(listener, "SUBSCRIBE __keyevent@0__:expired\r\n");
  }

  /// Sets one key for each TTL. Returns the delays of their expiry events in milliseconds, sorted.
  std::vector<TimeMs> Delays(const std::vector<TimeMs>& spans_ms) {
    const SimPeerPtr writer = Connect();
    for (const TimeMs span : spans_ms) Ask(writer, fmt::format("SET k{0} v PX {0}\r\n", span));
    std::vector<TimeMs> delays;
    for (TimeMs now = 1; delays.size() < spans_ms.size() && now < 10'000; ++now) {
      network.Pass(1);
      const std::string events = listener->Take();
      if (events.empty()) continue;
      for (const TimeMs span : spans_ms)
        if (events.find(fmt::format("\nk{}\r", span)) != std::string::npos)
          delays.push_back(now - span);
    }
    std::ranges::sort(delays);
    return delays;
  }

  SimPeerPtr listener;
};

TEST_F(ExpiryEventsTest, ExpiryEventsArePublishedPromptlyOnAnIdleServer) {
  for (const TimeMs span_ms : {1, 5, 20, 50, 100, 200, 333, 500, 1000, 1500, 2500})
    EXPECT_THAT(Delays({span_ms}), testing::ElementsAre(testing::Lt(50))) << span_ms;
}

TEST_F(ExpiryEventsTest, ExpiryEventsAreNotDelayedByEarlierExpirations) {
  std::vector<TimeMs> spans_ms;
  for (TimeMs span_ms = 300; spans_ms.size() < 150; span_ms += 7) spans_ms.push_back(span_ms);
  const std::vector<TimeMs> delays = Delays(spans_ms);
  ASSERT_EQ(delays.size(), spans_ms.size());
  EXPECT_LT(delays[delays.size() / 2], 25);
  EXPECT_LT(delays.back(), 100);
}

}  // namespace
}  // namespace cloakroom
