#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Streams within this process. What is written to one end can be read from the other.
class Loopback {
 public:
  explicit Loopback(Scheduler& scheduler);
  ~Loopback();
  Loopback(const Loopback&) = delete;
  Loopback& operator=(const Loopback&) = delete;

  /// Makes a stream, and returns its two ends. They must not outlive the Loopback.
  [[nodiscard]] std::pair<StreamPtr, StreamPtr> MakeStream();

  /// Hands over what was written, and calls the events of all ends. Called before each turn.
  void Deliver();
  /// Whether Deliver has something to do. Outside a turn, a turn was requested for it.
  [[nodiscard]] bool due() const { return due_; }

 private:
  class End;

  void Wake() {
    due_ = true;
    scheduler_.RequestTurn();
  }

  Scheduler& scheduler_;
  bool due_ = false;
  std::vector<std::unique_ptr<End>> ends_;  // the two ends of a stream stand side by side
};

}  // namespace cloakroom
