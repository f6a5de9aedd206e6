#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/cluster/links/node_links.h"
#include "store/tls/tls_layer.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_cluster.h"

namespace cloakroom {

/// Machines whose nodes talk to each other by NodeLinks, with TLS. Node i + 1 runs on machine i.
class LinkMachines {
 public:
  static constexpr uint16_t kPort = 17'000;

  struct Accepted {
    LinkUse use;
    NodeId peer;
    StreamPtr stream;
  };
  struct Machine {
    Machine(SimCluster::Machine& its_machine, uint64_t seed)
        : machine(its_machine), random(seed), tls(its_machine) {}

    SimCluster::Machine& machine;
    SeededRandom random;
    TlsLayer tls;
    std::vector<std::pair<PeerAddress, std::string>> received;
    std::vector<Accepted> accepted;
    std::unique_ptr<NodeLinks> links;  // nullptr: no process runs
  };

  explicit LinkMachines(size_t count, size_t buffer_bytes = 1'000'000)
      : cluster(1, count, buffer_bytes) {
    for (size_t i = 0; i < count; ++i)
      machines_.push_back(std::make_unique<Machine>(cluster.machine(i), i + 1));
  }

  [[nodiscard]] Machine& operator[](size_t i) { return *machines_[i]; }
  [[nodiscard]] static PeerAddress AddressOf(size_t i) {
    return {SimCluster::AddressOf(i).host, kPort};
  }

  /// Starts a process, of which others learn the address by its connections.
  void Start(size_t i) { Start(i, i + 1, {std::string(32, 'k')}); }
  void Start(size_t i, NodeId node, const std::vector<std::string>& keys) {
    Machine& machine = *machines_[i];
    ListenAddress listen;
    listen.host = AddressOf(i).host;
    listen.port = kPort;
    machine.links = std::make_unique<NodeLinks>(
        NodeLinks::Env{machine.machine.clock, machine.machine, machine.machine, machine.tls,
                       machine.random},
        NodeLinks::Options{
            .node = node, .listen = {listen}, .tls = TlsContext::WithKeys(keys).value()},
        NodeLinks::Events{
            .received =
                [&machine](const PeerAddress& from, std::string_view message) {
                  machine.received.emplace_back(from, message);
                },
            .accepted =
                [&machine](NodeConnection made) {
                  machine.accepted.push_back({made.use, made.peer, std::move(made.stream)});
                }});
    const Result<void> started = machine.links->Start();
    CHECK(started.has_value());
  }
  void Send(size_t from, size_t to, std::string message) {
    machines_[from]->links->Send(AddressOf(to), std::move(message));
  }

  /// Lets time pass in steps of a millisecond.
  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      cluster.Advance(1);
      for (size_t i = 0; i < cluster.size(); ++i) cluster.machine(i).Poll();
    }
  }

  SimCluster cluster;

 private:
  std::vector<std::unique_ptr<Machine>> machines_;
};

}  // namespace cloakroom
