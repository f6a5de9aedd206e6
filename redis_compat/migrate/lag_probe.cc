#include "redis_compat/migrate/lag_probe.h"

#include <algorithm>
#include <utility>

#include "redis_compat/resp/command_text.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

// Enough lag samples for an hour of polling. A longer lag is overestimated.
constexpr size_t kSamplesMax = 36'000;

}  // namespace

LagProbe::LagProbe(Clock& clock, Scheduler& scheduler, Network& network, PeerAddress primary)
    : clock_(clock),
      scheduler_(scheduler),
      network_(network),
      primary_(std::move(primary)),
      timer_(scheduler.MakeTimer([this] {
        is_poll_due_ = true;
        timer_->Start(kPollMs);
        scheduler_.RequestIteration();
      })) {
  timer_->Start(kPollMs);
}

void LagProbe::SetAuth(std::string_view user, std::string_view password) {
  auth_.clear();
  if (!password.empty()) AppendAuth(auth_, user, password);
}

void LagProbe::Step(const FollowerLink::Status& link) {
  const bool has_advanced = std::exchange(offset_, link.offset) != link.offset;
  if (has_advanced || !link.up) advanced_ms_ = NowMs();
  const bool was_up = std::exchange(was_up_, link.up);
  if (!link.up) {
    samples_.clear();  // the next connection may have another replication id
    return Close();
  }
  if (has_advanced || !was_up) contact_us_ = clock_.MonotonicUs();
  Converse(link);
  for (; !samples_.empty() && samples_.front().offset <= link.offset; samples_.pop_front())
    current_at_ms_ = std::max(current_at_ms_, samples_.front().asked_ms);
  if (!gets_offsets_ && samples_.empty() && has_advanced && link.offset == link.read_offset)
    current_at_ms_ = NowMs();
}

/// Handles a pending reply, and connects or polls when that is due.
void LagProbe::Converse(const FollowerLink::Status& link) {
  std::string_view input(input_.data(), size_);
  if (const ReplyToken reply = TakeReplyToken(input); reply.kind != ReplyKind::kIncomplete) {
    if (InfoField(reply.text, "master_link_status") != "down") contact_us_ = clock_.MonotonicUs();
    if (!input.empty() || !TakeReply(reply, link)) is_broken_ = true;
    size_ = 0;
    awaited_ = Awaited::kNothing;
  }
  const bool is_late = awaited_ != Awaited::kNothing && NowMs() - asked_ms_ > kReplyTimeoutMs;
  if (is_broken_ || is_late || size_ == input_.size()) {
    gets_offsets_ = false;
    Close();
  }
  if (awaited_ != Awaited::kNothing) return;
  if (stream_ == nullptr) {
    if (NowMs() >= connects_from_ms_) Connect();
  } else if (std::exchange(is_poll_due_, false)) {
    std::string poll;
    is_info_denied_ ? AppendCommand(poll, {"PING"}) : AppendCommand(poll, {"INFO", "replication"});
    Ask(Awaited::kPoll, std::move(poll));
  }
}

/// Handles a reply to a poll. Returns false if the connection is unusable.
bool LagProbe::TakeReply(const ReplyToken& reply, const FollowerLink::Status& link) {
  if (awaited_ != Awaited::kPoll)
    return awaited_ == Awaited::kAuth && reply.kind == ReplyKind::kStatus;
  if (reply.is_error()) {
    if (reply.text.starts_with("BUSY")) return true;  // the Redis is running a slow script
    if (is_info_denied_ || !(reply.text.starts_with("NOPERM") || reply.text.starts_with("ERR")))
      return false;
    is_info_denied_ = is_poll_due_ = true;
    return true;
  }
  auto offset = static_cast<int64_t>(link.read_offset);
  const bool is_valid =
      is_info_denied_
          ? reply.text == "PONG"
          : InfoField(reply.text, "master_replid") == link.replication_id &&
                ParseInteger(InfoField(reply.text, "master_repl_offset"), offset) && offset >= 0;
  if (!is_valid) return false;
  gets_offsets_ = !is_info_denied_;
  // A Redis replica's PONG or offset alone does not prove that it still receives its primary's
  // writes.
  const bool is_credible = InfoField(reply.text, "role") == "master" ||
                           (InfoField(reply.text, "master_link_status") != "down" &&
                            NowMs() - advanced_ms_ <= kPingGapMaxMs);
  if (is_credible && samples_.size() < kSamplesMax)
    samples_.push_back({asked_ms_, static_cast<uint64_t>(offset)});
  return true;
}

void LagProbe::Connect() {
  awaited_ = Awaited::kConnection;
  asked_ms_ = NowMs();
  connects_from_ms_ = asked_ms_ + kReconnectMs;
  connecting_ = network_.Connect(primary_, [this](Result<StreamPtr> stream) {
    if (!stream) return Broken();
    stream_ = *std::move(stream);
    stream_->SetEvents(this);
    stream_->StartReading();
    awaited_ = Awaited::kNothing;
    if (!auth_.empty()) Ask(Awaited::kAuth, auth_);
    scheduler_.RequestIteration();
  });
}

void LagProbe::Ask(Awaited awaited, std::string request) {
  awaited_ = awaited;
  asked_ms_ = NowMs();
  stream_->Send(request);
}

void LagProbe::Received(size_t size_bytes) {
  size_ += size_bytes;
  scheduler_.RequestIteration();
}

void LagProbe::Broken() {
  is_broken_ = true;
  scheduler_.RequestIteration();
}

void LagProbe::Close() {
  connecting_.reset();
  stream_.reset();
  awaited_ = Awaited::kNothing;
  is_broken_ = is_info_denied_ = false;
  is_poll_due_ = true;
  size_ = 0;
}

}  // namespace cloakroom
