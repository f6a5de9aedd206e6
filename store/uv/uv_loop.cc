#include "store/uv/uv_loop.h"

#include <jemalloc/jemalloc.h>
#include <poll.h>
#include <sys/prctl.h>
#include <time.h>

#include <utility>

#include "store/base/check.h"

// mallctl is a weak symbol, because sanitizer builds do not link jemalloc.
extern "C" __attribute__((weak)) decltype(mallctl) mallctl;

namespace cloakroom {
namespace {

// A separately allocated handle, which must stay valid until libuv calls its close callback.
template <typename Handle>
struct Owned {
  Handle handle{};
  std::function<void()> fire;

  explicit Owned(std::function<void()> call) : fire(std::move(call)) { handle.data = this; }

  static void Fire(Handle* handle) { static_cast<Owned*>(handle->data)->fire(); }

  void Close() {
    uv_close(reinterpret_cast<uv_handle_t*>(&handle),
             [](uv_handle_t* closed) { delete static_cast<Owned*>(closed->data); });
  }
};

constexpr uint64_t kYieldMaxNs = 300'000;  // the longest delay of Timer::StartAfterInput

/// A timer with zero delay uses an idle handle, which runs once per iteration. A timer that keeps
/// restarting itself therefore cannot starve I/O polling.
class UvTimer final : public Timer {
 public:
  UvTimer(uv_loop_t* loop, DeadlineQueue& deadlines, std::function<void()> fire)
      : loop_(loop),
        deadlines_(deadlines),
        next_(new Next{.timer = this, .fire = std::move(fire)}) {
    CHECK(uv_idle_init(loop, &next_->handle) == 0);
    next_->handle.data = next_;
  }
  ~UvTimer() override {
    deadlines_.Remove(position_);
    uv_close(reinterpret_cast<uv_handle_t*>(&next_->handle),
             [](uv_handle_t* closed) { delete static_cast<Next*>(closed->data); });
  }

  void Start(TimeMs delay_ms) override {
    Stop();
    if (delay_ms == 0)
      uv_idle_start(&next_->handle, FireUnlessYielding);
    else
      position_ = deadlines_.Add(delay_ms, &next_->fire);
  }
  void StartRound(TimeMs period_ms) override {
    Start(period_ms - static_cast<TimeMs>(uv_now(loop_)) % period_ms);
  }
  void StartAfterInput() override {
    Start(0);
    yields_until_ns_ = uv_hrtime() + kYieldMaxNs;
  }
  void Stop() override {
    yields_until_ns_ = 0;
    deadlines_.Remove(std::exchange(position_, {}));
    uv_idle_stop(&next_->handle);
  }

 private:
  /// The callback state lives until libuv closes the handle, so `fire` may destroy the timer.
  struct Next {
    uv_idle_t handle{};
    UvTimer* timer;
    std::function<void()> fire;
  };

  static void FireUnlessYielding(uv_idle_t* handle) {
    const Next& next = *static_cast<Next*>(handle->data);
    if (next.timer->YieldsToInput()) return;
    next.timer->Stop();
    next.fire();
  }

  [[nodiscard]] bool YieldsToInput() const {
    return yields_until_ns_ != 0 && uv_hrtime() < yields_until_ns_ &&
           UvLoop::Of(loop_).MayBatchInput();
  }

