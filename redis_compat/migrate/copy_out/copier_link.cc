#include "redis_compat/migrate/copy_out/copier_link.h"

#include <fmt/format.h>

#include <utility>

#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kSliceUs = 700;  // the time per iteration for building transactions
constexpr TimeMs kCopyTickMs = 200;
constexpr TimeMs kCopyRetryMs = 1000;
constexpr int kCopyKeepAliveSeconds = 60;

}  // namespace

CopierLink::CopierLink(Clock& clock, Scheduler& scheduler, Network& network, Keyspace& keys,
                       Options options, std::function<void()> changed)
    : clock_(clock),
      scheduler_(scheduler),
      network_(network),
      options_(std::move(options)),
      changed_(std::move(changed)),
      copier_(std::make_unique<RedisCopier>(keys, options_.copier)),
      timer_(scheduler.MakeTimer([this] {
        if (stream_ == nullptr && connecting_ == nullptr)
          Connect();
        else
          timer_->Start(kCopyTickMs);
        scheduler_.RequestIteration();
      })) {
  Connect();
}

CopierLink::~CopierLink() { Close(); }

void CopierLink::Connect() {
  connecting_since_ms_ = NowMs();
  timer_->Start(kCopyTickMs);
  connecting_ = network_.Connect(options_.target, [this](Result<StreamPtr> stream) {
    connecting_.reset();
    scheduler_.RequestIteration();
    if (!stream) return Gone(stream.error().message);
    stream_ = *std::move(stream);
    stream_->SetEvents(this);
    stream_->SetKeepAlive(kCopyKeepAliveSeconds);
    copier_->Connected(NowMs());
    stream_->StartReading();
  });
}

void CopierLink::Received(size_t size_bytes) {
  input_.append(space_.data(), size_bytes);
  scheduler_.RequestIteration();
}

void CopierLink::Gone(std::string reason) {
  gone_ = std::move(reason);
  scheduler_.RequestIteration();
}

bool CopierLink::Iterate(TimeMs time, TimeMs wall_offset_ms) {
  if (copier_ == nullptr) return false;
  const TimeMs now = NowMs();
  Result<bool> more = Work(now, time, wall_offset_ms);
  if (more && copier_->done()) {
    Log(LogLevel::kNotice, "Copy-out to {} is complete: the target has all data", status().target);
    End(State::kStopped, "");
    return false;
  }
  if (!more) Lose(more.error());
  NotifyIfChanged();
  return more.value_or(false);
}

Result<bool> CopierLink::Work(TimeMs now, TimeMs time, TimeMs wall_offset_ms) {
  if (stream_ != nullptr) {
    TRY(const size_t used, copier_->Feed(input_, now));
    input_.erase(0, used);
  }
  if (!gone_.empty()) return Fail(Code::kUnavailable, "{}", gone_);
  if (stream_ == nullptr) {
    if (connecting_ == nullptr || now - connecting_since_ms_ <= options_.copier.timeout_ms)
      return false;
    return Fail(Code::kUnavailable, "no connection within {} s", options_.copier.timeout_ms / 1000);
  }
  // Build more transactions only after the previous ones are sent, so that a slow target does not
  // cause buffering.
  const int64_t began_us = clock_.MonotonicUs();
  for (bool more = true; stream_->Send(copier_->output()) && more;) {
    if (clock_.MonotonicUs() - began_us >= kSliceUs) return true;
    TRY(more, copier_->Fill(now, time, wall_offset_ms));
  }
  return false;
}

void CopierLink::Lose(const Error& error) {
  Close();
  const std::string target = status().target;
  if (copier_->finishing() || (!copier_->begun() && !options_.resumes)) {
    Log(LogLevel::kWarning, "Copy-out to {} stopped: {}", target, error.message);
    return End(copier_->begun() ? State::kStopped : State::kFailed, error.message);
  }
  if (error.message != error_)
    Log(LogLevel::kWarning, "Copy-out to {} will be retried: {}", target, error.message);
  error_ = error.message;
  timer_->Start(kCopyRetryMs);
}

void CopierLink::Close() {
  connecting_.reset();
  stream_.reset();
  timer_->Stop();
  gone_.clear();
  input_.clear();
  if (copier_ != nullptr) copier_->Disconnected();
}

void CopierLink::Finish() {
  if (copier_ == nullptr) return;
  if (!copier_->connected())
    return Abort(error_.empty() ? "there is no connection" : std::string(error_));
  copier_->Finish();
  scheduler_.RequestIteration();
}

void CopierLink::Abort(const std::string& reason) {
  if (copier_ == nullptr) return;
  Log(LogLevel::kWarning, "Copy-out to {} stopped: {}", status().target, reason);
  End(copier_->begun() ? State::kStopped : State::kFailed, reason);
}

void CopierLink::End(State state, std::string error) {
  CopyStatus ended = status();
  ended.state = state;
  if (error.empty()) ended.lag_ms = 0;
  ended.error = std::move(error);
  Close();
  last_ = std::move(ended);
  copier_.reset();
  NotifyIfChanged();
}

void CopierLink::NotifyIfChanged() {
  const State state = Current();
  if (state == reported_) return;
  reported_ = state;
  changed_();
}

CopyStatus::State CopierLink::Current() const {
  if (copier_ == nullptr) return last_.state;
  if (!copier_->begun()) return error_.empty() ? State::kConnecting : State::kPaused;
  if (copier_->finishing()) return State::kStopping;
  if (!copier_->connected()) return State::kPaused;
  return copier_->following() ? State::kFollowing : State::kCopying;
}

CopyStatus CopierLink::status() const {
  if (copier_ == nullptr) return last_;
  CopyStatus status;
  status.state = Current();
  status.job = options_.job;
  status.target =
      fmt::format("{}:{}/{}", options_.target.host, options_.target.port, options_.copier.first_db);
  status.sent = copier_->sent();
  status.total = copier_->total();
  status.waiting = copier_->waiting();
  status.lag_ms = copier_->LagMs(NowMs());
  status.copies = copier_->copies();
  status.error = copier_->connected() ? "" : error_;
  return status;
}

}  // namespace cloakroom
