#include "redis_compat/cluster/subscriber_exchange.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr TimeMs kSubscribersAnswerMs = 200;  // how long a node may take to answer a request

}  // namespace

SubscriberExchange::SubscriberExchange(Parts parts, uint64_t run, KeyedHash hash)
    : parts_(std::move(parts)),
      hash_(hash),
      log_(run),
      broadcast_timer_(parts_.scheduler.MakeTimer([this] { Broadcast(); })),
      tick_timer_(parts_.scheduler.MakeTimer([this] { Tick(); })),
      refresh_timer_(parts_.scheduler.MakeTimer([this] {
        for (auto& [node, peer] : peers_) peer.is_overdue |= std::exchange(peer.is_awaited, false);
        TickSoon();
        EndRefreshIfAnswered();
      })) {
  parts_.local.set_on_count(std::bind_front(&SubscriberExchange::OnLocalChange, this));
}

void SubscriberExchange::OnTopologyChanged(const Topology& newest, NodeId self) {
  constexpr size_t kMemoryShare = 16;
  constexpr size_t kMemoryBytesMin = size_t{4} << 20;
  const TopologyShard* const own = newest.ShardWith(self);
  std::map<NodeId, Peer> before = std::exchange(peers_, {});
  memory_bytes_ = 0;
  for (const TopologyNode& node : newest.nodes) {
    if (node.id == self)
      memory_bytes_max_ = std::max((size_t{node.memory_mib} << 20) / kMemoryShare, kMemoryBytesMin);
    if (node.id == self) continue;
    peers_.insert(before.extract(node.id));
    Peer& peer = peers_.try_emplace(node.id, hash_).first->second;
    const TopologyShard* const shard = newest.ShardWith(node.id);
    peer.is_served_here = own == (shard != nullptr ? shard : newest.shards.data());
    memory_bytes_ += peer.table.memory_bytes();
  }
}

void SubscriberExchange::OnMessage(const NodeMessage& message) {
  ByteReader in(message.payload);
  if (message.kind == NodeMessageKind::kAskSubscribers) {
    std::string page;
    AppendVarint(page, in.Varint());
    log_.WritePage(log_.ReadPosition(in), page);
    if (in.ok()) parts_.post(message.from, NodeMessageKind::kSubscribers, page);
  } else if (message.kind == NodeMessageKind::kSubscribers) {
    if (const auto found = peers_.find(message.from); found != peers_.end())
      OnPage(message.from, found->second, in);
  }
}

// Sending this node's counts

void SubscriberExchange::OnLocalChange(Topic topic, std::string_view name, size_t subscribers) {
  log_.Append(topic, name, subscribers);
  names_max_ = std::max(names_max_, parts_.local.NameCount());
  BroadcastSoon();
  TickSoon();
}

void SubscriberExchange::RewriteLog() {
  log_.Rewrite([this] {
    for (const Topic topic : {Topic::kChannel, Topic::kPattern, Topic::kShard})
      parts_.local.ForEach(topic, [&](std::string_view name, size_t subscribers) {
        log_.Append(topic, name, subscribers);
      });
  });
  broadcast_offset_ = 0;
  names_max_ = parts_.local.NameCount();
}

void SubscriberExchange::BroadcastSoon() {
  if (std::exchange(is_broadcast_due_, true)) return;
  broadcast_timer_->Start(std::max<int64_t>(broadcast_us_ - parts_.clock.MonotonicUs(), 0) / 1000);
}

void SubscriberExchange::Broadcast() {
  constexpr int64_t kMessageUs = 1000;  // limits the rate to 1,000 messages a second
  constexpr int64_t kBurstUs = 200'000;
  // Peers fetch larger changes page by page, so that leases never queue behind much data.
  constexpr size_t kUnaskedBytesMax = size_t{8} << 10;
  is_broadcast_due_ = false;
  broadcast_us_ = std::max(broadcast_us_, parts_.clock.MonotonicUs() - kBurstUs) +
                  std::ssize(peers_) * kMessageUs;
  if (log_.needs_rewrite()) RewriteLog();
  const size_t offset = std::exchange(broadcast_offset_, log_.size());
  std::string page;
  AppendVarint(page, 0);
  log_.WritePage(log_.size() - offset <= kUnaskedBytesMax ? offset : log_.size(), page);
  for (const auto& [node, peer] : peers_) parts_.post(node, NodeMessageKind::kSubscribers, page);
}

// Receiving the counts of other nodes

void SubscriberExchange::Ask(NodeId node, Peer& peer) {
  peer.retry_us = parts_.clock.MonotonicUs() + kSubscribersAnswerMs * 1000;
  std::string request;
  AppendVarint(request, round_);
  peer.table.WritePosition(request);
  parts_.post(node, NodeMessageKind::kAskSubscribers, request);
}

