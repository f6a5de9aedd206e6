#include "store/cluster/node/primary_link.h"

#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr TimeMs kReconnectMs = 50;
constexpr TimeMs kFarewellMs = 2000;
// On a slow network, the first probe of a primary may be answered this long after a handshake.
constexpr TimeMs kNewMs = 500;

}  // namespace

PrimaryLink::PrimaryLink(Scheduler& scheduler, NodeLinks& links, Events events)
    : scheduler_(scheduler),
      links_(links),
      events_(std::move(events)),
      retry_(scheduler.MakeTimer([this] { Connect(); })),
      farewell_(scheduler.MakeTimer([this] { former_.reset(); })),
      aging_(scheduler.MakeTimer([this] { is_new_ = false; })) {}

void PrimaryLink::SetPrimary(NodeId node, const PeerAddress& address) {
  DCHECK(node != links_.identity().node);  // a node never forwards to itself
  if (node == node_ && address == address_) return;
  node_ = node;
  address_ = address;
  Retire();
  if (node_ != kNoNode && is_needed_) Connect();
}

void PrimaryLink::SetEpoch(ShardId shard, uint64_t epoch) {
  DCHECK(!label_ || label_->shard == shard);
  label_ = {.run = links_.identity().run, .shard = shard, .epoch = epoch};
  SendLabel();
}

/// A request is retried only on a new channel. All channels of the previous connection are
/// abandoned together, so that connection is fenced before any of its requests is retried.
void PrimaryLink::SendLabel() {
  if (!label_ || channels_ == nullptr) return;
  label_->number = made_;
  label_->draining = former_ != nullptr && former_->channels() > 0 ? former_number_ : 0;
  DCHECK(label_->draining < label_->number);  // the primary fences links with lower numbers
  channels_->SetLabel(*label_);
}

void PrimaryLink::KeepConnected() {
  if (!std::exchange(is_needed_, true) && node_ != kNoNode) Connect();
}

bool PrimaryLink::TakeUsed() { return channels_ ? channels_->TakeUsed() : is_needed_; }

/// Stops opening channels on the current connection.
void PrimaryLink::Retire() {
  detour_.reset();
  retry_->Stop();
  connecting_.reset();
  returning_.reset();
  if (channels_ == nullptr) return;
  former_number_ = made_++;
  former_ = std::move(channels_);
  farewell_->Start(kFarewellMs);
}

void PrimaryLink::SetDetour(const PeerAddress& via) {
  // If no client needs the link yet, remember the indirect route to the primary for later.
  if (!is_needed_ && node_ != kNoNode) detour_ = via;
  if (detour_ || node_ == kNoNode || (is_new_ && channels_ != nullptr)) return;
  Log(LogLevel::kWarning,
      "The primary {}:{} cannot be reached from here. Clients are forwarded through {}:{}",
      address_.host, address_.port, via.host, via.port);
  detour_ = via;
  retry_->Stop();
  channels_.reset();
  Connect();
}

void PrimaryLink::Abandon() {
  if (InjectBug(Bug::kWaitsWhenCutOff) || channels_ == nullptr || detour_) return;
  if (!std::exchange(is_abandoned_, true)) Lost("neither it nor a quorum answers");
}

void PrimaryLink::TryDirect() {
  is_abandoned_ = false;
  if (!is_needed_) detour_.reset();
  if (!detour_ || returning_ != nullptr || InjectBug(Bug::kStaysOnDetour)) return;
  returning_ = links_.Open(address_, node_, LinkUse::kCommands, [this](Result<StreamPtr> stream) {
    const ConnectingPtr ended = std::move(returning_);
    if (!stream) return;
    Log(LogLevel::kNotice, "The primary {}:{} is directly reachable again", address_.host,
        address_.port);
    Retire();
    events_.returned();
    Connected(std::move(stream));
  });
}

void PrimaryLink::Connect() {
  // New clients use only one connection to the primary.
  DCHECK(node_ != kNoNode && channels_ == nullptr);
  auto done = [this](Result<StreamPtr> stream) { Connected(std::move(stream)); };
  connecting_ = detour_
                    ? links_.Open(*detour_, InjectBug(Bug::kDetourHasNoTarget) ? kNoNode : node_,
                                  LinkUse::kForPrimary, std::move(done))
                    : links_.Open(address_, node_, LinkUse::kCommands, std::move(done));
}

void PrimaryLink::Connected(Result<StreamPtr> stream) {
  DCHECK(node_ != kNoNode && channels_ == nullptr);  // an abandoned attempt never completes
  const ConnectingPtr ended = std::move(connecting_);
  if (!stream) return Lost(stream.error().message);
  last_error_.clear();
  is_new_ = true;
  aging_->Start(kNewMs);
  channels_ = Over(*std::move(stream));
  SendLabel();
  events_.up();
}

StreamMultiplexerPtr PrimaryLink::Over(StreamPtr stream) {
  return StreamMultiplexer::Over(
      scheduler_, std::move(stream),
      {.accepted = [](const LinkChannelPtr& /*channel*/, std::string_view /*greeting*/) {},
       .broken =
           [this, number = ++made_](const std::string& reason) {
             // Ignore the loss of a connection to a former primary.
             if (number == made_) Lost(reason);
           }});
}

void PrimaryLink::Lost(const std::string& reason) {
  if (reason != last_error_)
    Log(LogLevel::kWarning, "Clients cannot be forwarded to the primary {}:{}: {}", address_.host,
        address_.port, reason);
  last_error_ = reason;
  detour_.reset();
  returning_.reset();
  channels_.reset();
  if (node_ != kNoNode) retry_->Start(kReconnectMs);
}

StreamPtr PrimaryLink::Open(std::string_view greeting) {
  KeepConnected();
  SendLabel();
  return channels_ ? channels_->Open(greeting) : nullptr;
}

}  // namespace cloakroom
