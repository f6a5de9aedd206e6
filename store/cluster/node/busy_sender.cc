#include "store/cluster/node/busy_sender.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/failover/liveness.h"

namespace cloakroom {
namespace {

constexpr TimeMs kRepeatNoticeMs = 100;
// The minimum stall that justifies opening a connection to every node for busy notices.
constexpr TimeMs kOnDemandMs = 300;
// Connect later if no known request caused the stall. The cause may be overload, which many
// handshakes would prolong.
constexpr TimeMs kBystanderPerNodeMs = 25;
constexpr TimeMs kBystanderMaxMs = 1400;
constexpr int kConnectsPerMs = 2;
constexpr int64_t kReconnectIdleUs = 1'000'000;
constexpr int64_t kKeepOnDemandUs = 60'000'000;

}  // namespace

BusySender::BusySender(Clock& clock, SideLoop& loop, std::shared_ptr<LoopPulse> pulse)
    : clock_(clock),
      pulse_(std::move(pulse)),
      tls_(loop.scheduler()),
      env_{loop.scheduler(), loop.network(), tls_},
      timer_(loop.scheduler().MakeTimer([this] { Check(); })),
      queue_timer_(loop.scheduler().MakeTimer([this] { ConnectQueued(); })) {}

void BusySender::SetPlan(Plan plan) {
  DCHECK(plan.led.size() <= 1 && !plan.targets.contains(plan.self.node));
  // The watchdog thread must not share the main loop's duplicate guard.
  DCHECK(plan.self.namesakes == nullptr);
  std::erase_if(links_, [&](const auto& each) {
    const auto target = plan.targets.find(each.first);
    return target == plan.targets.end() ||
           target->second.address != plan_.targets.at(each.first).address;
  });
  plan_ = std::move(plan);
  plan_.self.namesakes = std::make_shared<DuplicateNodeGuard>(clock_, plan_.self.node);
  Check();
}

void BusySender::Check() {
  queued_.clear();
  const int64_t beat_us = pulse_->beat_us;
  const int64_t now_us = clock_.BootUs();
  const TimeMs busy_ms = (now_us - beat_us) / 1000;
  const bool stalls = busy_ms >= Liveness::kStallMs;
  timer_->Start(stalls ? kRepeatNoticeMs : Liveness::kStallMs - busy_ms);
  if (busy_ms > Liveness::kBusyMaxMs && !InjectBug(Bug::kBusyForever)) return links_.clear();
  if (stalls) stalled_us_ = now_us;
  const bool reconnects = stalls || now_us >= reconnect_us_;
  if (reconnects) reconnect_us_ = now_us + kReconnectIdleUs;
  std::erase_if(links_, [&](const auto& each) {
    const Mode mode = plan_.targets.at(each.first).mode;
    return (reconnects && each.second.is_lost()) ||
           (mode != Mode::kConnected && now_us - stalled_us_ > kKeepOnDemandUs);
  });
  const TimeMs bystander_ms =
      pulse_->running != 0 ? kOnDemandMs
                           : std::clamp<TimeMs>(std::ssize(plan_.targets) * kBystanderPerNodeMs,
                                                kOnDemandMs, kBystanderMaxMs);
  for (const auto& [node, target] : plan_.targets) {
    if (const auto link = links_.find(node); link != links_.end())
      Notify(node, link->second);
    else if (target.mode == Mode::kConnected ||
             (target.mode == Mode::kOnDemand && busy_ms >= kOnDemandMs))
      Connect(node);
    else if (target.mode == Mode::kQueued && busy_ms >= kOnDemandMs)
      queued_.push_front(node);
    else if (busy_ms >= bystander_ms)
      queued_.push_back(node);
  }
  ConnectQueued();
}

/// Opens a few queued connections. Many TLS handshakes at once would delay busy notices to voters.
void BusySender::ConnectQueued() {
  for (int count = 0; count < kConnectsPerMs && !queued_.empty(); ++count) {
    Connect(queued_.front());
    queued_.pop_front();
  }
  if (!queued_.empty()) queue_timer_->Start(1);
}

void BusySender::Connect(NodeId node) {
  const LinkHandshake::Target peer{plan_.targets.at(node).address, node, LinkUse::kNotices};
  Notify(node, links_.try_emplace(node, clock_, env_, plan_.self, peer).first->second);
}

void BusySender::Notify(NodeId node, NoticeLink& link) {
  const TimeMs busy_ms = (clock_.BootUs() - pulse_->beat_us) / 1000;
  link.Send(busy_ms < Liveness::kStallMs ? "" : NoticeFor(node));
}

std::string BusySender::NoticeFor(NodeId node) {
  const uint64_t request = pulse_->running;
  if (request != 0) pulse_->reported = request;
  const ShardMessage message{
      .kind = NodeMessageKind::kBusy, .run = plan_.run, .round = request, .shards = plan_.led};
  return EncodeNodeMessage({.kind = message.kind,
                            .cluster = plan_.self.cluster,
                            .from = plan_.self.node,
                            .to = node,
                            .payload = EncodeShardPayload(message)});
}

}  // namespace cloakroom