void SubscriberExchange::OnPage(NodeId node, Peer& peer, ByteReader& in) {
  using enum SubscriptionTable::Outcome;
  const uint64_t round = in.Varint();
  const size_t others_bytes = memory_bytes_ - peer.table.memory_bytes();
  const auto outcome =
      peer.table.ReadPage(in, memory_bytes_max_ - std::min(others_bytes, memory_bytes_max_));
  memory_bytes_ = others_bytes + peer.table.memory_bytes();
  peer.ticks_since_contact = 0;
  TickSoon();
  if (outcome != kCurrent) {
    if (outcome == kAdvanced || parts_.clock.MonotonicUs() >= peer.retry_us) Ask(node, peer);
    return;
  }
  if (round == 0) return;
  peer.is_overdue = false;
  peer.retry_us = 0;
  if (round == round_ && std::exchange(peer.is_awaited, false)) EndRefreshIfAnswered();
}

JobId SubscriberExchange::Refresh() {
  if (peers_.empty() || InjectBug(Bug::kCountsWithoutRefresh)) return kNoJob;
  if (next_refresh_ == kNoJob) next_refresh_ = parts_.jobs.Begin();
  const JobId job = next_refresh_;
  if (refresh_ == kNoJob) BeginRefresh();
  return job;
}

void SubscriberExchange::BeginRefresh() {
  DCHECK(refresh_ == kNoJob && next_refresh_ != kNoJob);
  refresh_ = std::exchange(next_refresh_, kNoJob);
  ++round_;
  const int64_t now_us = parts_.clock.MonotonicUs();
  bool awaits_any = false;
  for (auto& [node, peer] : peers_) {
    peer.is_awaited = !peer.is_overdue;
    awaits_any |= peer.is_awaited;
    if (peer.is_awaited || now_us >= peer.retry_us) Ask(node, peer);
  }
  refresh_timer_->Start(awaits_any ? kSubscribersAnswerMs : 0);
}

void SubscriberExchange::EndRefreshIfAnswered() {
  if (std::ranges::any_of(peers_, [](const auto& each) { return each.second.is_awaited; })) return;
  refresh_timer_->Stop();
  parts_.jobs.End(std::exchange(refresh_, kNoJob), JobOutcome());
  parts_.scheduler.RequestIteration();
  if (next_refresh_ != kNoJob) BeginRefresh();
}

// Heartbeats and expiry

void SubscriberExchange::TickSoon() {
  constexpr TimeMs kHeartbeatMs = 1000;
  if (!std::exchange(is_tick_due_, true)) tick_timer_->Start(kHeartbeatMs);
}

void SubscriberExchange::Tick() {
  // Expiry counts ticks instead of time, so that a stall of this node expires no peer.
  constexpr int kExpiryTicks = 3;
  is_tick_due_ = false;
  if (log_.size() > 0) {
    // After many subscriptions have ended, rewrite their log to free memory and send peers less
    // data.
    if (parts_.local.NameCount() <= names_max_ / 2) RewriteLog();
    BroadcastSoon();
  }
  for (auto& [node, peer] : peers_) {
    if (!parts_.is_busy(node) && ++peer.ticks_since_contact == kExpiryTicks) {
      memory_bytes_ -= peer.table.memory_bytes();
      peer.table = SubscriptionTable(hash_);
    }
    if (peer.table.has_skipped_names() && memory_bytes_ < memory_bytes_max_ / 4 * 3)
      peer.table.Rewind();
    // Keep asking an overdue peer, so that the next refresh waits for it if it has recovered.
    if (peer.is_overdue) {
      Ask(node, peer);
      TickSoon();
    }
  }
  if (log_.size() > 0 || memory_bytes_ > 0) TickSoon();
}

// Queries about subscribers on other nodes

bool SubscriberExchange::is_incomplete() const {
  return std::ranges::any_of(
      peers_, [](const auto& each) { return each.second.table.has_skipped_names(); });
}

uint64_t SubscriberExchange::SubscribersOf(Topic topic, std::string_view name) const {
  uint64_t subscribers = 0;
  for (const auto& [node, peer] : peers_) subscribers += peer.table.SubscribersOf(topic, name);
  return subscribers;
}

void SubscriberExchange::ForEach(Topic topic,
                                 FunctionRef<void(std::string_view name)> visit) const {
  for (const auto& [node, peer] : peers_) peer.table.ForEach(topic, visit);
}

uint64_t SubscriberExchange::ReceiversOf(std::string_view channel, bool sharded,
                                         bool by_all_shards) const {
  uint64_t receivers = 0;
  for (const auto& [node, peer] : peers_)
    if (peer.table.memory_bytes() > 0 && (peer.is_served_here || !by_all_shards))
      receivers += peer.table.ReceiversOf(channel, sharded);
  return receivers;
}

}  // namespace cloakroom
