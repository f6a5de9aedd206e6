#include "redis_compat/forwarding/reply_order.h"

#include <algorithm>

namespace cloakroom {

bool ReplyOrder::idle() const {
  return gathering_ == nullptr &&
         std::all_of(channels_.begin(), channels_.end(),
                     [](const ForwardedRequests* channel) { return channel->empty(); });
}

size_t ReplyOrder::unanswered() const {
  size_t count = gathering_ == nullptr ? 0 : 1;
  for (const ForwardedRequests* channel : channels_) count += channel->size();
  return count;
}

bool ReplyOrder::Admit(bool alone) {
  if ((alone || last_is_alone_ || gathering_ != nullptr) && !idle()) {
    ContinueAt(0);
    return false;
  }
  last_is_alone_ = alone;
  return true;
}

uint32_t ReplyOrder::TakeTicket(const ForwardedRequests& channel) {
  if (gathering_ != nullptr) return 0;  // the client gets one reply, and no other is under way
  if (tickets_.empty()) {
    const auto other = std::find_if(
        channels_.begin(), channels_.end(),
        [&channel](const ForwardedRequests* each) { return each != &channel && !each->empty(); });
    if (other == channels_.end()) return 0;
    // So far all requests went there.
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

void ReplyOrder::Restart(const ForwardedRequests::Request& request) {
  if (request.part != 0) return gathering_->Forget(request.part - 1);
  if (request.ticket != 0) tickets_[request.ticket - first_ticket_].text.clear();
}

std::string* ReplyOrder::Early(uint32_t ticket) {
  if (ticket == 0) return nullptr;
  Ticket& its = tickets_[ticket - first_ticket_];
  return ticket == first_ticket_ && its.text.empty() ? nullptr : &its.text;
}

void ReplyOrder::EndTicket(uint32_t ticket) {
  if (ticket == 0) return;
  Ticket& ended = tickets_[ticket - first_ticket_];
  ended.ended = true;
  early_bytes_ += ended.text.size();
  std::string& out = connection_.output.Writer(context_.turn.replies().pool());
  while (!tickets_.empty() && tickets_.front().ended) {
    out += tickets_.front().text;
    early_bytes_ -= tickets_.front().text.size();
    tickets_.pop_front();
    ++first_ticket_;
  }
}

void ReplyOrder::Report() {
  ReplyWriter& replies = context_.turn.replies();
  if (gathering_ != nullptr && connection_.queue != Connection::Queue::kClosed &&
      gathering_->received_bytes() > replies.ReplyBytesMax(connection_))
    return replies.CloseForReply(connection_, gathering_->received_bytes());
  if (gathering_ != nullptr && gathering_->done()) EndGathering();
  size_t bytes = 0;
  for (const ForwardedRequests* channel : channels_) bytes += channel->bytes();
  connection_.forwarded_bytes = bytes + early_bytes_;
  ClientState& client = connection_.client;
  if (client.wait.pop_stage() >= Wait::Pop::kForwarded && idle()) {
    client.wait.End();
    client.last_active_ms = context_.shard.steady();
  }
  replies.Answered(connection_, unanswered() <= continue_at_);
}

void ReplyOrder::EndGathering() {
  const std::unique_ptr<Gathering> gathering = std::move(gathering_);
  const std::optional<std::string> reply = context_.conclude(connection_, *gathering);
  if (reply && !gathering->silent())
    connection_.output.Writer(context_.turn.replies().pool()) += *reply;
}

}  // namespace cloakroom
