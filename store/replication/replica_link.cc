#include "store/replication/replica_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kWaitingMax = size_t{1} << 20;  // Reading pauses above this many buffered bytes.
constexpr size_t kStepBytes = size_t{64} << 10;  // bytes processed between clock checks
constexpr int64_t kAckEachUs = 1'000'000;        // the longest time between two acknowledgements
constexpr int64_t kAskEchoEachUs = 200'000;      // the same, with Options::asks_for_echoes
constexpr int64_t kPauseUs = 1'000'000;          // far more than two periods of Housekeep
constexpr TimeMs kRetrySoonMs = 20;  // the reconnect delay after a stable connection drops
// The maximum backoff for a replica that keeps disconnecting, for example because its disk is full.
constexpr TimeMs kBackOffMaxMs = 5000;

}  // namespace

ReplicaLink::ReplicaLink(const Env& env, ReplicaTarget& target, PeerAddress primary,
                         const Options& options, std::function<void()> wake)
    : env_(env),
      target_(target),
      primary_(std::move(primary)),
      options_(options),
      wake_(std::move(wake)),
      retry_timer_(env.scheduler.MakeTimer([this] { Connect(); })),
      down_since_us_(env.clock.MonotonicUs()),
      caught_up_us_(down_since_us_) {
  Connect();
}
ReplicaLink::~ReplicaLink() = default;

void ReplicaLink::Connect() {
  began_us_ = last_contact_us_ = env_.clock.MonotonicUs();
  Log(fails_again_ ? LogLevel::kVerbose : LogLevel::kNotice, "Connecting to the primary {}:{}",
      primary_.host, primary_.port);
  connecting_ = env_.network.Connect(
      primary_, [this](Result<StreamPtr> stream) { Connected(std::move(stream)); });
}

void ReplicaLink::Connected(Result<StreamPtr> stream) {
  last_contact_us_ = env_.clock.MonotonicUs();
  if (!stream) return Lose(stream.error().message);
  stream_ = *std::move(stream);
  stream_->SetEvents(this);
  session_ = std::make_unique<ReplicaSession>(target_, options_.auth, out_);
  last_ack_ = {};
  last_ack_us_ = up_since_us_ = listened_us_ = housekept_us_ = last_contact_us_;
  ResumeReading();
  wake_();
}

void ReplicaLink::ResumeReading() {
  reading_ = true;
  reads_since_us_ = env_.clock.MonotonicUs();
  stream_->StartReading();
}

void ReplicaLink::Received(size_t size_bytes) {
  last_contact_us_ = env_.clock.MonotonicUs();
  // After a pause of this process or of its reading, the bytes may have been waiting since then.
  arrived_us_ = last_contact_us_ - listened_us_ > kPauseUs ? listened_us_ : last_contact_us_;
  session_->Receive({space_.data(), size_bytes});
  if (session_->waiting_bytes() > kWaitingMax) {
    reading_ = false;
    stream_->StopReading();
  }
  wake_();
}

void ReplicaLink::Lose(std::string reason, End end) {
  if (!lost_) {
    lost_ = std::move(reason);
    last_end_ = end;
  }
  wake_();
}

void ReplicaLink::Disconnect(std::string reason) {
  Lose(std::move(reason));
  Drop();
}

/// Messages received before the connection closed are still processed.
bool ReplicaLink::Step(int64_t slice_us) {
  const int64_t until_us = env_.clock.MonotonicUs() + slice_us;
  const bool was_online = online();
  bool more = session_ != nullptr;
  while (more && env_.clock.MonotonicUs() < until_us) {
    const Result<bool> stepped = session_->Step(kStepBytes, out_);
    more = stepped.has_value() && *stepped;
    if (stepped) continue;
    lost_ = stepped.error().message;
    last_end_ = session_->denied() ? End::kDenied : End::kBroken;
    gives_up_ = !session_->denied() && session_->state() >= ReplicaSession::State::kWelcome;
  }
  // Keep reading an incomplete message, which may be larger than the buffer limit.
  const bool has_capacity = !more || session_->waiting_bytes() <= kWaitingMax / 2;
  if (session_ != nullptr && !reading_ && !lost_ && has_capacity) ResumeReading();
  if (online() && !gives_up_) {
    if (!was_online) Log(LogLevel::kNotice, "In sync with the primary");
    if (target_.newest().sequence >= session_->primary_newest()) {
      caught_up_us_ = std::max(caught_up_us_, last_contact_us_ - session_->behind_ms() * 1000);
      if (const std::optional<TimeMs> lost_ms = session_->lost_ms(); lost_ms && !more)
        in_sync_us_ = arrived_us_ - *lost_ms * 1000;
    }
  }
  if (more) return true;
  if (lost_) {
    Drop();
    return false;
  }
  Send();
  return false;
}

