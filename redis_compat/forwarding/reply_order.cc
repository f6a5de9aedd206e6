#include "redis_compat/forwarding/reply_order.h"

#include <algorithm>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/dispatch/reply_memory.h"
#include "redis_compat/forwarding/loopback.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// The memory that a gathered reply needs, in multiples of its size.
// The buffer budget must cover string growth and the merged copy.
constexpr size_t kGatherFactor = 3;
// Merging replies also needs an index of their elements, which the process's memory limit must
// cover.
constexpr size_t kMergeFactor = 5;

/// Whether a merged reply is UNCERTAIN, or a PARTIAL error that quotes a shard's UNCERTAIN.
bool ReportsUncertain(std::string_view reply) {
  return reply.starts_with("-UNCERTAIN") ||
         (reply.starts_with("-PARTIAL") && reply.find(": UNCERTAIN") != std::string_view::npos);
}

}  // namespace

bool ReplyOrder::idle() const {
  return gathering_ == nullptr &&
         std::all_of(channels_.begin(), channels_.end(),
                     [](const ForwardedRequests* channel) { return channel->empty(); });
}

bool ReplyOrder::all_executed() const {
  return gathering_ == nullptr && std::ranges::all_of(channels_, &ForwardedRequests::are_executed);
}

size_t ReplyOrder::unanswered() const {
  size_t count = gathering_ == nullptr ? 0 : 1;
  for (const ForwardedRequests* channel : channels_) count += channel->size();
  return count;
}

bool ReplyOrder::IsAbandoned() const {
  constexpr TimeMs kPromptMs = 100;
  return connection_.peer_ended &&
         context_.shard.steady() - connection_.client.usage.last_active_ms > kPromptMs;
}

bool ReplyOrder::Admit(bool alone) {
  if ((alone || last_is_alone_ || holds_pushes_ || gathering_ != nullptr) && !idle()) {
    ContinueAt(0);
    return false;
  }
  last_is_alone_ = alone;
  return true;
}

void ReplyOrder::RecordRefusal() {
  constexpr TimeMs kNextPartMs = 200;  // the time until a client sends more of its backlog
  refused_ms_ = context_.shard.steady();
  // The server may read faster than the client sends, so a backlog ends only with a pause.
  if (!connection_.reading() || refused_ms_ < backlog_until_ms_)
    backlog_until_ms_ = refused_ms_ + kNextPartMs;
}

TimeMs ReplyOrder::WaitedBehindMs(ShardId shard) const {
  constexpr TimeMs kPromptMs = 1000;
  if (InjectBug(Bug::kPipelineWaitsSerially)) return 0;
  const TimeMs now = context_.shard.steady();
  const TimeMs received_ms = connection_.client.received_ms;
  if (refused_ms_ != 0 && now - refused_ms_ < kPrimaryWaitMs) [[unlikely]] {
    if (received_ms < backlog_until_ms_) return kPrimaryWaitMs;
    if (received_ms <= refused_ms_) return now - received_ms;
  }
  if (received_ms > now - kPromptMs) [[likely]]
    return 0;
  return std::min(now - received_ms, context_.primaries.UnreachableMs(shard));
}

bool ReplyOrder::HoldsPushes(bool has_partial_reply) {
  const Tracker* const tracker = TrackerOf(connection_.client);
  // A command that may block forever must not delay invalidations.
  const bool may_pass =
      tracker == nullptr || idle() || InjectBug(Bug::kInvalidationOvertakes) ||
      ((tracker->last_forwarded == Tracker::Request::kWait || connection_.client.is_blocked()) &&
       (gathering_ != nullptr || unanswered() == 1));
  return holds_pushes_ = has_partial_reply || !may_pass;
}

bool ReplyOrder::FollowsOnly(const ForwardedRequests& channel) const {
  return tickets_.empty() && unanswered() == channel.size();
}

uint32_t ReplyOrder::TakeTicket(const ForwardedRequests& channel) {
  // A multi-shard request is the only request in flight, so it needs no ticket to order its reply.
  if (gathering_ != nullptr) return 0;
  if (tickets_.empty()) {
    const auto other = std::find_if(
        channels_.begin(), channels_.end(),
        [&channel](const ForwardedRequests* each) { return each != &channel && !each->empty(); });
    if (other == channels_.end()) return 0;
    // The client now uses a second channel, so its earlier requests also need ordering tickets.
    first_ticket_ = 1;
    (*other)->SetTickets(first_ticket_);
    tickets_.resize((*other)->size());
  }
  tickets_.emplace_back();
  return first_ticket_ + static_cast<uint32_t>(tickets_.size()) - 1;
}

