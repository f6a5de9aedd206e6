#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/tls/tls_layer.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

const std::string kOldKey(32, 'o');
const std::string kNewKey(32, 'n');

inline TlsContext ContextOf(const std::vector<std::string>& keys) {
  return TlsContext::WithKeys(keys).value();
}

/// One end of a connection, and what its stream has told.
struct TlsEnd final : StreamEvents {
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
  void Done(const Result<TlsPeer>& peer) {
    if (peer)
      key = peer->key;
    else
      failure = peer.error().message;
    Note('D');
  }

  /// Notes an event, and closes the stream in the event that the test has chosen.
  void Note(char event) {
    CHECK(!calling);
    if (event != 'S') events += event;
    if (event == closes_at) stream.reset();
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
  SimPeerPtr wire;     // what the stream has sent, and what it will receive
  std::string events;  // as letters, without ReadSpace
  std::string received;
  std::optional<size_t> key;
  std::string failure;
  std::array<char, 64 << 10> space{};
  size_t space_bytes = SIZE_MAX;  // how much it takes at once
  char closes_at = 0;
  bool calling = false;
};

/// A client and a server with TLS over a simulated connection, of which the test is the cable.
class TlsPair {
 public:
  TlsPair(const TlsContext& clients, const TlsContext& servers, TlsSide side = TlsSide::kServer) {
    Connect(client, clients, server, servers, side);
  }

  /// Connects two more ends through the same layer.
  void Connect(TlsEnd& caller, const TlsContext& clients, TlsEnd& callee, const TlsContext& servers,
               TlsSide side) {
    const ConnectingPtr connecting = network.Connect({"10.0.0.2", 7000}, [&](Result<StreamPtr> to) {
      Begin(caller, *std::move(to), TlsSide::kClient, clients);
    });
    caller.wire = network.LetConnect();
    ListenAddress address;
    address.port = 7000;
    const ListenerPtr listener =
        network
            .Listen(address, [&](StreamPtr from) { Begin(callee, std::move(from), side, servers); })
            .value();
    callee.wire = network.Connect(7000, "10.0.0.1");
  }

  /// Moves at most `bytes_max` in each direction, and runs the loop once. Returns whether anything
  /// has moved.
  bool Step(size_t bytes_max = SIZE_MAX) { return Step(client, server, bytes_max); }
  bool Step(TlsEnd& caller, TlsEnd& callee, size_t bytes_max = SIZE_MAX) {
    const bool moved = Carry(caller, callee, bytes_max);
    const bool back = Carry(callee, caller, bytes_max);
    network.Poll();
    return moved || back;
  }
  void Run(size_t bytes_max = SIZE_MAX) {
    for (int quiet = 0; quiet < 5;) quiet = Step(bytes_max) ? 0 : quiet + 1;
  }

  static bool Carry(TlsEnd& from, TlsEnd& to, size_t bytes_max) {
    const std::string bytes = from.wire->from_server.substr(0, bytes_max);
    from.wire->from_server.erase(0, bytes.size());
    to.wire->Send(bytes);
    const bool ends = from.wire->closed && from.wire->from_server.empty() && !to.wire->ended;
    if (ends) to.wire->End();
    return ends || !bytes.empty();
  }

  ManualClock clock;
  SimNetwork network{clock};
  TlsLayer layer{network, 20};  // replaces its keys often
  TlsEnd client;
  TlsEnd server;

 private:
  void Begin(TlsEnd& end, StreamPtr plain, TlsSide side, const TlsContext& context) {
    end.stream = layer.Secure(std::move(plain), side, context,
                              [&end](const Result<TlsPeer>& peer) { end.Done(peer); });
    end.stream->SetEvents(&end);
    end.stream->StartReading();
  }
};

}  // namespace cloakroom