  uv_loop_t* loop_;
  DeadlineQueue& deadlines_;
  DeadlineQueue::Position position_{};
  Next* next_;
  uint64_t yields_until_ns_ = 0;
};

constexpr uint64_t kLendEachNs = 300'000;
constexpr long kLendForNs = 150'000;
constexpr long kFreshSliceNs = 20'000;  // A shorter sleep may not cause a context switch.

void SleepNs(long ns) {
  const timespec pause{.tv_sec = 0, .tv_nsec = ns};
  nanosleep(&pause, nullptr);  // A signal may end the sleep early.
}

void KeepAwake(uv_idle_t* /*handle*/) {}

void CloseRest(uv_handle_t* handle, void* /*arg*/) {
  if (uv_is_closing(handle) != 0) return;
  // Only signal handles remain, because timers and streams were closed by their owners.
  CHECK(handle->type == UV_SIGNAL);
  uv_close(handle,
           [](uv_handle_t* closed) { delete static_cast<Owned<uv_signal_t>*>(closed->data); });
}

}  // namespace

void DisableThreadCache() {
  bool caches = false;
  if (mallctl != nullptr)
    mallctl("thread.tcache.enabled", nullptr, nullptr, &caches, sizeof caches);
}

UvLoop::UvLoop() {
  CHECK(uv_loop_init(&loop_) == 0);
  CHECK(uv_check_init(&loop_, &check_) == 0);
  CHECK(uv_idle_init(&loop_, &awake_) == 0);
  deadlines_.Open(&loop_);
  check_.data = this;
  loop_.data = this;
  // Minimize timer slack, which by default can add 50 us to a 20 us sleep.
  prctl(PR_SET_TIMERSLACK, 1);
}

UvLoop::~UvLoop() {
  standby_.reset();
  deadlines_.Close();
  uv_close(reinterpret_cast<uv_handle_t*>(&check_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&awake_), nullptr);
  uv_walk(&loop_, CloseRest, nullptr);
  // Repeat uv_run, because a pending Stop makes the first call return early.
  while (uv_run(&loop_, UV_RUN_DEFAULT) != 0) {
  }
  CHECK(uv_loop_close(&loop_) == 0);
}

std::unique_ptr<Timer> UvLoop::MakeTimer(std::function<void()> fire) {
  return std::make_unique<UvTimer>(&loop_, deadlines_, std::move(fire));
}

void UvLoop::SetIteration(std::function<bool()> iteration) {
  iteration_ = std::move(iteration);
  if (iteration_)
    uv_check_start(&check_, AfterPoll);
  else
    uv_check_stop(&check_);
}

void UvLoop::RequestIteration() { uv_idle_start(&awake_, KeepAwake); }

void UvLoop::Offload(std::function<void()> work) {
  using Work = Owned<uv_work_t>;
  auto* const job = new Work([work = std::move(work)] {
    DisableThreadCache();
    work();
  });
  const auto end = [](uv_work_t* request, int /*status*/) {
    delete static_cast<Work*>(request->data);
  };
  Submit({&job->handle, Work::Fire, end}, Length::kAny);
}

void UvLoop::Submit(const Job& job, Length length) {
  if (length == Length::kMicroseconds && takes_job_ && !own_job_ && iteration_ && HasStandby()) {
    own_job_ = job;
    RequestIteration();  // Polling must not block while the job is pending.
  } else {
    CHECK(uv_queue_work(&loop_, job.request, job.work, job.done) == 0);
  }
}

bool UvLoop::HasStandby() {
  if (!standby_)
    standby_.emplace(&loop_, [this] {
      DisableThreadCache();
      return Iterate();
    });
  return standby_->started();
}

void UvLoop::RunOwnJob(Job job) {
  own_job_.reset();
  takes_job_ = false;
  standby_->Cover([&job] { job.work(job.request); });
  takes_job_ = true;
  job.done(job.request, 0);
  if (iteration_ && !stopped_) RunIteration();
}

void UvLoop::OnSignal(int number, std::function<void()> handle) {
  auto* owned = new Owned<uv_signal_t>(std::move(handle));
  CHECK(uv_signal_init(&loop_, &owned->handle) == 0);
  const auto fire = [](uv_signal_t* signal, int /*number*/) { Owned<uv_signal_t>::Fire(signal); };
  CHECK(uv_signal_start(&owned->handle, fire, number) == 0);
}

void UvLoop::AfterPoll(uv_check_t* handle) { static_cast<UvLoop*>(handle->data)->RunIteration(); }

void UvLoop::RunIteration() {
  if (lends_core_.load(std::memory_order_relaxed)) LendCore();
  const bool more = iteration_();
  const bool awake = uv_is_active(reinterpret_cast<uv_handle_t*>(&awake_)) != 0;
  if (more && !awake) uv_idle_start(&awake_, KeepAwake);
  if (!more && awake) uv_idle_stop(&awake_);
  if (coalescer_.NeedsAfterIteration() && !own_job_) {
    const auto now_us = static_cast<int64_t>(uv_hrtime() / 1000);
    const uint32_t pause_us = coalescer_.AfterIteration(now_us);
    if (pause_us != 0 && !more) SleepNs(long{pause_us} * 1000);
  }
}

bool UvLoop::MayBatchInput() const {
  if (!coalescer_.enabled() || uv_is_active(reinterpret_cast<const uv_handle_t*>(&awake_)) != 0)
    return false;
  pollfd events{.fd = uv_backend_fd(&loop_), .events = POLLIN, .revents = 0};
  return poll(&events, 1, 0) > 0;
}

void UvLoop::LendCore() {
  const uint64_t now_ns = uv_hrtime();
  if (now_ns - lent_at_ns_ < kLendEachNs) return;
  lent_at_ns_ = now_ns;
  SleepNs(kLendForNs);
}

void UvLoop::LendCoreTo(uv_sem_t* thread) {
  SleepNs(kFreshSliceNs);
  lends_core_.store(true, std::memory_order_relaxed);
  uv_sem_post(thread);
  lent_at_ns_ = 0;  // Yield the core to the helper thread immediately.
  LendCore();
}

/// Runs one event loop iteration. Returns whether the loop should continue.
bool UvLoop::Iterate() {
  if (stopped_) return false;
  // Timers fire after pending input is read, so that a stalled process does not time out its peers.
  deadlines_.FireDue();
  return uv_run(&loop_, own_job_ ? UV_RUN_NOWAIT : UV_RUN_ONCE) != 0 && !stopped_;
}

void UvLoop::Run() {
  takes_job_ = true;
  while (Iterate())
    if (own_job_) RunOwnJob(*own_job_);
  takes_job_ = stopped_ = false;
  if (const std::optional<Job> left = std::exchange(own_job_, {})) Submit(*left, Length::kAny);
}

void UvLoop::RunOnce() {
  uv_update_time(&loop_);
  deadlines_.FireDue();
  uv_run(&loop_, UV_RUN_NOWAIT);
}

void UvLoop::Stop() {
  stopped_ = true;
  uv_stop(&loop_);
}

}  // namespace cloakroom
