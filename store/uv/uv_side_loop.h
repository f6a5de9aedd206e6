#pragma once

#include <uv.h>

#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "store/env/side_loop.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_network.h"

namespace cloakroom {

/// A UvLoop on its own thread. Uses no thread or descriptors before Start.
class UvSideLoop final : public SideLoop {
 public:
  UvSideLoop() = default;
  /// Waits for the posted tasks.
  ~UvSideLoop() override;
  UvSideLoop(const UvSideLoop&) = delete;
  UvSideLoop& operator=(const UvSideLoop&) = delete;

  [[nodiscard]] Result<void> Start() override;
  void Post(std::function<void()> task) override;
  [[nodiscard]] Scheduler& scheduler() override { return *loop_; }
  [[nodiscard]] Network& network() override { return *network_; }

 private:
  void RunTasks();

  uv_async_t wake_{};  // must outlive loop_
  std::optional<UvLoop> loop_;
  std::optional<UvNetwork> network_;
  std::optional<uv_thread_t> thread_;
  std::mutex mutex_;  // guards tasks_
  std::vector<std::function<void()>> tasks_;
};

}  // namespace cloakroom
