#pragma once

#include <uv.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "store/env/scheduler.h"
#include "store/uv/deadline_queue.h"
#include "store/uv/poll_coalescer.h"
#include "store/uv/standby_thread.h"

namespace cloakroom {

/// Disables the allocator's cache for the calling thread. A mostly idle thread would otherwise
/// retain freed memory, which counts towards maxmemory.
void DisableThreadCache();

/// Implements Scheduler on libuv. Must outlive everything built on it. The destructor waits for
/// handles that are still closing.
class UvLoop final : public Scheduler {
 public:
  UvLoop();
  ~UvLoop() override;
  UvLoop(const UvLoop&) = delete;
  UvLoop& operator=(const UvLoop&) = delete;

  [[nodiscard]] std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) override;
  void SetIteration(std::function<bool()> iteration) override;
  void RequestIteration() override;
  void Offload(std::function<void()> work) override;
  void SetPollPause(uint32_t pause_us) override { coalescer_.set_pause_us(pause_us); }

  /// Wakes a lower-priority thread that may have no other core, then sleeps for 0.15 ms. Until
  /// TakeCoreBack, a busy loop sleeps like this for up to half of its time. The loop first sleeps
  /// for 0.02 ms to start a new time slice. Otherwise a kernel tick between the wake-up and the
  /// sleep could give the thread a whole tick (4 ms).
  void LendCoreTo(uv_sem_t* thread);
  /// Ends the sleeps that LendCoreTo started. Thread-safe.
  void TakeCoreBack() { lends_core_.store(false, std::memory_order_relaxed); }

  /// How long a job is expected to take.
  enum class Length : uint8_t { kAny, kMicroseconds };
  /// The arguments of uv_queue_work.
  struct Job {
    uv_work_t* request;
    uv_work_cb work;
    uv_after_work_cb done;
  };
  /// Runs a job that may block, usually on the thread pool. Within Run, the main thread itself runs
  /// one kMicroseconds job after each iteration, backed by a StandbyThread. The per-iteration
  /// callback then runs again without a poll.
  void Submit(const Job& job, Length length);

  /// Calls `handle` on the loop whenever the process receives signal `number`.
  void OnSignal(int number, std::function<void()> handle);

  /// Runs until Stop.
  void Run();
  /// Runs one non-blocking iteration.
  void RunOnce();
  void Stop();

  /// Whether input is ready and the next iteration has no other, possibly long, work. Always false
  /// after SetPollPause(0).
  [[nodiscard]] bool MayBatchInput() const;
  /// Streams report their input to the coalescer.
  [[nodiscard]] PollCoalescer& coalescer() { return coalescer_; }
  /// The UvLoop that owns `loop`.
  [[nodiscard]] static UvLoop& Of(const uv_loop_t* loop) {
    return *static_cast<UvLoop*>(loop->data);
  }

  [[nodiscard]] uv_loop_t* raw() { return &loop_; }

 private:
  static void AfterPoll(uv_check_t* handle);
  void RunIteration();
  [[nodiscard]] bool Iterate();
  [[nodiscard]] bool HasStandby();
  void RunOwnJob(Job job);
  void LendCore();

  uv_loop_t loop_{};
  uv_check_t check_{};
  uv_idle_t awake_{};  // while active, polls do not block
  DeadlineQueue deadlines_;
  std::function<bool()> iteration_;
  bool stopped_ = false;
  bool takes_job_ = false;      // whether the main thread is in Run, and not in a job
  std::optional<Job> own_job_;  // for the main thread, after this iteration
  std::optional<StandbyThread> standby_;
  PollCoalescer coalescer_;
  std::atomic<bool> lends_core_ = false;
  uint64_t lent_at_ns_ = 0;
};

}  // namespace cloakroom
