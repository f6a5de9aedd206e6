#include "store/cluster/rpc/remote_calls.h"

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// Retries back off exponentially: a migrating slot is blocked briefly, but a disk may stay full.
constexpr int64_t kPauseFirstUs = 2000;
constexpr size_t kRequestsAStep = 1024;

}  // namespace

void RemoteCalls::Start(const std::string& name, Call call) {
  DCHECK(!call.until_us || call.on_timeout);
  Cancel(name);
  const auto open = calls_.emplace(name, Open{std::move(call), due_.end()}).first;
  Schedule(open, open->second.call.pauses_first ? kPauseFirstUs : 0);
}

void RemoteCalls::Cancel(const std::string& name) {
  if (const auto open = calls_.find(name); open != calls_.end()) Extract(open);
}

RemoteCalls::Calls::node_type RemoteCalls::Extract(Calls::iterator open) {
  if (!InjectBug(Bug::kTakesOldAnswer)) names_.erase(open->second.number);
  due_.erase(std::exchange(open->second.due, due_.end()));
  return calls_.extract(open);
}

void RemoteCalls::Renumber(Calls::iterator open) {
  names_.erase(std::exchange(open->second.number, ++number_));
  names_.emplace(number_, open->first);
  open->second.reply.reset();
}

void RemoteCalls::Schedule(Calls::iterator open, int64_t delay_us) {
  Open& its = open->second;
  if (its.due != due_.end()) due_.erase(its.due);
  const int64_t due_us = context_.NowUs() + delay_us;
  its.due = due_.emplace(std::min(due_us, its.call.until_us.value_or(due_us)), &open->first);
}

void RemoteCalls::Pause(Calls::iterator open) {
  int64_t& pause_us = open->second.pause_us;
  pause_us = std::clamp(2 * pause_us, kPauseFirstUs, kRetryFirstUs);
  Schedule(open, pause_us);
}

void RemoteCalls::OnTopologyChanged() {
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto open = next++;
    Open& its = open->second;
    its.retry_us = kRetryFirstUs;
    its.pause_us = 0;
    if (its.call.execute_here) Renumber(open);
    Schedule(open, 0);
    if (its.call.owner_slot && !context_.Owns(*its.call.owner_slot)) Extract(open);
  }
}

bool RemoteCalls::HasTimedOut(std::optional<uint32_t> slot, TimeMs since_ms) const {
  return std::ranges::any_of(timed_out_ms_, [&](const auto& each) {
    return each.second > since_ms && (!slot || each.first == context_.PrimaryOf(*slot));
  });
}

void RemoteCalls::Clear() {
  timed_out_ms_.clear();
  due_.clear();
  calls_.clear();
  names_.clear();
}

void RemoteCalls::OnReply(NodeMessageKind kind, uint64_t number, std::string reply) {
  const auto name = names_.find(number);
  const auto open = name == names_.end() ? calls_.end() : calls_.find(name->second);
  if (open == calls_.end() || open->second.call.kind != kind || open->second.reply) return;
  open->second.reply = std::move(reply);
  if (!timed_out_ms_.empty()) timed_out_ms_.erase(context_.PrimaryOf(open->second.call.slot));
  Advance(open);
}

void RemoteCalls::Deliver(Calls::iterator open, const std::string& reply) {
  Calls::node_type node = Extract(open);
  const CallStatus status = node.mapped().call.on_reply(reply);
  if (status == CallStatus::kDone) return;
  DCHECK(!calls_.contains(node.key()));
  open = calls_.insert(std::move(node)).position;
  Renumber(open);
  const int64_t last_us = std::max(open->second.retry_us / 2, kRetryFirstUs);
  if (status == CallStatus::kPending) return Schedule(open, last_us);
  open->second.retry_us = last_us;
  Pause(open);
}

void RemoteCalls::Step() {
  for (size_t made = 0; made < kRequestsAStep && IsDue(0); ++made)
    Advance(calls_.find(*due_.begin()->second));
}

void RemoteCalls::Advance(Calls::iterator open) {
  Open& its = open->second;
  const Call& call = its.call;
  const bool may_act =
      !call.owner_slot || (context_.Serves(*call.owner_slot) && context_.MayLog(0, LogUse::kBegun));
  if (its.reply && may_act) return Deliver(open, *its.reply);
  if (call.until_us.value_or(INT64_MAX) <= context_.NowUs()) {
    if (context_.peers.topology && !context_.Owns(call.slot))
      timed_out_ms_[context_.PrimaryOf(call.slot)] = context_.shard.steady();
    return Extract(open).mapped().call.on_timeout(its.was_sent);
  }
  // An ordered request is not queued while migration blocks its slot, because a later command could
  // overtake it.
  const bool is_local = call.execute_here && context_.Owns(call.slot);
  if (!may_act || (is_local && !context_.Serves(call.slot))) return Pause(open);
  Schedule(open, its.retry_us);
  its.retry_us = std::min(2 * its.retry_us, call.retry_max_us);
  if (is_local) return Deliver(open, call.execute_here());
  if (call.execute_here || its.number == 0) Renumber(open);
  const NodeId primary = context_.PrimaryOf(call.slot);
  if (primary == kNoNode) return;
  its.was_sent = true;
  transport_.After(call.send_after, [this, primary, name = open->first, number = its.number] {
    const auto found = calls_.find(name);
    if (found == calls_.end() || found->second.number != number) return;
    const Call& ready = found->second.call;
    transport_.Send(primary, ready.kind, ready.payload(number), AckLevel::kMemory);
  });
}

}  // namespace cloakroom
