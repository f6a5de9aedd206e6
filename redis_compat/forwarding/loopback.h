#pragma once

#include <cstddef>
#include <list>
#include <utility>
#include <vector>

#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Streams within this process. What is written to one end can be read from the other.
class Loopback {
 public:
  /// How much may wait to be read. A channel to another node has the same window.
  static constexpr size_t kWindowBytes = size_t{64} << 10;

  explicit Loopback(Scheduler& scheduler);
  ~Loopback();
  Loopback(const Loopback&) = delete;
  Loopback& operator=(const Loopback&) = delete;

  /// Makes a stream, and returns its two ends. They must not outlive the Loopback.
  [[nodiscard]] std::pair<StreamPtr, StreamPtr> MakeStream();

  /// Hands over what was written, and calls the events that are due. Streams that rest cost
  /// nothing. Called before each turn.
  void Deliver();
  /// Whether Deliver has something to do. Outside a turn, a turn was requested for it.
  [[nodiscard]] bool due() const { return !due_.empty(); }

 private:
  class End;
  struct Pair;

  void Wake(Pair& pair);

  Scheduler& scheduler_;
  std::list<Pair> pairs_;
  std::vector<Pair*> due_;
};

}  // namespace cloakroom
