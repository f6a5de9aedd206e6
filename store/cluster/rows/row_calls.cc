#include "store/cluster/rows/row_calls.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// A held slot is free again in a moment, but a full disk may stay so. So the pause doubles.
constexpr int64_t kPauseFirstUs = 2000;
constexpr int64_t kPauseMaxUs = 250'000;
// Only the answer to the newest request counts. So the wait doubles, until a slow disk fits in.
constexpr int64_t kPatienceFirstUs = 250'000;
constexpr int64_t kPatienceMaxUs = 8'000'000;
constexpr size_t kRequestsAStep = 1024;

}  // namespace

void RowCalls::Begin(const std::string& name, Call call) {
  Cancel(name);
  const int64_t delay_us = call.pauses_first ? kPauseFirstUs : 0;
  Schedule(calls_.emplace(name, Open{std::move(call), due_.end(), kPatienceFirstUs}).first,
           delay_us);
}

void RowCalls::Cancel(const std::string& name) {
  if (const auto open = calls_.find(name); open != calls_.end()) Erase(open);
}

void RowCalls::ForgetRequest(Open& open) {
  if (!InjectBug(Bug::kTakesOldAnswer)) asked_.erase(open.call.request.stamp.number);
}

RowCalls::Call RowCalls::Erase(Calls::iterator open) {
  ForgetRequest(open->second);
  due_.erase(open->second.due);
  return std::move(calls_.extract(open).mapped().call);
}

void RowCalls::Schedule(Calls::iterator open, int64_t delay_us) {
  Open& its = open->second;
  if (its.due != due_.end()) due_.erase(its.due);
  const int64_t due_us = context_.clock.MonotonicUs() + delay_us;
  its.due = due_.emplace(std::min(due_us, its.call.until_us.value_or(due_us)), &open->first);
}

void RowCalls::Pause(Calls::iterator open) {
  int64_t& pause_us = open->second.pause_us;
  pause_us = std::clamp(2 * pause_us, kPauseFirstUs, kPauseMaxUs);
  Schedule(open, pause_us);
}

void RowCalls::OnAnswers(std::vector<RowAnswer> answers) {
  std::ranges::move(answers, std::back_inserter(answers_));
}

void RowCalls::OnTopologyChanged() {
  asked_.clear();
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto open = next++;
    const std::optional<uint32_t> home = open->second.call.home;
    open->second.patience_us = kPatienceFirstUs;
    open->second.pause_us = 0;
    if (home && !context_.Owns(*home))
      Erase(open);
    else
      Schedule(open, 0);
  }
}

void RowCalls::Clear() {
  due_.clear();
  calls_.clear();
  asked_.clear();
  answers_.clear();
}

bool RowCalls::MayAct(const Call& call) const {
  return !call.home || (context_.Serves(*call.home) && context_.MayLog());
}

void RowCalls::HandOutAnswers() {
  for (const RowAnswer& answer : std::exchange(answers_, {})) {
    const auto asked = asked_.find(answer.stamp.number);
    // An earlier process of this node may have used the number, but not with this version.
    if (asked == asked_.end() || answer.stamp.version != context_.version) continue;
    const auto open = calls_.find(asked->second);
    asked_.erase(asked);
    if (open != calls_.end()) Take(open, answer);
  }
}

void RowCalls::Take(Calls::iterator open, const RowAnswer& answer) {
  const Call& call = open->second.call;
  if (answer.verdict == RowAnswer::Verdict::kLater || !MayAct(call)) {
    open->second.patience_us = std::max(open->second.patience_us / 2, kPatienceFirstUs);
    Pause(open);
  } else if (answer.verdict == RowAnswer::Verdict::kFull && !call.until_us) {
    call.answered(answer);
  } else {
    Erase(open).answered(answer);
  }
}

void RowCalls::MakeRequests() {
  for (size_t made = 0; made < kRequestsAStep && IsDue(0); ++made)
    Make(calls_.find(*due_.begin()->second));
}

void RowCalls::Make(Calls::iterator open) {
  Open& its = open->second;
  RowRequest& request = its.call.request;
  if (its.call.until_us.value_or(INT64_MAX) <= context_.clock.MonotonicUs()) {
    const bool is_unsent = request.verb == RowRequest::Verb::kTakeValue && !its.has_left;
    return Erase(open).answered(
        {is_unsent ? RowAnswer::Verdict::kUnsent : RowAnswer::Verdict::kSilent});
  }
  const uint32_t slot = request.slot();
  // A request for a held slot is not made yet: in a queue, a later command could overtake it.
  if (!MayAct(its.call) || context_.Owns(slot) != context_.Serves(slot)) return Pause(open);
  Schedule(open, its.patience_us);
  its.patience_us = std::min(2 * its.patience_us, kPatienceMaxUs);
  ForgetRequest(its);
  request.stamp = {context_.version, ++number_};
  if (context_.Owns(slot)) return Take(open, execute_(request));
  const NodeId primary = context_.peers.primary_of(slot);
  if (primary == kNoNode) return;
  asked_.emplace(number_, open->first);
  its.has_left = true;
  mail_.Send(primary, NodeMessageKind::kRowRequests, Encode(request),
             !request.only_asks() && !InjectBug(Bug::kSendsBeforeSafe));
}

}  // namespace cloakroom
