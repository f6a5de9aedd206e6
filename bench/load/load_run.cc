#include "bench/load/load_run.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <numeric>

#include "store/base/check.h"

namespace cloakroom::bench {
namespace {

constexpr size_t kReadBufferBytes = 256 * 1024;
constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kArrivalRetryNs = 20'000;
constexpr uint64_t kWatchMs = 100;
constexpr uint64_t kPauseNs = kSecondNs;
// The user waits after an interrupt. A healthy server sends its last replies within this time.
constexpr uint64_t kInterruptedNs = 2 * kSecondNs;

LoadRun& RunOf(void* data) { return *static_cast<LoadRun*>(data); }

bool Accepts(const addrinfo& at, uint64_t timeout_ns) {
  const int file = socket(at.ai_family, at.ai_socktype | SOCK_CLOEXEC, at.ai_protocol);
  if (file < 0) return false;
  const timeval timeout{static_cast<time_t>(timeout_ns / kSecondNs),
                        static_cast<suseconds_t>(timeout_ns % kSecondNs / 1000)};
  (void)setsockopt(file, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  const bool accepted = connect(file, at.ai_addr, at.ai_addrlen) == 0;
  close(file);
  return accepted;
}

/// Resolves `host` and `port`. If there are several addresses, as for localhost, chooses the first
/// one that accepts connections.
Result<void> Resolve(uv_loop_t& loop, const std::string& host, int port, uint64_t timeout_ns,
                     sockaddr_storage& address) {
  uv_getaddrinfo_t request;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  const int status =
      uv_getaddrinfo(&loop, &request, nullptr, host.c_str(), std::to_string(port).c_str(), &hints);
  if (status != 0)
    return Fail(Code::kUnavailable, "cannot resolve '{}': {}", host, uv_strerror(status));
  const addrinfo* chosen = request.addrinfo;
  while (chosen->ai_next != nullptr && !Accepts(*chosen, timeout_ns)) chosen = chosen->ai_next;
  std::memcpy(&address, chosen->ai_addr, chosen->ai_addrlen);
  uv_freeaddrinfo(request.addrinfo);
  return {};
}

}  // namespace

uint64_t StageResult::ErrorCount() const {
  return std::accumulate(errors.begin(), errors.end(), uint64_t{0},
                         [](uint64_t sum, const auto& error) { return sum + error.second; });
}

void StageResult::CountError(std::string_view message) {
  // A message may quote its request, so there could be as many messages as requests.
  constexpr size_t kMessagesMax = 100;
  // The error for an unknown command quotes the arguments. Without them, equal errors are counted
  // together.
  const std::string text(message.substr(0, message.find(", with args beginning with")));
  const bool known = errors.size() < kMessagesMax || errors.contains(text);
  ++errors[known ? text : "(other messages)"];
}

LoadRun::LoadRun(Setup setup) : setup_(std::move(setup)), buffer_(kReadBufferBytes) {
  CHECK(uv_loop_init(&loop_) == 0);
  CHECK(uv_timer_init(&loop_, &progress_timer_) == 0);
  CHECK(uv_timer_init(&loop_, &watch_timer_) == 0);
  arrival_fd_ = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
  CHECK(arrival_fd_ >= 0 && uv_poll_init(&loop_, &arrival_poll_, arrival_fd_) == 0);
  progress_timer_.data = watch_timer_.data = arrival_poll_.data = this;
  for (uv_signal_t& signal : signals_) {
    CHECK(uv_signal_init(&loop_, &signal) == 0);
    signal.data = this;
    uv_unref(reinterpret_cast<uv_handle_t*>(&signal));
  }
}

LoadRun::~LoadRun() {
  for (const auto& client : clients_) client->Close();
  uv_close(reinterpret_cast<uv_handle_t*>(&progress_timer_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&watch_timer_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&arrival_poll_), nullptr);
  for (uv_signal_t& signal : signals_) uv_close(reinterpret_cast<uv_handle_t*>(&signal), nullptr);
  uv_run(&loop_, UV_RUN_DEFAULT);
  close(arrival_fd_);
  CHECK(uv_loop_close(&loop_) == 0);
}

Result<void> LoadRun::Connect() {
  sockaddr_storage address{};
  if (setup_.endpoint.unix_path.empty())
    TRY_VOID(
        Resolve(loop_, setup_.endpoint.host, setup_.endpoint.port, setup_.timeout_ns, address));
  StageResult result;
  awaited_ = setup_.clients;
  for (uint32_t i = 0; i < setup_.clients; ++i) {
    clients_.push_back(std::make_unique<Client>(loop_, *this, buffer_, setup_.lanes));
    clients_.back()->Connect(setup_.endpoint, address, result);
  }
  uv_update_time(&loop_);
  uv_timer_start(
      &watch_timer_,
      [](uv_timer_t* timer) {
        for (const auto& client : RunOf(timer->data).clients_)
          client->GiveUp("connect: the server does not answer");
      },
      std::max<uint64_t>(setup_.timeout_ns / 1'000'000, 1), 0);
  while (awaited_ > 0) uv_run(&loop_, UV_RUN_DEFAULT);
  uv_timer_stop(&watch_timer_);
  if (result.errors.empty()) return {};
  const std::string where = setup_.endpoint.unix_path.empty()
                                ? fmt::format("{}:{}", setup_.endpoint.host, setup_.endpoint.port)
                                : setup_.endpoint.unix_path;
  return Fail(Code::kUnavailable, "{}: {}", where, result.errors.begin()->first);
}

StageResult LoadRun::Run(const StagePlan& plan) {
  StageResult result;
  plan_ = &plan;
  result_ = &result;
  taken_ = 0;
  flows_at_last_line_ = 0;
  std::vector<Client*> open;
  for (const auto& client : clients_) {
    if (!client->closed()) open.push_back(client.get());
  }
  if (open.empty()) result.CountError("no connection is left");
  awaited_ = open.size();
  if (setup_.server) result.server_before = SampleProcess(*setup_.server);
  const uint64_t own_cpu_ns = OwnCpuNs();
  started_ns_ = watched_ns_ = heard_ns_ = uv_hrtime();
  heard_bytes_ = 0;
  gave_up_ = false;
  schedule_.reset();
  if (plan.rate > 0) schedule_.emplace(plan.rate, started_ns_);
  if (setup_.progress)
    uv_timer_start(
        &progress_timer_, [](uv_timer_t* t) { RunOf(t->data).PrintProgress(); }, 1000, 1000);
  uv_timer_start(
      &watch_timer_, [](uv_timer_t* t) { RunOf(t->data).Watch(); }, kWatchMs, kWatchMs);
  constexpr int kSignals[] = {SIGINT, SIGTERM};
  for (size_t i = 0; i < std::size(signals_); ++i)
    uv_signal_start(
        &signals_[i], [](uv_signal_t* signal, int) { RunOf(signal->data).Interrupt(); },
        kSignals[i]);
  for (Client* client : open) client->Begin(plan, result);
  if (schedule_) {
    uv_poll_start(&arrival_poll_, UV_READABLE,
                  [](uv_poll_t* poll, int, int) { RunOf(poll->data).PumpArrivals(); });
    PumpArrivals();
  }
  while (awaited_ > 0) uv_run(&loop_, UV_RUN_DEFAULT);
  uint64_t ended_ns = uv_hrtime();
  // The wait for a server that does not answer is not part of the measured time.
  if (gave_up_) ended_ns = EndNs() == UINT64_MAX ? heard_ns_ : std::max(EndNs(), heard_ns_);
  if (schedule_) {
    // The stage lasts at least until the next arrival would have been due. So arrivals after the
    // loss of all connections count as well.
    uint64_t due_ns = EndNs();
    if (taken_ > 0 && taken_ == plan.flows) due_ns = std::min(due_ns, schedule_->NextDue());
    if (due_ns != UINT64_MAX) ended_ns = std::max(ended_ns, due_ns);
  }
  result.elapsed_ns = ended_ns - started_ns_;
  if (schedule_) CountUnsent(std::min(EndNs(), ended_ns));
  result.own_cpu_ns = OwnCpuNs() - own_cpu_ns;
  if (setup_.server) result.server_after = SampleProcess(*setup_.server);
  uv_timer_stop(&progress_timer_);
  uv_timer_stop(&watch_timer_);
  for (uv_signal_t& signal : signals_) uv_signal_stop(&signal);
  uv_poll_stop(&arrival_poll_);
  if (setup_.progress && on_terminal_) std::fputs("\r\033[K", stderr);
  return result;
}

bool LoadRun::TakeFlow(uint64_t now_ns, uint64_t& counted_from_ns) {
  if (NoMoreFlows(now_ns)) return false;
  if (schedule_) {
    if (schedule_->NextDue() > now_ns) return false;
    counted_from_ns = schedule_->NextDue();
    schedule_->Take();
  }
  ++taken_;
  return true;
}

bool LoadRun::NoMoreFlows(uint64_t now_ns) {
  if (interrupted_ || (plan_->must_succeed && !result_->errors.empty())) return true;
  if (plan_->flows > 0 && taken_ >= plan_->flows) return true;
  return std::max(now_ns, schedule_ ? schedule_->NextDue() : 0) >= EndNs();
}

uint64_t LoadRun::EndNs() const {
  if (interrupted_) return std::max(interrupted_ns_, started_ns_);
  return plan_->duration_ns == 0 ? UINT64_MAX : started_ns_ + plan_->duration_ns;
}

uint64_t LoadRun::FlowsAtOnce(uint64_t now_ns) const {
  const uint64_t due = schedule_->DueBefore(now_ns);
  return std::max((due - std::min(due, schedule_->taken())) / clients_.size(), uint64_t{1});
}

void LoadRun::CountUnsent(uint64_t end_ns) {
  uint64_t due = schedule_->DueBefore(end_ns);
  if (plan_->flows > 0) due = std::min(due, plan_->flows);
  if (due <= taken_ || end_ns <= schedule_->NextDue()) return;
  result_->unsent = due - taken_;
  // There may be billions of them. They were due at equal intervals, so a thousand groups describe
  // their waits well enough.
  const uint64_t groups = std::min<uint64_t>(result_->unsent, 1000);
  const uint64_t longest_ns = end_ns - schedule_->NextDue();
  for (uint64_t i = 0; i < groups; ++i) {
    const uint64_t times = result_->unsent * (i + 1) / groups - result_->unsent * i / groups;
    result_->latency.Record(longest_ns * (groups - i) / groups, times);
  }
}

void LoadRun::Watch() {
  const uint64_t now_ns = uv_hrtime();
  // If this process itself was paused, replies may have arrived that are not read yet.
  const bool paused = now_ns > watched_ns_ + kPauseNs;
  watched_ns_ = now_ns;
  const bool awaits = std::any_of(clients_.begin(), clients_.end(),
                                  [](const auto& client) { return client->Awaits(); });
  if (paused || !awaits || result_->bytes_received != heard_bytes_) heard_ns_ = now_ns;
  heard_bytes_ = result_->bytes_received;
  // A stall within the duration must be measured. So the timeout begins at the end of the duration.
  const uint64_t since_ns = EndNs() == UINT64_MAX ? heard_ns_ : EndNs();
  const uint64_t patience_ns =
      interrupted_ ? std::min(kInterruptedNs, setup_.timeout_ns) : setup_.timeout_ns;
  if (paused || now_ns < since_ns + patience_ns) return;
  gave_up_ = true;
  for (const auto& client : clients_) client->GiveUp("");
}

void LoadRun::OnClientDone() {
  CHECK(awaited_ > 0);
  if (--awaited_ == 0) uv_stop(&loop_);
}

void LoadRun::PumpArrivals() {
  uint64_t fired = 0;
  while (read(arrival_fd_, &fired, sizeof fired) > 0) continue;
  const uint64_t now_ns = uv_hrtime();
  size_t passed_over = 0;  // clients that began nothing, in a row
  while (passed_over < clients_.size() && !NoMoreFlows(now_ns) && schedule_->NextDue() <= now_ns) {
    Client& client = *clients_[next_client_];
    next_client_ = (next_client_ + 1) % clients_.size();
    passed_over = client.HasRoom() && client.Kick() ? 0 : passed_over + 1;
  }
  if (NoMoreFlows(now_ns)) {
    // Clients without a flow under way learn that no more will come.
    return KickAll();
  }
  // If all lanes are busy, the next reply starts the arrival. The timer is only a fallback.
  const uint64_t due_ns = std::max(schedule_->NextDue(), now_ns + kArrivalRetryNs);
  itimerspec at{};
  at.it_value.tv_sec = static_cast<time_t>(due_ns / kSecondNs);
  at.it_value.tv_nsec = static_cast<long>(due_ns % kSecondNs);
  CHECK(timerfd_settime(arrival_fd_, TFD_TIMER_ABSTIME, &at, nullptr) == 0);
}

void LoadRun::KickAll() {
  for (const auto& client : clients_) client->Kick();
}

void LoadRun::Interrupt() {
  interrupted_ = true;
  interrupted_ns_ = uv_hrtime();
  // A second signal ends the process as usual.
  for (uv_signal_t& signal : signals_) uv_signal_stop(&signal);
  KickAll();
}

void LoadRun::PrintProgress() {
  const uint64_t flows = result_->flows;
  const double seconds = static_cast<double>(uv_hrtime() - started_ns_) / 1e9;
  const std::string line = fmt::format(
      "{}: {:.0f} s, {} done, {} a second, p99 {:.0f} us, {} errors", plan_->name, seconds, flows,
      flows - flows_at_last_line_, result_->latency.AtShare(0.99) / 1e3, result_->ErrorCount());
  // A terminal line is overwritten. In a file, each report is a new line.
  std::fprintf(stderr, on_terminal_ ? "\r\033[K%s" : "%s\n", line.c_str());
  std::fflush(stderr);
  flows_at_last_line_ = flows;
}

}  // namespace cloakroom::bench
