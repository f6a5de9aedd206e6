#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/cluster/links/stream_multiplexer.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// One end of a channel, and what the channel has told.
struct ChannelEnd final : StreamEvents {
  explicit ChannelEnd(StreamPtr channel) : stream(std::move(channel)) {
    stream->SetEvents(this);
    stream->StartReading();
  }

  [[nodiscard]] std::span<char> ReadSpace() override {
    Note('S');
    return {space.data(), std::min(space.size(), space_bytes)};
  }
  void Received(size_t size_bytes) override {
    received.append(space.data(), size_bytes);
    Note('R');
  }
  void Ended() override { Note('E'); }
  void Written() override { Note('W'); }
  void Broken() override { Note('B'); }

  /// Notes an event, and calls what the test has set for it.
  void Note(char event) {
    CHECK(!calling);
    if (event != 'S') events += event;
    if (event == acts_at) act();
  }
  /// Calls `call`, in which no event may come.
  template <typename Call>
  auto In(Call call) {
    calling = true;
    auto result = call(*stream);
    calling = false;
    return result;
  }

  StreamPtr stream;
  std::string greeting;
  std::string events;  // as letters, without ReadSpace
  std::string received;
  std::array<char, 10'000> space{};
  size_t space_bytes = SIZE_MAX;  // how much it takes at once
  char acts_at = 0;
  std::function<void()> act;
  bool calling = false;
};

/// Two multiplexers over a simulated connection, of which the test is the cable.
class MultiplexerPair {
 public:
  struct Side {
    StreamMultiplexerPtr multiplexer;
    SimPeerPtr wire;  // what the carrier has sent, and what it will receive
    std::vector<std::unique_ptr<ChannelEnd>> accepted;
    std::string broken;  // why

    [[nodiscard]] std::unique_ptr<ChannelEnd> Open(std::string_view greeting = "") const {
      return std::make_unique<ChannelEnd>(multiplexer->Open(greeting));
    }
  };

  MultiplexerPair() {
    const ConnectingPtr connecting = network.Connect(
        {"10.0.0.2", 7000}, [&](Result<StreamPtr> to) { Begin(client, *std::move(to)); });
    client.wire = network.LetConnect();
    ListenAddress address;
    address.port = 7000;
    const ListenerPtr listener =
        network.Listen(address, [&](StreamPtr from) { Begin(server, std::move(from)); }).value();
    server.wire = network.Connect(7000, "10.0.0.1");
  }

  /// Moves at most `bytes_max` in each direction, and runs the loop once. Returns whether anything
  /// has moved.
  bool Step(size_t bytes_max = SIZE_MAX) {
    const bool moved = Carry(client, server, bytes_max);
    const bool back = Carry(server, client, bytes_max);
    network.Poll();
    return moved || back;
  }
  void Run(size_t bytes_max = SIZE_MAX) {
    for (int quiet = 0; quiet < 5;) quiet = Step(bytes_max) ? 0 : quiet + 1;
  }

  ManualClock clock;
  SimNetwork network{clock};
  Side client;
  Side server;

 private:
  void Begin(Side& side, StreamPtr carrier) {
    side.multiplexer = StreamMultiplexer::Over(
        network, std::move(carrier),
        {.accepted =
             [&side](LinkChannelPtr channel, std::string_view greeting) {
               side.accepted.push_back(std::make_unique<ChannelEnd>(std::move(channel)));
               side.accepted.back()->greeting = greeting;
             },
         .broken = [&side](const std::string& reason) { side.broken = reason; }});
  }
  static bool Carry(Side& from, Side& to, size_t bytes_max) {
    const std::string bytes = from.wire->from_server.substr(0, bytes_max);
    from.wire->from_server.erase(0, bytes.size());
    to.wire->Send(bytes);
    const bool ends = from.wire->closed && from.wire->from_server.empty() && !to.wire->ended;
    if (ends) to.wire->End();
    return ends || !bytes.empty();
  }
};

}  // namespace cloakroom
