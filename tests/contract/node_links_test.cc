// Two nodes over libuv's network: what the simulated one has shown holds for real sockets.

#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/cluster/links/node_links.h"
#include "store/cluster/links/stream_multiplexer.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_network.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

/// One end of a stream, which keeps what it receives.
struct Receiver final : StreamEvents {
  explicit Receiver(StreamPtr made) : stream(std::move(made)) {
    stream->SetEvents(this);
    stream->StartReading();
  }
  [[nodiscard]] std::span<char> ReadSpace() override { return space; }
  void Received(size_t size_bytes) override { received.append(space.data(), size_bytes); }
  void Ended() override {}
  void Written() override {}
  void Broken() override {}

  StreamPtr stream;
  std::array<char, 1000> space{};
  std::string received;
};

/// With a secret, and without one.
class NodeLinksOverSockets : public testing::TestWithParam<bool> {
 protected:
  struct Node {
    std::vector<std::pair<PeerAddress, std::string>> received;
    StreamPtr accepted;
    std::unique_ptr<NodeLinks> links;
  };

  NodeLinksOverSockets() {
    std::signal(SIGPIPE, SIG_IGN);  // as the server does: write() reports a closed connection
    for (const NodeId id : {1, 2}) {
      Node& node = nodes.emplace_back();
      ListenAddress listen;
      listen.host = "127.0.0.1";
      NodeLinks::Options options{.node = id, .listen = {listen}};
      if (GetParam()) options.tls = *TlsContext::WithKeys(std::vector{std::string(32, 'k')});
      node.links = std::make_unique<NodeLinks>(
          NodeLinks::Env{clock, loop, network, tls, random}, std::move(options),
          NodeLinks::Events{
              .received =
                  [&node](const PeerAddress& from, std::string_view message) {
                    node.received.emplace_back(from, message);
                  },
              .accepted =
                  [&node](NodeConnection made) { node.accepted = std::move(made.stream); }});
      EXPECT_TRUE(node.links->Start());
    }
  }
  [[nodiscard]] PeerAddress AddressOf(size_t i) const {
    return {"127.0.0.1", nodes[i].links->port()};
  }

  /// Loopback is quick, but not within one poll.
  template <typename Condition>
  void PollUntil(Condition done) {
    for (int i = 0; i < 1'000'000; ++i) {
      if (done()) return;
      loop.RunOnce();
    }
    FAIL() << "the condition did not come true";
  }

  UvClock clock;
  UvLoop loop;
  UvNetwork network{loop};
  TlsLayer tls{loop};
  SeededRandom random{1};
  std::deque<Node> nodes;
};
INSTANTIATE_TEST_SUITE_P(Sockets, NodeLinksOverSockets, testing::Bool(),
                         [](const auto& with) { return with.param ? "Tls" : "Plain"; });

TEST_P(NodeLinksOverSockets, MessagesPassInBothDirections) {
  const std::string message((size_t{1} << 20) + 1024, 'm');
  nodes[0].links->Send(AddressOf(1), message);
  PollUntil([&] { return !nodes[1].received.empty(); });
  EXPECT_TRUE(nodes[1].received[0].second == message);
  EXPECT_EQ(nodes[1].received[0].first, AddressOf(0));
  nodes[1].links->Send(AddressOf(0), "answer");
  PollUntil([&] { return !nodes[0].received.empty(); });
  EXPECT_EQ(nodes[0].received[0].second, "answer");
  EXPECT_EQ(nodes[0].links->links().size(), 1U);
}

TEST_P(NodeLinksOverSockets, ChannelsShareAConnection) {
  std::optional<Result<StreamPtr>> made;
  const ConnectingPtr connecting =
      nodes[0].links->Open(AddressOf(1), 2, LinkUse::kCommands,
                           [&](Result<StreamPtr> result) { made.emplace(std::move(result)); });
  PollUntil([&] { return made && nodes[1].accepted != nullptr; });
  ASSERT_TRUE(*made) << made->error().message;
  const StreamMultiplexerPtr here = StreamMultiplexer::Over(loop, **std::move(made), {});
  std::vector<std::unique_ptr<Receiver>> accepted;
  const StreamMultiplexerPtr there = StreamMultiplexer::Over(
      loop, std::move(nodes[1].accepted),
      {.accepted = [&](LinkChannelPtr channel, std::string_view /*greeting*/) {
        accepted.push_back(std::make_unique<Receiver>(std::move(channel)));
      }});
  Receiver first(here->Open("first"));
  Receiver second(here->Open("second"));
  const std::string bytes(1'000'000, 'x');
  std::string rest = bytes;
  first.stream->Send(rest);
  EXPECT_EQ(second.stream->TryWrite("hello"), 5U);
  PollUntil([&] { return accepted.size() == 2 && accepted[1]->received == "hello"; });
  EXPECT_EQ(accepted[1]->stream->TryWrite("answer"), 6U);
  PollUntil([&] { return second.received == "answer" && accepted[0]->received == bytes; });
}

}  // namespace
}  // namespace cloakroom
