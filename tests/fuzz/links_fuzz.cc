#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/cluster/links/link_greeting.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/links/stream_multiplexer.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"

// Any bytes that another node sends, cut anywhere, must mean the same as in one piece. Greetings
// that were decoded must be the same after they are encoded and decoded again. The first byte
// chooses what the bytes are.

namespace cloakroom {
namespace {

constexpr uint16_t kPort = 7100;

/// A user of a channel that reads everything.
struct Reader final : StreamEvents {
  Reader(StreamPtr channel, std::string& seen_by_all)
      : seen(seen_by_all), stream(std::move(channel)) {
    stream->SetEvents(this);
    stream->StartReading();
  }
  [[nodiscard]] std::span<char> ReadSpace() override { return space; }
  void Received(size_t size_bytes) override { seen.append(space.data(), size_bytes); }
  void Ended() override { seen += 'E'; }
  void Written() override {}
  void Broken() override { seen += 'B'; }

  std::string& seen;
  StreamPtr stream;
  std::array<char, 100> space{};
};

void SendInPieces(SimNetwork& network, SimPeer& peer, std::string_view bytes, size_t piece_bytes) {
  for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
    peer.Send(bytes.substr(at, piece_bytes));
    network.Settle(100);
  }
}

/// What the users of channels see when the carrier brings `bytes`.
std::string SeenInChannels(std::string_view bytes, size_t piece_bytes) {
  ManualClock clock;
  SimNetwork network(clock);
  std::string seen;
  std::vector<std::unique_ptr<Reader>> readers;
  StreamMultiplexerPtr multiplexer;
  ListenAddress address;
  address.port = kPort;
  const ListenerPtr listener =
      network
          .Listen(address,
                  [&](StreamPtr carrier) {
                    multiplexer = StreamMultiplexer::Over(
                        network, std::move(carrier),
                        {.accepted = [&](LinkChannelPtr channel, std::string_view greeting) {
                          seen.append(greeting);
                          readers.push_back(std::make_unique<Reader>(std::move(channel), seen));
                        }});
                  })
          .value();
  const SimPeerPtr peer = network.Connect(kPort);
  readers.push_back(std::make_unique<Reader>(multiplexer->Open("hello"), seen));
  SendInPieces(network, *peer, bytes, piece_bytes);
  return seen;
}

/// The messages that a node receives from a peer that sends `bytes`.
std::string SeenByNode(std::string_view bytes, size_t piece_bytes) {
  ManualClock clock;
  SimNetwork network(clock);
  TlsLayer tls(network);
  SeededRandom random(1);
  std::string seen;
  ListenAddress address;
  address.host = "127.0.0.1";
  address.port = kPort;
  NodeLinks links({clock, network, network, tls, random}, {.node = 1, .listen = {address}},
                  {.received = [&](const PeerAddress& /*from*/, std::string_view message) {
                    seen.append(message).append(";");
                  }});
  CHECK(links.Start().has_value());
  const SimPeerPtr peer = network.Connect(kPort);
  SendInPieces(network, *peer, bytes, piece_bytes);
  return seen;
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size < 2) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const size_t piece_bytes = 1 + data[0] / 4;
  switch (data[0] % 4) {
    case 0:
      if (const auto hello = DecodeLinkHello(input))
        CHECK(*DecodeLinkHello(EncodeLinkHello(*hello)) == *hello);
      break;
    case 1:
      if (const auto answer = DecodeLinkAnswer(input))
        CHECK(*DecodeLinkAnswer(EncodeLinkAnswer(*answer)) == *answer);
      break;
    case 2:
      CHECK(SeenInChannels(input, piece_bytes) == SeenInChannels(input, input.size()));
      break;
    default: {
      const std::string greeting = EncodeLinkHello({.use = LinkUse::kMessages, .node = 2});
      const std::string bytes = greeting + std::string(input);
      CHECK(SeenByNode(bytes, piece_bytes) == SeenByNode(bytes, bytes.size()));
    }
  }
  return 0;
}