void ReplicaLink::Drop() {
  const bool gave_up = std::exchange(gives_up_, false);
  const TimeMs lasted_ms = (env_.clock.MonotonicUs() - began_us_) / 1000;
  if (lasted_ms >= kBackOffMaxMs) back_off_ms_ = 0;
  fails_again_ = (session_ == nullptr || (gave_up && back_off_ms_ > 0)) && lost_ == last_error_;
  if (gave_up) back_off_ms_ = std::clamp(2 * back_off_ms_, kRetrySoonMs, kBackOffMaxMs);
  last_error_ = *std::exchange(lost_, std::nullopt);
  if (session_ != nullptr) {
    if (online()) down_since_us_ = env_.clock.MonotonicUs();
    found_redis_ = session_->is_redis();
  }
  Log(fails_again_ ? LogLevel::kVerbose : LogLevel::kWarning,
      "The link to the primary {}:{} is down: {}", primary_.host, primary_.port, last_error_);
  connecting_.reset();
  stream_.reset();
  session_.reset();
  out_.clear();
  const TimeMs defer_ms = std::exchange(defer_ms_, 0);
  if (found_redis_) return;
  const TimeMs pause_ms = gave_up ? back_off_ms_ : kRetrySoonMs;
  retry_timer_->Start(std::max({options_.retry_ms - lasted_ms, pause_ms, defer_ms}));
}

void ReplicaLink::Retry() {
  if (connecting_ != nullptr || stream_ != nullptr || found_redis_) return;
  retry_timer_->Stop();
  Connect();
}

void ReplicaLink::Send() {
  if (stream_ != nullptr) stream_->Send(out_);
}

/// Sends an acknowledgement to the primary. Before any records arrive it serves as a keepalive,
/// because a snapshot may take longer than the primary's timeout.
void ReplicaLink::Acknowledge(const Ack& newest) {
  if (session_ == nullptr || session_->state() < ReplicaSession::State::kWelcome) return;
  Ack ack = online() || InjectBug(Bug::kAcksBeforeApply)
                ? newest
                : Ack{.password_fingerprint = newest.password_fingerprint};
  const int64_t now_us = env_.clock.MonotonicUs();
  const bool news = ack.applied != last_ack_.applied || ack.disk != last_ack_.disk ||
                    ack.password_fingerprint != last_ack_.password_fingerprint;
  const int64_t each_us = options_.asks_for_echoes ? kAskEchoEachUs : kAckEachUs;
  if (!news && now_us - last_ack_us_ < each_us) return;
  if (options_.asks_for_echoes) ack.sent_us = env_.clock.BootUs();
  last_ack_ = ack;
  last_ack_us_ = now_us;
  AppendAck(out_, ack);
  Send();
}

int64_t ReplicaLink::ConfirmedUs() const {
  if (!online()) return 0;
  const std::optional<int64_t> echoed_us = session_->confirmed_us();
  if (echoed_us && !InjectBug(Bug::kTrustsOldHeartbeats)) return *echoed_us;
  return env_.clock.BootUs() - (env_.clock.MonotonicUs() - caught_up_us_);
}

void ReplicaLink::Housekeep() {
  if (reading_) listened_us_ = std::exchange(housekept_us_, env_.clock.MonotonicUs());
  const bool waits = connecting_ != nullptr || stream_ != nullptr;
  if (!waits || lost_) return;
  // Do not time out the primary while this node has paused reading.
  if (stream_ != nullptr && !reading_) return;
  const int64_t since_contact_us = std::max(last_contact_us_, reads_since_us_);
  const int64_t since_contact_ms = (env_.clock.MonotonicUs() - since_contact_us) / 1000;
  if (since_contact_ms > options_.timeout_ms)
    Lose(fmt::format("nothing was received for {} ms (repl-timeout)", since_contact_ms));
}

}  // namespace cloakroom
