#pragma once

#include <cstddef>
#include <list>
#include <utility>
#include <vector>

#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// In-process streams, over which a node forwards requests to itself.
class Loopback {
 public:
  /// The maximum of unread bytes. A channel to another node has the same window.
  static constexpr size_t kWindowBytes = size_t{64} << 10;

  explicit Loopback(Scheduler& scheduler);
  ~Loopback();
  Loopback(const Loopback&) = delete;
  Loopback& operator=(const Loopback&) = delete;

  /// Creates a stream and returns its two ends. They must not outlive the Loopback.
  [[nodiscard]] std::pair<StreamPtr, StreamPtr> MakeStream();

  /// Delivers written bytes and fires pending events, before each iteration. Skips idle streams.
  void Deliver();
  /// Whether Deliver has work. Outside an iteration, one has then already been requested.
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
