#include "store/cluster/links/link_channel.h"

#include <algorithm>
#include <array>
#include <span>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {

/// A scope in which the channel may invoke callbacks. If a callback closes the channel, the channel
/// is deleted when the scope ends.
class LinkChannel::FromLoop {
 public:
  explicit FromLoop(LinkChannel& channel) : channel_(channel) {
    CHECK(!std::exchange(channel_.from_loop_, true));
  }
  ~FromLoop() {
    channel_.from_loop_ = false;
    if (channel_.closed_) delete &channel_;
  }
  FromLoop(const FromLoop&) = delete;
  FromLoop& operator=(const FromLoop&) = delete;

 private:
  LinkChannel& channel_;
};

void LinkChannel::Step() {
  const FromLoop from_loop(*this);
  if (broken_) return;
  if (!waiting_.empty()) waiting_.erase(0, HandOut(waiting_));
  if (waiting_.empty()) waiting_.shrink_to_fit();
  if (closed_) return;
  // If the reader had too little buffer space, deliver the rest at the next poll.
  if (reading_ && !waiting_.empty()) Later();
  TellEnd();
  if (!closed_ && !broken_ && writing_) WriteOn();
}

void LinkChannel::Later() {
  if (!std::exchange(resumes_, true)) carrier_.Later(number_);
}

void LinkChannel::Resume() {
  resumes_ = false;
  Step();
}

void LinkChannel::OnCapacity() {
  awaits_capacity_ = false;
  Step();
}

// Reading from the channel

void LinkChannel::StartReading() {
  reading_ = true;
  const bool has_news = !waiting_.empty() || peer_ != Peer::kOpen || carrier_.broken();
  if (has_news) Later();
}

bool LinkChannel::Expect(size_t size_bytes) {
  if (size_bytes > expected_bytes_) return false;
  expected_bytes_ -= size_bytes;
  return true;
}

void LinkChannel::Take(std::string_view bytes) {
  const FromLoop from_loop(*this);
  if (waiting_.empty()) bytes.remove_prefix(HandOut(bytes));
  if (closed_ || bytes.empty()) return;
  if (waiting_.size() + bytes.size() > kWindowBytes / 4)
    waiting_.reserve(kWindowBytes);  // doubling the buffer could exceed the window size
  waiting_.append(bytes);
  DCHECK(waiting_.size() <= kWindowBytes);
  if (reading_) Later();
}

/// Delivers as many bytes as the reader accepts, and returns their number.
size_t LinkChannel::HandOut(std::string_view bytes) {
  size_t taken = 0;
  while (taken < bytes.size() && reading_ && !closed_) {
    const std::span<char> space = events_->ReadSpace();
    if (space.empty() || closed_) break;
    const size_t size_bytes = bytes.substr(taken).copy(space.data(), space.size());
    taken += size_bytes;
    events_->Received(size_bytes);
  }
  if (!closed_) ReturnCredit(taken);
  return taken;
}

/// Returns flow-control credit for bytes that have been read. The credit is sent to the peer in
/// batches.
void LinkChannel::ReturnCredit(size_t size_bytes) {
  unreturned_bytes_ += size_bytes;
  if (unreturned_bytes_ < kWindowBytes / 2 || peer_ != Peer::kOpen) return;
  std::array<char, sizeof(uint32_t)> credit{};
  StoreInt(credit.data(), static_cast<uint32_t>(unreturned_bytes_));
  carrier_.Put(ChannelFrameKind::kCredit, number_, {credit.data(), credit.size()});
  expected_bytes_ += std::exchange(unreturned_bytes_, 0);
  DCHECK(expected_bytes_ <= kWindowBytes);  // credit is returned only for bytes that were read
}

// Writing to the channel

/// Sends as much of `bytes` as the carrier's buffer and the credit allow. Returns that size.
size_t LinkChannel::Put(std::string_view bytes) {
  if (peer_ != Peer::kOpen || carrier_.broken()) return 0;
  size_t taken = 0;
  while (taken < bytes.size() && credit_bytes_ > 0 && carrier_.HasCapacity()) {
    const std::string_view part =
        bytes.substr(taken, std::min(credit_bytes_, kChannelDataBytesMax));
    carrier_.Put(ChannelFrameKind::kData, number_, part);
    credit_bytes_ -= part.size();
    taken += part.size();
  }
  return taken;
}

size_t LinkChannel::TryWrite(std::string_view bytes) { return writing_ ? 0 : Put(bytes); }

/// Queues a write, which the multiplexer sends right after the current iteration.
void LinkChannel::Write(std::string bytes, size_t from) {
  CHECK(!writing_ && from < bytes.size());
  if (broken_) return;
  writing_ = true;
  write_ = std::move(bytes);
  written_bytes_ = from;
  Later();
}

size_t LinkChannel::Unwritten() const { return writing_ ? write_.size() - written_bytes_ : 0; }

/// Continues the current write, or reports its completion.
void LinkChannel::WriteOn() {
  written_bytes_ += Put(std::string_view(write_).substr(written_bytes_));
  if (written_bytes_ < write_.size()) {
    // A channel without credit waits for the peer rather than for buffer space.
    if (credit_bytes_ > 0 && !std::exchange(awaits_capacity_, true))
      carrier_.AwaitCapacity(number_);
    return;
  }
  std::string().swap(write_);
  written_bytes_ = 0;
  writing_ = false;
  if (events_ != nullptr) events_->Written();
}

void LinkChannel::AddCredit(size_t size_bytes) {
  credit_bytes_ += size_bytes;
  if (writing_) Step();
}

// Closing the channel

void LinkChannel::PeerClosed(Peer how) {
  peer_ = how;
  Step();
}

/// Notifies the channel's owner that the peer has closed it or that it is broken.
void LinkChannel::TellEnd() {
  if (events_ == nullptr) return;
  const bool all_read = reading_ && waiting_.empty();
  if (peer_ == Peer::kEnded && all_read && !std::exchange(end_told_, true)) events_->Ended();
  if (closed_) return;
  const bool cut = peer_ == Peer::kCut && all_read;
  const bool no_contact = peer_ != Peer::kOpen && writing_;
  if (!cut && !no_contact && !carrier_.broken()) return;
  broken_ = true;
  events_->Broken();  // the callback may call Unwritten() to learn what was not sent
}

void LinkChannel::Close() {
  closed_ = true;
  const bool in_event = from_loop_;
  const char cut_short = writing_ ? 1 : 0;
  carrier_.Put(ChannelFrameKind::kClose, number_, {&cut_short, 1});
  on_close_();
  if (!in_event) delete this;
}

}  // namespace cloakroom
