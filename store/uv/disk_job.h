#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "store/base/check.h"
#include "store/uv/uv_loop.h"

namespace cloakroom {

/// Base class for objects with background jobs. Deletes itself once closed and all jobs have ended.
class JobOwner {
 public:
  /// Suppresses the `done` callbacks of all pending jobs.
  void CloseOwner() {
    closed_ = true;
    if (under_way_ == 0) delete this;
  }

  void Begin() {
    CHECK(!closed_);
    ++under_way_;
  }
  [[nodiscard]] bool closed() const { return closed_; }
  void End() {
    if (--under_way_ == 0 && closed_) delete this;
  }

 protected:
  virtual ~JobOwner() = default;

 private:
  uint32_t under_way_ = 0;
  bool closed_ = false;
};

/// Runs `work` through UvLoop::Submit, then calls `done` with its result on the loop, unless
/// `owner` was closed. `work` must not access state that the loop modifies.
template <typename Work, typename Done>
void SubmitJob(uv_loop_t* loop, JobOwner& owner, Work work, Done done,
               UvLoop::Length length = UvLoop::Length::kAny) {
  struct Job {
    uv_work_t request{};
    JobOwner& owner;
    Work work;
    Done done;
    std::optional<std::invoke_result_t<Work&>> result;
  };
  auto* const job = new Job{{}, owner, std::move(work), std::move(done), std::nullopt};
  job->request.data = job;
  owner.Begin();
  const auto run = [](uv_work_t* request) {
    auto* const self = static_cast<Job*>(request->data);
    self->result.emplace(self->work());
  };
  const auto end = [](uv_work_t* request, int /*status*/) {
    const std::unique_ptr<Job> self(static_cast<Job*>(request->data));
    if (!self->owner.closed()) self->done(*std::move(self->result));
    self->owner.End();
  };
  UvLoop::Of(loop).Submit({&job->request, run, end}, length);
}

}  // namespace cloakroom