void ReplyOrder::GiveTickets(ForwardedRequests& channel) {
  if (!tickets_.empty() || gathering_ != nullptr) return;
  first_ticket_ = 1;
  channel.SetTickets(first_ticket_);
  tickets_.resize(channel.size());
}

/// The buffer of a ticket that was issued and has not ended.
ReplyOrder::Ticket& ReplyOrder::OpenTicket(uint32_t ticket) {
  DCHECK(ticket - first_ticket_ < tickets_.size() && !tickets_[ticket - first_ticket_].ended);
  return tickets_[ticket - first_ticket_];
}

void ReplyOrder::Restart(const ForwardedRequests::Request& request) {
  if (request.part != 0) return gathering_->Forget(request.part - 1);
  if (request.ticket != 0)
    early_bytes_ -= std::exchange(OpenTicket(request.ticket).text, {}).size();
}

bool ReplyOrder::KeepEarly(uint32_t ticket, std::string_view piece) {
  if (ticket == 0) return false;
  Ticket& its = OpenTicket(ticket);
  if (ticket == first_ticket_ && its.text.empty()) return false;
  its.text += piece;
  early_bytes_ += piece.size();
  return true;
}

std::string ReplyOrder::TakeDue(uint32_t ticket) {
  if (ticket != first_ticket_ || tickets_.front().text.size() < BufferBudget::kSmallBytes)
    return {};
  early_bytes_ -= tickets_.front().text.size();
  return std::exchange(tickets_.front().text, {});
}

size_t ReplyOrder::EarlyBytesFor(const ForwardedRequests& channel) const {
  const auto is_awaited = [&](const ForwardedRequests* other) {
    return other != &channel && !other->empty() && other->front().ticket == first_ticket_;
  };
  return early_bytes_ > 0 && std::ranges::any_of(channels_, is_awaited) ? early_bytes_ : 0;
}

void ReplyOrder::EndTicket(uint32_t ticket) {
  if (ticket == 0) return;
  OpenTicket(ticket).ended = true;
  std::string& out = connection_.output.Writer(context_.iteration.replies().pool());
  while (!tickets_.empty() && tickets_.front().ended) {
    out += tickets_.front().text;
    early_bytes_ -= tickets_.front().text.size();
    tickets_.pop_front();
    ++first_ticket_;
  }
  DCHECK(!tickets_.empty() || early_bytes_ == 0);
}

/// Whether this read must release its memory in favor of the oldest read. Otherwise incomplete
/// reads could fill the budget and deadlock.
bool ReplyOrder::MustYield() const {
  return gives_up_ms_ != 0 && context_.large_reads.front() != &connection_ && !gathering_->done() &&
         gathering_->kept_bytes() > BufferBudget::kSmallBytes &&
         context_.iteration.client_memory().budget().CapacityWithin(2) == 0;
}

/// Accounts for the buffered replies, and drops them if they exceed the budget. Returns false if
/// the client was disconnected.
bool ReplyOrder::KeepWithinBudget(size_t partial_bytes) {
  const size_t whole = partial_bytes + (gathering_ == nullptr ? 0 : gathering_->kept_bytes());
  connection_.gathered_bytes = 2 * (whole + early_bytes_);  // strings double as they grow
  // Backpressure bounds early replies, unless requests were rerouted.
  const bool piles_up =
      early_bytes_ > ReplyWriter::kOutputEnough + 2 * channels_.size() * Loopback::kWindowBytes;
  if (whole <= BufferBudget::kSmallBytes && !piles_up) return true;
  ClientMemory& memory = context_.iteration.client_memory();
  memory.Count(connection_);
  const size_t peak = kMergeFactor * (whole + early_bytes_);
  BufferBudget& budget = memory.budget();
  if (peak >= budget.HardCapacity()) budget.Measure();
  if (read_.size() > 0 && gives_up_ms_ == 0 && budget.limited()) {
    gives_up_ms_ = context_.shard.steady() + kReplyMemoryWaitMs;
    context_.large_reads.push_back(&connection_);
  }
  if (connection_.queue == Connection::Queue::kClosed ||
      (!MustYield() && whole < budget.BurstCapacityFor(connection_.client) &&
       peak < budget.HardCapacity() && (!piles_up || budget.CapacityWithin(3) > 0)))
    return true;
  if (gathering_ == nullptr || read_.size() == 0) {
    context_.iteration.replies().CloseForReply(connection_, whole + early_bytes_);
    return false;
  }
  gathering_->Abandon();
  connection_.gathered_bytes = 0;
  memory.Count(connection_);
  return true;
}

