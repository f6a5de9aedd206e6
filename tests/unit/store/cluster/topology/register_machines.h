#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/base/coding.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/topology_register.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// Machines that carry the messages of their TopologyRegisters to each other, with the faults of a
/// network. The test starts and ends the processes.
class RegisterMachines {
 public:
  /// Chances in 1000 for each message.
  struct Faults {
    uint64_t lost = 0;
    uint64_t twice = 0;
    uint64_t late = 0;  // up to 600 ms
  };
  struct Machine {
    Machine(ManualClock& clock, uint64_t seed) : loop(clock), disk(clock, seed), random(~seed) {}

    [[nodiscard]] uint64_t version() const {
      return node && node->newest() ? node->newest()->version : 0;
    }

    SimNetwork loop;
    SimDisk disk;
    SeededRandom random;
    std::unique_ptr<TopologyRegister> node;  // nullptr: no process runs
    NodeId id = kNoNode;                     // of the last process with this disk
    bool failed = false;                     // the process must stop
    int64_t hangs_until_us = 0;
    uint64_t run_version = 0;  // the newest version of this run
  };
  struct Message {
    size_t from = 0;
    size_t to = 0;
    std::string bytes;
  };

  RegisterMachines(uint64_t seed, size_t count) : random_(seed) {
    for (size_t i = 0; i < count; ++i) {
      machines_.push_back(std::make_unique<Machine>(clock, random_.Next()));
      MakeDirectory(i);
    }
  }

  [[nodiscard]] size_t size() const { return machines_.size(); }
  [[nodiscard]] Machine& operator[](size_t i) { return *machines_[i]; }
  [[nodiscard]] const Machine& operator[](size_t i) const { return *machines_[i]; }
  [[nodiscard]] static PeerAddress AddressOf(size_t i) { return {"m" + std::to_string(i), 7000}; }

  // Processes

  /// Starts a process. It knows the addresses of all machines.
  void Start(size_t i) {
    TopologyRegister::Options options{.directory = "/data", .seeds = {}};
    for (size_t other = 0; other < size(); ++other)
      if (other != i) options.seeds.push_back(AddressOf(other));
    Machine& machine = *machines_[i];
    machine.failed = false;
    machine.run_version = 0;
    auto started = TopologyRegister::Start(
        clock, machine.loop, machine.disk, machine.random, options,
        {.send = [this, i](const PeerAddress& to,
                           std::string bytes) { Send(i, to, std::move(bytes)); },
         .changed = [this, i] { Changed(i); },
         .failed = [&machine](const Error& /*error*/) { machine.failed = true; }});
    if (!started) return Problem("machine {} does not start: {}", i, started.error().message);
    machine.node = *std::move(started);
    if (machine.id != kNoNode && machine.node->node() != machine.id)
      Problem("machine {} returns as another node", i);
    machine.id = machine.node->node();
  }
  void Kill(size_t i) {
    machines_[i]->node.reset();
    machines_[i]->disk.KillProcess();
  }
  void CutPower(size_t i) {
    machines_[i]->node.reset();
    machines_[i]->disk.Crash();
  }
  void ReplaceDisk(size_t i) {
    Kill(i);
    machines_[i]->disk.Replace();
    machines_[i]->id = kNoNode;
    MakeDirectory(i);
  }

  /// Has machine 0 found a cluster of all machines, which then has the first `voters` as voters.
  void Form(size_t voters) {
    for (size_t i = 0; i < size(); ++i) Start(i);
    Topology first;
    for (size_t i = 0; i < size(); ++i) first.nodes.push_back(EntryOf(i));
    Sort(first);
    if (!machines_[0]->node->Bootstrap(first)) Problem("cannot found a cluster");
    Pass(500);
    if (voters == 1) return;
    Topology next = *machines_[0]->node->newest();
    next.voters.clear();
    for (size_t i = 0; i < voters; ++i) next.voters.push_back(machines_[i]->node->node());
    std::sort(next.voters.begin(), next.voters.end());
    if (Replace(0, next) != TopologyRegister::Outcome::kOk) Problem("cannot name the voters");
    Pass(500);
  }
  [[nodiscard]] TopologyNode EntryOf(size_t i) const {
    const PeerAddress address = AddressOf(i);
    return {.id = machines_[i]->node->node(),
            .host = address.host,
            .port = 6379,
            .link_port = address.port};
  }
  static void Sort(Topology& topology) {
    std::sort(topology.nodes.begin(), topology.nodes.end(),
              [](const TopologyNode& a, const TopologyNode& b) { return a.id < b.id; });
  }

  /// Replaces the newest topology of machine `i`, and waits for the outcome.
  TopologyRegister::Outcome Replace(size_t i, const Topology& next) {
    std::optional<TopologyRegister::Outcome> outcome;
    const auto taken = machines_[i]->node->Replace(
        machines_[i]->version(), next,
        [&outcome](TopologyRegister::Outcome ended) { outcome = ended; });
    if (!taken) Problem("refused: {}", taken.error().message);
    while (taken && !outcome) Pass(1);
    return outcome.value_or(TopologyRegister::Outcome::kUnknown);
  }

