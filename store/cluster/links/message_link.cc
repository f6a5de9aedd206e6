#include "store/cluster/links/message_link.h"

#include <utility>

#include "store/base/allocation_size.h"
#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr size_t kHeadBytes = 5;
constexpr size_t kMessageKindAt = 4;
constexpr size_t kRestBytesKept = size_t{64} << 10;

// A link is stuck if pending output makes no progress for this long.
constexpr int64_t kStuckUs = 1'000'000;
constexpr int64_t kAskUs = 1'000'000;          // the idle time before a peer is pinged
constexpr int64_t kUnreachableUs = 3'000'000;  // the idle time before a peer counts as dead
constexpr int64_t kUnusedUs = 60'000'000;      // a link without messages for this long is closed

}  // namespace

MessageLink::MessageLink(Clock& clock, NodeConnection connection, bool outgoing,
                         std::span<char> space, MessageLinkEvents& events)
    : clock_(clock),
      peer_(connection.peer),
      process_(std::move(connection.process)),
      outgoing_(outgoing),
      made_ms_(clock.WallMs()),
      made_us_(clock.MonotonicUs()),
      stream_(std::move(connection.stream)),
      space_(space),
      events_(events),
      used_us_(made_us_),
      progress_us_(made_us_) {
  stream_->SetEvents(this);
  stream_->StartReading();
}

// Sending messages

void MessageLink::Append(Kind kind, std::string_view payload) {
  AppendInt(out_, static_cast<uint32_t>(payload.size()));
  AppendInt(out_, static_cast<uint8_t>(kind));
  out_.append(payload);
}

void MessageLink::Add(std::string_view message) {
  CHECK(message.size() <= kMessageBytesMax);
  Append(Kind::kMessage, message);
  used_us_ = clock_.MonotonicUs();
  if (unanswered_us_ == 0) unanswered_us_ = used_us_;
}

void MessageLink::Flush() {
  if (stream_->Unwritten() == 0) written_capacity_ = AllocationSize(out_.capacity());
  stream_->Send(out_);
  if (out_.capacity() > kRestBytesKept) std::string().swap(out_);
  progress_us_ = clock_.MonotonicUs();
  unwritten_bytes_ = stream_->Unwritten();
}

/// Called when a write completes. Sends any ping replies that were queued in the meantime.
void MessageLink::Written() {
  if (!out_.empty()) Flush();
  if (ready()) events_.Ready(*this);
}

// Receiving messages

void MessageLink::Received(size_t size_bytes) {
  // Pass a copy, because the event may destroy the process.
  if (!process_->dismissal.empty()) return events_.Lost(*this, std::string(process_->dismissal));
  process_->last_contact_us = clock_.MonotonicUs();
  unanswered_us_ = 0;
  asked_ = false;
  std::string_view bytes(space_.data(), size_bytes);
  const bool continues = !rest_.empty();
  if (continues) bytes = rest_.append(bytes);
  while (bytes.size() >= kHeadBytes) {
    const size_t payload_bytes = LoadInt<uint32_t>(bytes.data());
    if (payload_bytes > kMessageBytesMax)
      return events_.Lost(*this, "the peer has sent a message that is too long");
    if (bytes.size() - kHeadBytes < payload_bytes) break;
    const auto kind = static_cast<Kind>(bytes[kMessageKindAt]);
    const std::string_view payload = bytes.substr(kHeadBytes, payload_bytes);
    bytes.remove_prefix(kHeadBytes + payload_bytes);
    Take(kind, payload);
  }
  if (continues)
    rest_.erase(0, rest_.size() - bytes.size());
  else
    rest_ = bytes;
  if (rest_.empty() && rest_.capacity() > kRestBytesKept) std::string().swap(rest_);
}

/// Handles one frame, and ignores frame kinds from newer builds.
void MessageLink::Take(Kind kind, std::string_view payload) {
  if (kind == Kind::kMessage) {
    used_us_ = clock_.MonotonicUs();
    events_.Received(payload);
  } else if (kind == Kind::kPing) {
    Append(Kind::kPong, {});
    if (ready()) Flush();
  }
}

// Timeouts and pings

std::string_view MessageLink::FindFault() {
  const int64_t now_us = clock_.MonotonicUs();
  const size_t unwritten_bytes = stream_->Unwritten();
  if (unwritten_bytes == 0 || unwritten_bytes < unwritten_bytes_) progress_us_ = now_us;
  unwritten_bytes_ = unwritten_bytes;
  if (now_us - progress_us_ > kStuckUs) return "the peer is not reading from the connection";
  if (unanswered_us_ == 0) return {};
  const int64_t since_contact_us = now_us - unanswered_us_;
  if (since_contact_us > kUnreachableUs) return "the peer does not answer";
  if (since_contact_us > kAskUs && ready() && !std::exchange(asked_, true)) {
    Append(Kind::kPing, {});
    Flush();
  }
  return {};
}

void MessageLink::RestartTimeouts() {
  progress_us_ = clock_.MonotonicUs();
  if (unanswered_us_ != 0) unanswered_us_ = progress_us_;
}

bool MessageLink::unused() const { return clock_.MonotonicUs() - used_us_ > kUnusedUs; }

}  // namespace cloakroom
