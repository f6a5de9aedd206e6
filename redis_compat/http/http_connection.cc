#include "redis_compat/http/http_connection.h"

#include <algorithm>
#include <utility>

namespace cloakroom {

HttpConnection::HttpConnection(const Env& env, StreamPtr stream, const HandleHttp& answer,
                               std::function<void()> ended)
    : env_(env),
      stream_(std::move(stream)),
      answer_(answer),
      ended_(std::move(ended)),
      timer_(env.scheduler.MakeTimer([this] { Close(); })),
      since_us_(env.clock.MonotonicUs()) {
  stream_->SetEvents(this);
  stream_->StartReading();
  timer_->Start(kPatienceMs);
}

void HttpConnection::Close() {
  if (std::exchange(state_, State::kClosed) == State::kClosed) return;
  timer_->Stop();
  asked_.reset();
  stream_.reset();
  ended_();
}

std::span<char> HttpConnection::ReadSpace() {
  if (state_ == State::kLingering) return input_;
  if (input_bytes_ == input_.size()) input_.resize(std::max(kHttpHeadBytesMax, 2 * input_bytes_));
  return std::span(input_).subspan(input_bytes_);
}

void HttpConnection::Received(size_t size_bytes) {
  if (state_ != State::kReading) return;
  input_bytes_ += size_bytes;
  AnswerRequests();
}

void HttpConnection::Written() {
  if (state_ != State::kWriting) return;
  stream_->StartReading();
  Answered();
  AnswerRequests();
}

void HttpConnection::AnswerRequests() {
  while (state_ == State::kReading && input_bytes_ > 0) {
    const HttpInput input = ReadHttpRequest({input_.data(), input_bytes_}, env_.limits);
    if (input.status == HttpInput::Status::kIncomplete) return;
    const bool wrong = input.status == HttpInput::Status::kWrong;
    const size_t rest = wrong ? 0 : input_bytes_ - input.size_bytes;
    std::copy_n(input_.data() + input_bytes_ - rest, rest, input_.data());
    input_bytes_ = rest;
    unread_ = wrong || input.request.has_body;
    if (wrong)
      Send({.status = 400, .body = input.fault + "\n"}, input.request, true);
    else
      Ask(input.request);
  }
}

void HttpConnection::Ask(HttpRequest request) {
  request.peer = stream_->info().peer;
  asked_ = std::make_shared<HttpRequest>(request);
  answer_(request, [this, weak = std::weak_ptr(asked_)](const HttpResponse& response) {
    const std::shared_ptr<HttpRequest> asked = weak.lock();
    if (!asked) return;
    asked_.reset();
    const bool is_late = state_ == State::kAwaiting;
    if (is_late) stream_->StartReading();
    Send(response, *asked, !asked->keep_alive || unread_);
    if (is_late) AnswerRequests();
  });
  if (!asked_) return;
  state_ = State::kAwaiting;
  stream_->StopReading();
  timer_->Start(kPatienceMs);
}

void HttpConnection::Send(const HttpResponse& response, const HttpRequest& request, bool last) {
  last_ = last;
  std::string text =
      FormatHttpResponse(response, env_.clock.WallMs(), !last, request.method != "HEAD");
  if (stream_->Send(text)) return Answered();
  state_ = State::kWriting;
  stream_->StopReading();
}

/// Called when a response has been completely sent.
void HttpConnection::Answered() {
  since_us_ = env_.clock.MonotonicUs();
  if (last_ && !unread_) return Close();
  state_ = last_ ? State::kLingering : State::kReading;
  timer_->Start(last_ ? kLingerMs : kPatienceMs);
}

}  // namespace cloakroom
