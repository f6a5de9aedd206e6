#include "store/cluster/links/stream_multiplexer.h"

#include <cstring>
#include <optional>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr size_t kCreditBytesMax = size_t{1} << 30;
constexpr uint32_t kNobody = kChannelsMax;  // a channel number that is never assigned

}  // namespace

/// A scope in which the multiplexer may invoke callbacks. If the multiplexer is closed and has no
/// channels when the scope ends, it is deleted.
class StreamMultiplexer::FromLoop {
 public:
  explicit FromLoop(StreamMultiplexer& multiplexer) : multiplexer_(multiplexer) {
    CHECK(!std::exchange(multiplexer_.from_loop_, true));
  }
  ~FromLoop() {
    multiplexer_.from_loop_ = false;
    multiplexer_.DeleteIfUnused();
  }
  FromLoop(const FromLoop&) = delete;
  FromLoop& operator=(const FromLoop&) = delete;

 private:
  StreamMultiplexer& multiplexer_;
};

StreamMultiplexer::StreamMultiplexer(Scheduler& scheduler, StreamPtr carrier, Events events)
    : scheduler_(scheduler),
      carrier_(scheduler, std::move(carrier), [this] { Resume(); }),
      info_(carrier_.stream().info()),
      events_(std::move(events)),
      watch_(scheduler.MakeTimer([this] { Watch(); })) {
  info_.fd = -1;
  watch_->Start(kAskMs);
}

StreamMultiplexerPtr StreamMultiplexer::Over(Scheduler& scheduler, StreamPtr carrier,
                                             Events events) {
  StreamMultiplexerPtr made(
      new StreamMultiplexer(scheduler, std::move(carrier), std::move(events)));
  made->carrier_.stream().SetEvents(made.get());
  made->carrier_.stream().StartReading();
  return made;
}

void StreamMultiplexer::SetLabel(const LinkLabel& label) {
  if (std::exchange(label_, label) != label)
    carrier_.Put(ChannelFrameKind::kLabel, 0, label.Encode());
}

// Opening and closing channels

LinkChannelPtr StreamMultiplexer::Open(std::string_view greeting) {
  CHECK(greeting.size() <= kGreetingBytesMax);
  if (carrier_.broken()) return nullptr;
  if (free_.empty()) {
    free_.push_back(static_cast<uint32_t>(places_[0].size() * 2));
    places_[0].emplace_back();
  }
  const uint32_t number = free_.back();
  CHECK(number < kChannelsMax);
  free_.pop_back();
  LinkChannelPtr channel = Add(number);
  carrier_.Put(ChannelFrameKind::kOpen, number, greeting);
  return channel;
}

LinkChannelPtr StreamMultiplexer::Add(uint32_t number) {
  auto* const channel =
      new LinkChannel(carrier_, number, info_, [this, number] { Forget(number); });
  *Find(number) = {.channel = channel, .closed_there = false};
  ++channels_;
  return LinkChannelPtr(channel);
}

StreamMultiplexer::Place* StreamMultiplexer::Find(uint32_t number) {
  std::vector<Place>& places = places_[number % 2];
  return number / 2 < places.size() ? &places[number / 2] : nullptr;
}

LinkChannel* StreamMultiplexer::FindChannel(uint32_t number) {
  const Place* const place = Find(number);
  return place == nullptr ? nullptr : place->channel;
}

void StreamMultiplexer::Forget(uint32_t number) {
  Find(number)->channel = nullptr;
  FreeIfUnused(number);
  --channels_;
  DeleteIfUnused();
}

/// Frees a channel number for reuse once both sides have closed the channel, if this side allocated
/// the number.
void StreamMultiplexer::FreeIfUnused(uint32_t number) {
  if (number % 2 == 0 && Find(number)->is_free()) free_.push_back(number);
}

// Event-loop callbacks

void StreamMultiplexer::Written() {
  const FromLoop from_loop(*this);
  Flush();
  carrier_.TakeBlocked(resuming_);
  StepAll(&LinkChannel::OnCapacity);
}

void StreamMultiplexer::Resume() {
  const FromLoop from_loop(*this);
  carrier_.TakeLater(resuming_);
  // The next iteration processes the data that the channels deliver.
  if (!resuming_.empty()) scheduler_.RequestIteration();
  StepAll(&LinkChannel::Resume);
  Flush();
}

/// Calls `step` on each channel in resuming_. A channel number may have been reused meanwhile, but
/// an extra call is harmless.
void StreamMultiplexer::StepAll(void (LinkChannel::*step)()) {
  for (const uint32_t number : resuming_)
    if (LinkChannel* const channel = FindChannel(number)) (channel->*step)();
  resuming_.clear();
}

// Reading frames

std::span<char> StreamMultiplexer::ReadSpace() { return std::span(space_).subspan(kept_bytes_); }

/// Pings a quiet peer, and drops the connection if it does not answer.
void StreamMultiplexer::Watch() {
  const FromLoop from_loop(*this);
  if (carrier_.broken()) return;
  watch_->Start(kAskMs);
  if (unanswered_asks_ * kAskMs >= kGoneMs) return Break("the peer does not answer");
  // The side that has accepted channels waits longer, so that the two do not ping at once.
  const int patience = places_[1].empty() ? 1 : 2;
  if (++unanswered_asks_ > patience) carrier_.Put(ChannelFrameKind::kPing, 0, {});
}