  // Time

  /// Lets time pass in steps of a millisecond.
  void Pass(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      clock.Advance(1);
      Deliver();
      for (const auto& machine : machines_) {
        if (!machine->node || machine->hangs_until_us > clock.MonotonicUs()) continue;
        machine->disk.Poll();
        machine->loop.Poll();
      }
    }
  }

  template <typename... Args>
  void Problem(fmt::format_string<Args...> format, Args&&... args) {
    if (problem.empty()) problem = fmt::format(format, std::forward<Args>(args)...);
  }

  ManualClock clock;
  Faults faults;
  /// Whether a message may pass. For one that may not, the test can take and Put it later.
  std::function<bool(const Message& message)> passes;
  std::string problem;  // the first broken promise
  /// All documents that any node has taken for chosen, by their version.
  std::map<uint64_t, Topology> chosen;
  uint64_t messages = 0;

  void Put(Message message, TimeMs delay_ms = 1) {
    network_.emplace(clock.MonotonicUs() + delay_ms * 1000, std::move(message));
  }

 private:
  void MakeDirectory(size_t i) {
    if (!machines_[i]->disk.MakeDirectoryNow("/data") || !machines_[i]->disk.SyncDirectoryNow("/"))
      Problem("no directory");
  }

  [[nodiscard]] bool Chance(uint64_t in_1000) { return random_.Below(1000) < in_1000; }

  /// Checks a document when a node first says that it is chosen: it must have its quorums. And
  /// of two chosen documents, the one of the higher ballot is not older.
  void Watch(const NodeMessage& message) {
    if (message.kind != NodeMessageKind::kAccepted && message.kind != NodeMessageKind::kChosen)
      return;
    ByteReader in(message.payload);
    const uint64_t counter = in.Varint();
    const Ballot ballot{.counter = counter, .run = in.Int<uint64_t>()};
    if (chosen_in_.contains(ballot)) return;
    // The proposer says nothing of its own vote. It is the first to say that a document is chosen.
    std::vector<NodeId>& voters = accepted_[ballot];
    if (!HasNode(voters, message.from)) voters.push_back(message.from);
    if (message.kind == NodeMessageKind::kAccepted) return;
    const Topology topology =
        DecodeRegisterPayload(message.kind, message.payload)->document->topology;
    if (!IsQuorum(voters, topology.voters) || !IsQuorum(voters, topology.voters_before))
      Problem("version {} is taken for chosen without its majorities", topology.version);
    const auto at = chosen_in_.emplace(ballot, topology.version).first;
    if ((at != chosen_in_.begin() && std::prev(at)->second > topology.version) ||
        (std::next(at) != chosen_in_.end() && std::next(at)->second < topology.version))
      Problem("version {} is chosen again after a newer one", topology.version);
  }

  void Send(size_t from, const PeerAddress& to, std::string bytes) {
    ++messages;
    Watch(*DecodeNodeMessage(bytes));
    Message message{from, std::stoul(to.host.substr(1)), std::move(bytes)};
    if (passes && !passes(message)) return;
    if (Chance(faults.lost)) return;
    const auto delay = [this] {
      return static_cast<TimeMs>(1 + random_.Below(Chance(faults.late) ? 600 : 2));
    };
    if (Chance(faults.twice)) Put(message, delay());
    Put(std::move(message), delay());
  }

  void Deliver() {
    while (!network_.empty() && network_.begin()->first <= clock.MonotonicUs()) {
      const Message message = std::move(network_.begin()->second);
      network_.erase(network_.begin());
      Machine& machine = *machines_[message.to];
      if (machine.node && machine.hangs_until_us > clock.MonotonicUs()) {
        Put(message, (machine.hangs_until_us - clock.MonotonicUs()) / 1000 + 1);
        continue;
      }
      if (!machine.node) continue;
      const auto taken = machine.node->Receive(AddressOf(message.from), message.bytes);
      if (!taken && taken.error().code != Code::kRefused)
        Problem("machine {}: {}", message.to, taken.error().message);
    }
  }

  void Changed(size_t i) {
    Machine& machine = *machines_[i];
    const Topology& newest = *machine.node->newest();
    if (newest.version <= machine.run_version)
      Problem("machine {} goes back from version {} to {}", i, machine.run_version, newest.version);
    machine.run_version = newest.version;
    const auto [known, is_new] = chosen.emplace(newest.version, newest);
    if (!is_new && !(known->second == newest))
      Problem("two documents of version {} are chosen", newest.version);
  }

  SeededRandom random_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::multimap<int64_t, Message> network_;         // by when they arrive
  std::map<Ballot, std::vector<NodeId>> accepted_;  // who has accepted it
  std::map<Ballot, uint64_t> chosen_in_;            // the version that was chosen in it
};

}  // namespace cloakroom
