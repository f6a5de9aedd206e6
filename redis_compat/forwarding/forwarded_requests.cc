#include "redis_compat/forwarding/forwarded_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "redis_compat/command/login_age.h"
#include "redis_compat/resp/command_text.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

size_t ForwardedRequests::AppendWithSpan(std::string& bytes, Args args, size_t span_arg,
                                         TimeMs span_ms, std::string_view suffix) {
  const std::string span = fmt::format("{:0{}}{}", span_ms, kSpanDigits, suffix);
  size_t span_at = 0;
  bytes += fmt::format("*{}\r\n", args.size());
  for (size_t i = 0; i < args.size(); ++i) {
    AppendArg(bytes, i == span_arg ? span : args[i]);
    if (i == span_arg) span_at = bytes.size() - span.size() - 2;
  }
  return span_at;
}

void ForwardedRequests::AppendAged(std::string& bytes, const CommandSpec& spec, Args args,
                                   TimeMs received_ms, TimeMs now, std::vector<size_t>& spans) {
  const std::optional<LoginArgs> login = spec.login == nullptr ? std::nullopt : spec.login(args);
  if (!login || login->age_arg == 0 || received_ms == kNoDeadline)
    return AppendCommand(bytes, args.all());
  spans.push_back(
      AppendWithSpan(bytes, args, login->age_arg, login->age_ms + WaitedMs(received_ms, now)));
}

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
  // Only a request that will be sent has its text. UpdateSpans writes into it.
  DCHECK(request.fate != Fate::kSend || request.spans.empty() ||
         request.spans.back() + kSpanDigits <= request.bytes);
  requests_.push_back(std::move(request));
  are_executed_ = false;
}

void ForwardedRequests::Pop(StringPool& pool) {
  CHECK(!empty());
  begin_ += requests_[first_].bytes;
  ++first_;
  DCHECK(empty() ? begin_ == added_ : begin_ <= added_);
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

void ForwardedRequests::TakeAll(
    StringPool& pool, FunctionRef<void(std::string_view bytes, const Request& request)> visit) {
  DCHECK(!any_sent());  // a request that may be running must not go to a second primary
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
  const size_t kept_min = request.spans.empty() ? 0 : request.spans.back() + kSpanDigits;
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
    Request& request = requests_[i];
    if (request.spans.empty() || request.fate != Fate::kSend) continue;
    const int64_t passed_ms = (now_us - request.spans_us) / 1000;
    request.spans_us += passed_ms * 1000;
    for (const size_t offset : request.spans) {
      DCHECK(offset + kSpanDigits <= request.bytes);
      char* const digits = &text_[at + offset];
      int64_t span_ms = 0;
      std::from_chars(digits, digits + kSpanDigits, span_ms);
      span_ms = request.blocks ? std::max<int64_t>(span_ms - passed_ms, 1) : span_ms + passed_ms;
      fmt::format_to_n(digits, kSpanDigits, "{:0{}}", span_ms, kSpanDigits);
    }
  }
}

void ForwardedRequests::Lose(bool none_executed, uint32_t primary,
                             FunctionRef<bool(std::string_view bytes)> has_stalled) {
  are_executed_ = false;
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
  DCHECK(at == added_);  // the requests cover the text without a gap
  text_ = std::move(rest);
  begin_ = sent_ = 0;
  added_ = text_.size();
}

bool ForwardedRequests::AnyHas(Fate fate) const {
  return std::any_of(requests_.begin() + static_cast<std::ptrdiff_t>(first_), requests_.end(),
                     [fate](const Request& request) { return request.fate == fate; });
}

}  // namespace cloakroom
