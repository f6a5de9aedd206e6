#pragma once

#include <functional>

#include "store/env/side_loop.h"
#include "tests/support/sim_cluster.h"

namespace cloakroom {

/// A second loop on a simulated machine. Tasks run at once, and everything else in Poll.
class SimSideLoop final : public SideLoop {
 public:
  explicit SimSideLoop(SimCluster::Machine& machine) : loop_(machine.side()) {}

  void Poll() {
    if (loop_.IsDue()) loop_.Poll();
  }

  [[nodiscard]] Result<void> Start() override { return {}; }
  void Post(std::function<void()> task) override { task(); }
  [[nodiscard]] Scheduler& scheduler() override { return loop_; }
  [[nodiscard]] Network& network() override { return loop_; }

 private:
  SimCluster::Machine& loop_;
};

}  // namespace cloakroom
