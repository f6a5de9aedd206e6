#include "redis_compat/forwarding/client_route.h"

#include <algorithm>
#include <utility>

#include "redis_compat/forwarding/forwarding.h"

namespace cloakroom {

PrimaryChannel& ClientRoute::To(ShardId shard) {
  for (const auto& channel : channels_)
    if (channel->shard() == shard) return *channel;
  return *channels_.emplace_back(
      std::make_unique<PrimaryChannel>(forwarding_, connection_, *this, shard));
}

PrimaryChannel* ClientRoute::watching() const {
  for (const auto& channel : channels_)
    if (channel->watches()) return channel.get();
  return nullptr;
}

bool ClientRoute::idle() const {
  return gathering_ == nullptr && std::all_of(channels_.begin(), channels_.end(),
                                              [](const auto& channel) { return channel->idle(); });
}

size_t ClientRoute::unanswered() const {
  size_t count = gathering_ == nullptr ? 0 : 1;
  for (const auto& channel : channels_) count += channel->unanswered();
  return count;
}

bool ClientRoute::BeforeWait(bool is_here) {
  const SlotRouter& router = forwarding_.router();
  const auto is_home = [&router](const auto& channel) { return channel->shard() == router.home(); };
  if (!is_here && !router.has_many() && std::ranges::all_of(channels_, is_home)) {
    has_written_ = false;
    return true;  // the only primary sees all of the client's requests
  }
  if (!idle()) {
    ContinueAt(0);
    return false;
  }
  if (std::exchange(has_written_, false))
    for (const auto& channel : channels_) channel->ForgetToldLoss();
  WriteLoss of_gone = WriteLoss::kNone;
  for (const auto& channel : channels_)
    if (!router.Has(channel->shard()))
      of_gone = std::max(of_gone, std::exchange(channel->last_write().loss, WriteLoss::kNone));
  if (of_gone != WriteLoss::kNone) To(router.keyless()).AddLoss(of_gone);
  if (is_here && !router.has_many())
    for (const auto& channel : channels_) channel->HandBackWrites();
  return true;
}

uint32_t ClientRoute::TakeTicket(const PrimaryChannel& channel) {
  if (gathering_ != nullptr) return 0;  // the client gets one reply, and no other is under way
  if (tickets_.empty()) {
    const auto other = std::find_if(
        channels_.begin(), channels_.end(),
        [&channel](const auto& each) { return each.get() != &channel && !each->idle(); });
    if (other == channels_.end()) return 0;
    // So far all requests went there.
    first_ticket_ = 1;
    (*other)->SetTickets(first_ticket_);
    tickets_.resize((*other)->unanswered());
  }
  tickets_.emplace_back();
  return first_ticket_ + static_cast<uint32_t>(tickets_.size()) - 1;
}

void ClientRoute::GiveTickets(PrimaryChannel& channel) {
  if (!tickets_.empty() || gathering_ != nullptr) return;
  first_ticket_ = 1;
  channel.SetTickets(first_ticket_);
  tickets_.resize(channel.unanswered());
}

void ClientRoute::Restart(const ForwardedRequests::Request& request) {
  if (request.part != 0) return gathering_->Forget(request.part - 1);
  if (request.ticket != 0) tickets_[request.ticket - first_ticket_].text.clear();
}

std::string* ClientRoute::Early(uint32_t ticket) {
  if (ticket == 0) return nullptr;
  Ticket& its = tickets_[ticket - first_ticket_];
  return ticket == first_ticket_ && its.text.empty() ? nullptr : &its.text;
}

void ClientRoute::EndTicket(uint32_t ticket) {
  if (ticket == 0) return;
  Ticket& ended = tickets_[ticket - first_ticket_];
  ended.ended = true;
  early_bytes_ += ended.text.size();
  std::string& out = connection_.output.Writer(forwarding_.turn().replies().pool());
  while (!tickets_.empty() && tickets_.front().ended) {
    out += tickets_.front().text;
    early_bytes_ -= tickets_.front().text.size();
    tickets_.pop_front();
    ++first_ticket_;
  }
}

void ClientRoute::Report() {
  Turn& turn = forwarding_.turn();
  if (gathering_ != nullptr && connection_.queue != Connection::Queue::kClosed &&
      gathering_->received_bytes() > turn.replies().ReplyBytesMax(connection_))
    return turn.replies().CloseForReply(connection_, gathering_->received_bytes());
  if (gathering_ != nullptr && gathering_->done()) EndGathering();
  size_t bytes = 0;
  for (const auto& channel : channels_) bytes += channel->bytes();
  connection_.forwarded_bytes = bytes + early_bytes_;
  turn.replies().Answered(connection_, unanswered() <= continue_at_);
}

void ClientRoute::EndGathering() {
  const std::unique_ptr<Gathering> gathering = std::move(gathering_);
  if (forwarding_.GatherAgain(connection_, *gathering)) return;
  if (!gathering->silent())
    connection_.output.Writer(forwarding_.turn().replies().pool()) += gathering->Reply();
}

}  // namespace cloakroom
