#include "redis_compat/forwarding/forwarded_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

std::string& ForwardedRequests::Writer(StringPool& pool) {
  if (text_.empty()) {
    text_ = pool.Take();
  } else if (begin_ >= kDeadMin && 2 * begin_ >= text_.size()) {
    text_.erase(0, begin_);
    sent_ -= begin_;
    added_ -= begin_;
    begin_ = 0;
  }
  return text_;
}

void ForwardedRequests::Add(Request request) {
  if (first_ >= kMemoryKept && 2 * first_ >= requests_.size()) {
    requests_.erase(requests_.begin(), requests_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }
  request.bytes = text_.size() - std::exchange(added_, text_.size());
  requests_.push_back(request);
}

void ForwardedRequests::Pop(StringPool& pool) {
  CHECK(!empty());
  begin_ += requests_[first_].bytes;
  ++first_;
  if (empty()) Clear(pool);
}

void ForwardedRequests::Clear(StringPool& pool) {
  pool.Give(std::exchange(text_, {}));
  begin_ = sent_ = added_ = 0;
  if (requests_.capacity() > kMemoryKept)
    std::vector<Request>().swap(requests_);
  else
    requests_.clear();
  first_ = 0;
}

void ForwardedRequests::TakeAll(StringPool& pool,
                                FunctionRef<void(std::string_view bytes, Request request)> visit) {
  const std::string text = std::exchange(text_, {});
  const std::vector<Request> requests = std::exchange(requests_, {});
  size_t at = begin_;
  const size_t first = first_;
  Clear(pool);
  for (size_t i = first; i < requests.size(); ++i) {
    visit(std::string_view(text).substr(at, requests[i].bytes), requests[i]);
    at += requests[i].bytes;
  }
}

bool ForwardedRequests::AmendFront(size_t removed, std::string_view appended) {
  if (empty()) return false;
  Request& request = requests_[first_];
  const size_t kept_min = request.span_at == 0 ? 0 : request.span_at + kSpanDigits;
  if (!request.blocks || begin_ + request.bytes > sent_ || removed > request.bytes - kept_min)
    return false;
  text_.replace(begin_ + request.bytes - removed, removed, appended);
  for (size_t* const offset : {&request.bytes, &sent_, &added_})
    *offset += appended.size() - removed;
  return true;
}

void ForwardedRequests::UpdateSpans(int64_t now_us) {
  size_t at = begin_;
  for (size_t i = first_; i < requests_.size(); at += requests_[i++].bytes) {
    const Request& request = requests_[i];
    if (request.span_at == 0 || request.fate != Fate::kSend) continue;
    const int64_t span_ms = request.blocks
                                ? std::max<int64_t>((request.moment_us - now_us + 999) / 1000, 1)
                                : (now_us - request.moment_us) / 1000;
    text_.replace(at + request.span_at, kSpanDigits, fmt::format("{:0{}}", span_ms, kSpanDigits));
  }
}

void ForwardedRequests::Lose(bool none_executed, uint32_t primary,
                             FunctionRef<bool(std::string_view bytes)> has_stalled) {
  std::string rest;
  size_t at = begin_;
  for (size_t i = first_; i < requests_.size(); ++i) {
    Request& request = requests_[i];
    if (request.fate != Fate::kSend) continue;  // only requests to be resent keep their text
    const size_t end = at + request.bytes;
    // A request whose last byte was not sent cannot have been executed.
    const bool executed = !none_executed && end <= sent_;
    // A request that may have crashed a primary must not be sent to its successor.
    const bool may_be_fatal = ((request.lost_with != 0 && request.lost_with != primary) ||
                               has_stalled(std::string_view(text_).substr(at, request.bytes))) &&
                              !InjectBug(Bug::kResendsFatalRequest);
    if (executed) request.lost_with = primary;
    if (executed && (!request.repeatable || may_be_fatal))
      request.fate =
          request.closes_if_uncertain && !request.muted ? Fate::kClose : Fate::kUncertain;
    else if (request.watched)
      request.fate = Fate::kUnwatched;
    if (request.fate == Fate::kSend)
      rest.append(text_, at, request.bytes);
    else
      request.bytes = 0;
    at = end;
  }
  text_ = std::move(rest);
  begin_ = sent_ = 0;
  added_ = text_.size();
}

bool ForwardedRequests::AnyHas(Fate fate) const {
  return std::any_of(requests_.begin() + static_cast<std::ptrdiff_t>(first_), requests_.end(),
                     [fate](const Request& request) { return request.fate == fate; });
}

}  // namespace cloakroom