void StreamMultiplexer::Received(size_t size_bytes) {
  const FromLoop from_loop(*this);
  unanswered_asks_ = 0;
  std::string_view bytes(space_.data(), kept_bytes_ + size_bytes);
  while (!carrier_.broken() && TakeFrame(bytes)) {
  }
  kept_bytes_ = bytes.size();
  std::memmove(space_.data(), bytes.data(), bytes.size());
}

/// Processes the first frame in `bytes`, or the part of its data that has arrived. Returns false if
/// more bytes are needed.
bool StreamMultiplexer::TakeFrame(std::string_view& bytes) {
  if (data_left_ > 0) {
    const std::string_view part = bytes.substr(0, data_left_);
    if (part.empty()) return false;
    bytes.remove_prefix(part.size());
    data_left_ -= part.size();
    if (LinkChannel* const channel = FindChannel(data_number_)) channel->Take(part);
    return true;
  }
  std::optional<ChannelFrame> frame = ReadChannelFrame(bytes);
  if (!frame) return false;
  frame->number ^= 1;  // each side gives even numbers to the channels that it has opened
  const bool is_known =
      frame->kind >= ChannelFrameKind::kOpen && frame->kind <= ChannelFrameKind::kLabel;
  const bool is_short = is_known && frame->kind != ChannelFrameKind::kData;
  if (!is_short) {
    bytes.remove_prefix(kChannelFrameHeadBytes);
    BeginData(*frame);
    return true;
  }
  if (frame->size_bytes > kGreetingBytesMax) {
    Break("a frame is too long");
    return false;
  }
  if (bytes.size() < kChannelFrameHeadBytes + frame->size_bytes) return false;
  const std::string_view payload = bytes.substr(kChannelFrameHeadBytes, frame->size_bytes);
  bytes.remove_prefix(kChannelFrameHeadBytes + frame->size_bytes);
  Take(*frame, payload);
  return true;
}

/// Starts streaming a frame's payload. The payload of an unknown frame kind is discarded.
void StreamMultiplexer::BeginData(const ChannelFrame& frame) {
  data_number_ = kNobody;
  data_left_ = frame.size_bytes;
  if (frame.kind != ChannelFrameKind::kData) return;
  data_number_ = frame.number;
  const Place* const place = Find(frame.number);
  if (place == nullptr || place->closed_there) return Break("data for an unknown channel");
  if (place->channel != nullptr && !place->channel->Expect(frame.size_bytes))
    return Break("more data than was allowed");
}

void StreamMultiplexer::Take(const ChannelFrame& frame, std::string_view payload) {
  if (frame.kind == ChannelFrameKind::kPing) return carrier_.Put(ChannelFrameKind::kPong, 0, {});
  if (frame.kind == ChannelFrameKind::kPong) return;
  if (frame.kind == ChannelFrameKind::kOpen) return Accept(frame.number, payload);
  if (frame.kind == ChannelFrameKind::kLabel) {
    const std::optional<LinkLabel> label = LinkLabel::Decode(payload);
    if (!label) return Break("a malformed label");
    if (events_.labelled) events_.labelled(*label);
    return;
  }
  Place* const place = Find(frame.number);
  if (place == nullptr || place->closed_there) return Break("a frame for an unknown channel");
  LinkChannel* const channel = place->channel;
  ByteReader in(payload);  // a newer build may append fields
  if (frame.kind == ChannelFrameKind::kCredit) {
    const auto credit = in.Int<uint32_t>();
    if (!in.ok() || credit > kCreditBytesMax) return Break("a malformed credit");
    if (channel != nullptr) channel->AddCredit(credit);
    return;
  }
  const auto cut_short = in.Int<uint8_t>();
  if (!in.ok()) return Break("a malformed end of a channel");
  place->closed_there = true;
  if (channel == nullptr) return FreeIfUnused(frame.number);
  channel->PeerClosed(cut_short == 0 ? LinkChannel::Peer::kEnded : LinkChannel::Peer::kCut);
}

void StreamMultiplexer::Accept(uint32_t number, std::string_view greeting) {
  const size_t known = places_[1].size();
  const bool is_next = number % 2 == 1 && number / 2 == known;
  if (is_next) places_[1].emplace_back();
  if (number % 2 == 0 || number / 2 > known || !Find(number)->is_free())
    return Break("a channel was opened twice");
  LinkChannelPtr channel = Add(number);
  if (events_.accepted) events_.accepted(std::move(channel), greeting);
}

// Closing the connection

void StreamMultiplexer::Ended() {
  const FromLoop from_loop(*this);
  Break("the peer closed the connection");
}

void StreamMultiplexer::Broken() {
  const FromLoop from_loop(*this);
  Break("the connection broke");
}

void StreamMultiplexer::Break(const std::string& reason) {
  if (carrier_.broken()) return;
  carrier_.Break();
  for (const std::vector<Place>& places : places_)
    for (size_t i = 0; i < places.size(); ++i)  // a broken connection gains no new channels
      if (places[i].channel != nullptr) places[i].channel->Step();
  if (!closed_ && events_.broken) events_.broken(reason);
}

void StreamMultiplexer::Abort() {
  events_ = {};
  Broken();
}

void StreamMultiplexer::Close() {
  closed_ = true;
  if (!carrier_.broken()) {
    Flush();
    carrier_.Break();
    for (const std::vector<Place>& places : places_)
      for (const Place& place : places)
        if (place.channel != nullptr) place.channel->Later();
  }
  DeleteIfUnused();
}

void StreamMultiplexer::DeleteIfUnused() {
  if (closed_ && channels_ == 0 && !from_loop_) delete this;
}

}  // namespace cloakroom
