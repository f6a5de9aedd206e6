#pragma once

#include <uv.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "store/env/scheduler.h"
#include "store/uv/poll_coalescer.h"
#include "store/uv/standby_thread.h"

namespace cloakroom {

/// Turns off the allocator's cache for the calling thread. In a thread that seldom runs, it would
/// keep what is freed, and maxmemory would count that.
void DisableThreadCache();

/// libuv's loop. Everything built on it must be destroyed before it. Its destructor waits for
/// handles that close slowly.
class UvLoop final : public Scheduler {
 public:
  UvLoop();
  ~UvLoop() override;
  UvLoop(const UvLoop&) = delete;
  UvLoop& operator=(const UvLoop&) = delete;

  [[nodiscard]] std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) override;
  void SetTurn(std::function<bool()> turn) override;
  void RequestTurn() override;
  void Offload(std::function<void()> work) override;
  void SetPollPause(uint32_t pause_us) override { coalescer_.set_pause_us(pause_us); }

  /// Wakes a thread of lower priority that may have no other core, and sleeps at once for 0.15 ms.
  /// Until TakeCoreBack is called, a busy loop sleeps in this way for up to half of its time. If a
  /// kernel tick falls between the wake-up and the sleep, and the loop has used up its time slice,
  /// the thread runs for a whole tick, 4 ms. So the loop first sleeps for 0.02 ms, which begins a
  /// new slice.
  void LendCoreTo(uv_sem_t* thread);
  /// Ends what LendCoreTo has begun. Any thread may call this.
  void TakeCoreBack() { lends_core_.store(false, std::memory_order_relaxed); }

  /// How long a job is expected to take.
  enum class Length : uint8_t { kAny, kMicroseconds };
  /// The arguments of uv_queue_work.
  struct Job {
    uv_work_t* request;
    uv_work_cb work;
    uv_after_work_cb done;
  };
  /// Runs a job that may block, without holding up the loop. Mostly a thread of the pool does that.
  /// In Run, the main thread takes one job of kMicroseconds after each iteration, covered by a
  /// StandbyThread. A turn follows that job without a poll.
  void Submit(const Job& job, Length length);

  /// Calls `handle` on the loop whenever the process gets signal `number`.
  void OnSignal(int number, std::function<void()> handle);

  /// Runs until Stop.
  void Run();
  /// Runs one iteration that does not wait for anything.
  void RunOnce();
  void Stop();

  /// Whether input is ready, and the next turn has no other work, which could make it long. Always
  /// false after SetPollPause(0).
  [[nodiscard]] bool MayBatchInput() const;
  /// Streams report to it what they have received.
  [[nodiscard]] PollCoalescer& coalescer() { return coalescer_; }
  /// The UvLoop that owns `loop`.
  [[nodiscard]] static UvLoop& Of(const uv_loop_t* loop) {
    return *static_cast<UvLoop*>(loop->data);
  }

  [[nodiscard]] uv_loop_t* raw() { return &loop_; }

 private:
  static void AfterPoll(uv_check_t* handle);
  void Turn();
  [[nodiscard]] bool Iterate();
  [[nodiscard]] bool HasStandby();
  void RunOwnJob(Job job);
  void LendCore();

  uv_loop_t loop_{};
  uv_check_t check_{};
  uv_idle_t awake_{};  // while it runs, a poll does not wait
  std::function<bool()> turn_;
  bool stopped_ = false;
  bool takes_job_ = false;      // whether the main thread is in Run, and not in a job
  std::optional<Job> own_job_;  // what the main thread does after this iteration
  std::optional<StandbyThread> standby_;
  PollCoalescer coalescer_;
  std::atomic<bool> lends_core_ = false;
  uint64_t lent_at_ns_ = 0;
};

}  // namespace cloakroom