void ReplyOrder::Report(size_t partial_bytes) {
  ReplyWriter& replies = context_.iteration.replies();
  if (gathering_ != nullptr && connection_.queue != Connection::Queue::kClosed &&
      gathering_->kept_bytes() > replies.ReplyBytesMax(connection_))
    return replies.CloseForReply(connection_, gathering_->received_bytes());
  if (!KeepWithinBudget(partial_bytes)) return;
  if (gathering_ != nullptr && gathering_->done() && !AwaitCapacity()) EndGathering();
  size_t bytes = 0;
  for (const ForwardedRequests* channel : channels_) {
    bytes += channel->bytes();
    // Count the replies that a paused channel may buffer, up to its flow-control window.
    if (!channel->empty() &&
        connection_.PendingBytes() + early_bytes_ >= ReplyWriter::kOutputUnchecked)
      connection_.gathered_bytes += Loopback::kWindowBytes;
  }
  // A read that waits for memory counts as unanswered, unless its channel has been closed.
  if (gathering_ != nullptr && (bytes > 0 || gathering_->done())) bytes += read_.memory_bytes();
  connection_.forwarded_bytes = bytes;
  ClientState& client = connection_.client;
  if (client.wait.pop_stage() >= Wait::Pop::kForwarded && idle()) {
    client.wait.End();
    client.usage.last_active_ms = context_.shard.steady();
  }
  if (std::exchange(holds_pushes_, false)) context_.tracking.invalidations().Deliver(client);
  replies.Answered(connection_,
                   unanswered() <= continue_at_ || (continues_if_executed_ && all_executed()));
}

/// Whether the finished gathering was abandoned, and waits for memory that other clients hold.
bool ReplyOrder::AwaitCapacity() {
  constexpr int kRepeatsMax = 3;
  if (!gathering_->is_abandoned() || repeats_ == kRepeatsMax) return false;
  BufferBudget& budget = context_.iteration.client_memory().budget();
  const size_t bytes = gathering_->received_bytes();
  if (kGatherFactor * bytes >= budget.Capacity(0) ||
      kMergeFactor * bytes >= budget.HardCapacity() + budget.used())
    return false;
  return context_.shard.steady() < gives_up_ms_;
}

void ReplyOrder::RepeatRead(FunctionRef<void(const Command&, Args, bool)> ask) {
  DCHECK(gathering_ != nullptr && read_.size() > 0 && gives_up_ms_ != 0);
  if (MustYield()) return Report();
  if (!gathering_->done()) return;
  if (!AwaitCapacity()) return Report();
  if (context_.large_reads.front() != &connection_) return;
  BufferBudget& budget = context_.iteration.client_memory().budget();
  const size_t bytes = gathering_->received_bytes();
  if (kGatherFactor * bytes >= budget.BurstCapacityFor(connection_.client) ||
      kMergeFactor * bytes >= budget.HardCapacity())
    return budget.RecordShortage();
  ++repeats_;
  const bool muted = std::exchange(gathering_, nullptr)->muted();
  read_.ForEach([&](const Command& command, Args args) { ask(command, args, muted); });
}

void ReplyOrder::EndGathering() {
  const std::unique_ptr<Gathering> gathering = std::move(gathering_);
  connection_.gathered_bytes = 0;
  std::optional<std::string> reply;
  if (gathering->is_abandoned())
    AppendError(reply.emplace(), gives_up_ms_ != 0 && context_.shard.steady() >= gives_up_ms_
                                     ? ReplyCrowdedOut()
                                     : ReplyTooLarge());
  else
    reply = context_.conclude(connection_, *gathering);
  DCHECK(reply.has_value() == (gathering_ == nullptr));  // either a reply or another round
  if (!reply) return;
  read_ = MultiQueue();
  repeats_ = 0;
  if (std::exchange(gives_up_ms_, 0) != 0) std::erase(context_.large_reads, &connection_);
  if (gathering->muted()) return;
  if (closes_if_uncertain_ && ReportsUncertain(*reply))
    return context_.iteration.replies().CloseAfterReply(connection_);
  if (reply->starts_with('-') && !gathering->WasSentByShard(*reply))
    context_.meter.CountError(*reply);
  std::string& out = connection_.output.Writer(context_.iteration.replies().pool());
  if (out.empty() && reply->size() > out.capacity())
    out.swap(*reply);
  else
    out += *reply;
}

}  // namespace cloakroom
