#include "store/uv/uv_side_loop.h"

#include <utility>

#include "store/base/check.h"

namespace cloakroom {

UvSideLoop::~UvSideLoop() {
  if (thread_) {
    Post([this] { loop_->Stop(); });
    CHECK(uv_thread_join(&*thread_) == 0);
  }
  if (loop_) uv_close(reinterpret_cast<uv_handle_t*>(&wake_), nullptr);
}

Result<void> UvSideLoop::Start() {
  CHECK(!loop_);
  network_.emplace(loop_.emplace());
  wake_.data = this;
  const auto woken = [](uv_async_t* wake) { static_cast<UvSideLoop*>(wake->data)->RunTasks(); };
  CHECK(uv_async_init(loop_->raw(), &wake_, woken) == 0);
  const auto run = [](void* loop) {
    DisableThreadCache();
    static_cast<UvLoop*>(loop)->Run();
  };
  uv_thread_t thread{};
  if (const int error = uv_thread_create(&thread, run, &*loop_); error != 0)
    return Fail(Code::kUnavailable, "cannot start a thread: {}", uv_strerror(error));
  thread_ = thread;
  return {};
}

void UvSideLoop::Post(std::function<void()> task) {
  const std::scoped_lock lock(mutex_);
  tasks_.push_back(std::move(task));
  CHECK(uv_async_send(&wake_) == 0);
}

void UvSideLoop::RunTasks() {
  std::unique_lock lock(mutex_);
  const auto tasks = std::exchange(tasks_, {});
  lock.unlock();
  for (const auto& task : tasks) task();
}

}  // namespace cloakroom
