#include "store/cluster/links/stream_relay.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

class StreamRelayTest : public testing::Test {
 protected:
  StreamRelayTest() {
    ListenAddress address;
    address.port = 7000;
    std::vector<StreamPtr> streams;
    const ListenerPtr listener =
        network.Listen(address, [&](StreamPtr stream) { streams.push_back(std::move(stream)); })
            .value();
    from = network.Connect(7000, "10.0.0.1");
    to = network.Connect(7000, "10.0.0.2");
    network.Settle();
    relay = std::make_unique<StreamRelay>(std::move(streams.at(0)), [this] { relay.reset(); });
    from->Send("before");
    network.Settle();
    relay->Join(std::move(streams.at(1)));
    network.Settle();
  }

  ManualClock clock;
  SimNetwork network{clock};
  SimPeerPtr from;
  SimPeerPtr to;
  std::unique_ptr<StreamRelay> relay;
};

TEST_F(StreamRelayTest, HandsBytesOnInBothDirections) {
  EXPECT_EQ(to->Take(), "before");
  from->Send("a question");
  to->Send("an answer");
  network.Settle();
  EXPECT_EQ(to->Take(), "a question");
  EXPECT_EQ(from->Take(), "an answer");
}

TEST_F(StreamRelayTest, WaitsForASlowReader) {
  to->Take();
  to->window_bytes = 1000;
  std::string sent;
  for (int i = 0; i < 100'000; ++i) sent += static_cast<char>('a' + i % 26);
  from->Send(sent);
  std::string received;
  for (int i = 0; i < 1000 && received.size() < sent.size(); ++i) {
    network.Settle();
    const std::string part = to->Take();
    EXPECT_LE(part.size(), 1000U);
    received += part;
  }
  EXPECT_EQ(received, sent);
}

TEST_F(StreamRelayTest, EndsBothWhenOneEnds) {
  to->End();
  network.Settle();
  EXPECT_EQ(relay, nullptr);
  EXPECT_TRUE(from->closed);
}

}  // namespace
}  // namespace cloakroom
