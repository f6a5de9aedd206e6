#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {

/// Counts the faults of a simulated network.
struct SimClusterCounts {
  uint64_t connects = 0;
  uint64_t refused = 0;  // connects that were refused
  uint64_t cuts = 0;     // broken connections, which lost a part of the bytes under way
  uint64_t halves = 0;   // broken connections of which one side did not hear
  uint64_t full = 0;     // writes that the kernel has taken only in part
  uint64_t held = 0;     // bytes that were held back in a blocked direction
};

/// Several machines in one process. The network has kernel buffers, delays and faults, and each
/// machine has a clock and a loop. Advance lets time pass, equally on all machines. Everything else
/// happens in Machine::Poll, in an order that the seed determines.
class SimCluster {
 public:
  class Machine;

  /// `buffer_bytes` is how much can be under way in each direction of a connection.
  SimCluster(uint64_t seed, size_t machines, size_t buffer_bytes);
  ~SimCluster();
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  [[nodiscard]] size_t size() const { return machines_.size(); }
  [[nodiscard]] Machine& machine(size_t i) { return *machines_[i]; }
  /// The host of a machine, and the port for its clients. It may listen at others too.
  [[nodiscard]] static PeerAddress AddressOf(size_t i);

  /// Lets time pass on all machines.
  void Advance(TimeMs span_ms);
  [[nodiscard]] int64_t now_us() const { return now_us_; }

  /// One direction between two machines.
  struct Direction {
    int64_t delay_us = 200;
    bool blocked = false;   // bytes wait, as if they were resent again and again
    int64_t passed_us = 0;  // bytes that were due by then arrive even if it is blocked
  };
  [[nodiscard]] Direction& direction(size_t from, size_t to) {
    return directions_[from * size() + to];
  }

  /// Breaks a connection. A part of the bytes under way arrives, which may end anywhere.
  ///   half     one side does not hear of it
  ///   newest   breaks the newest connection instead of a random one
  ///   returns  false if there is no connection
  bool CutAny(bool half, bool newest = false);
  void Heal();

  /// The answer of the name service for one name.
  struct Name {
    size_t machine = 0;
    int64_t lookup_us = 0;
  };
  std::map<std::string, Name, std::less<>> names;
  /// Whether all peers count as being on the same machine, so that nodes need no secret.
  bool all_loopback = false;

  /// Adds an event to hash(), which depends on all events and their order.
  void Note(uint64_t value) { hash_ = (hash_ ^ value) * 0x9E3779B97F4A7C15U + (hash_ >> 29); }
  [[nodiscard]] uint64_t hash() const { return hash_; }
  [[nodiscard]] const SimClusterCounts& counts() const { return counts_; }

 private:
  class SimStream;
  struct Connection;
  void Close(Connection& connection, size_t side);
  [[nodiscard]] size_t Put(Connection& connection, size_t side, std::string_view bytes);
  void Tear(Connection& connection, size_t side, bool told);
  std::shared_ptr<Connection> Establish(Machine& loop, size_t to, uint16_t port);

  SeededRandom random_;
  const size_t buffer_bytes_;
  int64_t now_us_ = 0;
  uint64_t hash_ = 1;
  uint64_t next_id_ = 1;
  SimClusterCounts counts_;
  std::vector<Direction> directions_;
  std::vector<std::shared_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<Machine>> machines_;
};

/// One machine, with all that a process on it uses.
class SimCluster::Machine final : public Network, public Scheduler {
 public:
  Machine(SimCluster& cluster, size_t index) : cluster_(cluster), index_(index) {}
  ~Machine() override = default;

  ManualClock clock;
  bool stopped = false;   // the process gets no time, but the kernel works
  bool off = false;       // the machine is off, so connects get no answer
  bool refuses = false;   // refuses connections
  bool vanishes = false;  // what it sends is lost, and so is the end of its connections

  /// A second loop with this machine's address and clock. It cannot listen.
  [[nodiscard]] Machine& side() {
    if (side_ == nullptr) side_ = std::make_unique<Machine>(cluster_, index_);
    return *side_;
  }

  /// Runs the loop once: due timers, connections, reads, writes, then the turn.
  void Poll();
  /// Whether a real loop would end its wait for events. A direction that is opened again, or a
  /// connection that is cut, is noticed by the next Poll.
  [[nodiscard]] bool IsDue();

  // Network
  [[nodiscard]] Result<ListenerPtr> Listen(const ListenAddress& address,
                                           std::function<void(StreamPtr stream)> accepted) override;
  [[nodiscard]] ConnectingPtr Connect(const PeerAddress& peer,
                                      std::function<void(Result<StreamPtr>)> done) override;
  // Scheduler
  [[nodiscard]] std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) override;
  void SetIteration(std::function<bool()> turn) override { turn_ = std::move(turn); }
  void RequestIteration() override { WakeAt(0); }
  void SetPollPause(uint32_t /*pause_us*/) override {}

 private:
  friend class SimCluster;
  class SimListener;
  class SimConnecting;
  class SimTimer;
  [[nodiscard]] SimListener* ListenerAt(uint16_t port) const;
  void WakeAt(int64_t at_us) { network_due_us_ = std::min(network_due_us_, at_us); }
  [[nodiscard]] int64_t NowUs() { return cluster_.machine(index_).clock.MonotonicUs(); }
  void FireTimers();
  void TryConnects();
  void Accept();

  SimCluster& cluster_;
  const size_t index_;
  std::unique_ptr<Machine> side_;
  uint64_t next_timer_ = 1;
  int64_t network_due_us_ = 0;  // by the time of the cluster
  int64_t timer_due_us_ = 0;    // by the machine's clock
  std::function<bool()> turn_;
  std::vector<SimStream*> streams_;  // oldest first; nullptr: closed since the last Poll
  std::vector<SimTimer*> timers_;
  std::vector<SimConnecting*> connecting_;
  std::vector<SimListener*> listeners_;
};

}  // namespace cloakroom
