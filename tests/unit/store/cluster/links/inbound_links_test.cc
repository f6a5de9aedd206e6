// Tests that a node ignores data from a peer's old connection once the peer has opened a new one.

#include "store/cluster/links/inbound_links.h"

#include <gtest/gtest.h>

#include "tests/unit/store/cluster/links/multiplexer_pair.h"

namespace cloakroom {
namespace {

class InboundLinksTest : public testing::Test {
 protected:
  InboundLinksTest() {
    ListenAddress address;
    address.port = 7000;
    const ListenerPtr listener =
        network.Listen(address, [this](StreamPtr from) { links.Add(std::move(from)); }).value();
    older = network.Connect(7000, "10.0.0.1");
    newer = network.Connect(7000, "10.0.0.3");
  }

  /// Sends the frame that identifies the connection as `label`, then a frame that opens `channel`.
  void Open(const SimPeerPtr& wire, const LinkLabel& label, uint32_t channel = 0) {
    std::string bytes;
    AppendChannelFrame(bytes, ChannelFrameKind::kLabel, 0, label.Encode());
    AppendChannelFrame(bytes, ChannelFrameKind::kOpen, channel, "");
    wire->Send(bytes);
    network.Poll();
  }

  ManualClock clock;
  SimNetwork network{clock};
  std::vector<std::unique_ptr<ChannelEnd>> channels;
  InboundLinks links{
      network, [this](StreamPtr channel, std::string_view /*greeting*/, const auto& /*label*/) {
        channels.push_back(std::make_unique<ChannelEnd>(std::move(channel)));
      }};
  SimPeerPtr older;
  SimPeerPtr newer;
};

TEST_F(InboundLinksTest, NewerLinkClosesTheChannelsOfAnOlderLink) {
  Open(older, {.number = 1});
  Open(newer, {.number = 2});
  ASSERT_EQ(channels.size(), 2U);
  EXPECT_EQ(channels[0]->events, "B");
  EXPECT_TRUE(older->closed);
  EXPECT_FALSE(newer->closed);
}

TEST_F(InboundLinksTest, OutdatedLinkIsRejectedEvenAfterItsReplacementCloses) {
  Open(newer, {.number = 2});
  newer->End();
  network.Poll();
  Open(older, {.number = 1});
  EXPECT_EQ(channels.size(), 1U);
  EXPECT_TRUE(older->closed);
}

TEST_F(InboundLinksTest, DrainingLinkStaysOpenUntilItsSenderAbandonsIt) {
  Open(older, {.number = 1});
  Open(newer, {.number = 2, .draining = 1});
  EXPECT_FALSE(older->closed);
  Open(newer, {.number = 2}, 2);
  EXPECT_TRUE(older->closed);
}

TEST_F(InboundLinksTest, FencingDoesNotAffectOtherProcessesOrShards) {
  Open(older, {.number = 1});
  Open(newer, {.run = 1, .number = 2});
  Open(newer, {.shard = 1, .number = 2}, 2);
  EXPECT_EQ(channels.size(), 3U);
  EXPECT_FALSE(older->closed);
}

}  // namespace
}  // namespace cloakroom
