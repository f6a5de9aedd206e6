#include "redis_compat/cluster/event_relay.h"

#include "redis_compat/command/cluster/cluster_settings.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr int64_t kListensUs = 4 * EventRelay::kAnnounceUs;
constexpr std::string_view kWantsLogins = "\x01";
// Events beyond this size in one iteration are dropped.
constexpr size_t kEventBytesMax = size_t{1} << 20;
static_assert(kEventBytesMax < kNodeMessageBytesMax);

void Append(std::string& out, std::string_view channel, std::string_view payload, bool sharded) {
  if (out.size() + channel.size() + payload.size() > kEventBytesMax) return;
  AppendVarint(out, sharded ? 1 : 0);
  AppendSized(out, channel);
  AppendSized(out, payload);
}

}  // namespace

void EventRelay::Announce(const Topology& newest, NodeId self, bool wants_logins) {
  const int64_t now_us = clock_.MonotonicUs();
  const bool is_due = announced_us_ == 0 || now_us - announced_us_ >= kAnnounceUs;
  const bool is_same = std::exchange(wants_logins_, wants_logins) == wants_logins;
  if (!is_due && is_same && version_ == newest.version) return;
  announced_us_ = now_us;
  version_ = newest.version;
  for (const TopologyShard& shard : newest.shards)
    if (shard.primary != kNoNode && shard.primary != self)
      post_(shard.primary, NodeMessageKind::kListens, wants_logins ? kWantsLogins : "");
}

void EventRelay::OnMessage(const NodeMessage& message, const Topology& newest) {
  if (message.kind == NodeMessageKind::kListens) {
    listeners_[message.from] = clock_.MonotonicUs() + kListensUs;
    if (message.payload == kWantsLogins) logins_until_us_ = listeners_[message.from];
  }
  const bool has_events = message.kind == NodeMessageKind::kShardEvents;
  if (!has_events && message.kind != NodeMessageKind::kKeyEvents) return;
  const bool is_hidden = has_events && kEventsOwn.IsOn(&newest) &&
                         newest.ShardWith(message.from) != newest.ShardWith(message.to);
  for (ByteReader in(message.payload); in.ok() && in.left() > 0;) {
    const bool sharded = in.Varint() != 0;
    const std::string_view channel = in.Sized();
    const std::string_view payload = in.Sized();
    const bool is_for_all = !is_hidden || channel.starts_with(kSessionChannel);
    if (in.ok())
      receive_(channel, payload, sharded, is_for_all ? Audience::kAll : Audience::kPlainClients);
  }
}

void EventRelay::Deliver(std::string_view channel, std::string_view payload) {
  Append(events_, channel, payload, false);
}

void EventRelay::Publish(std::string_view channel, std::string_view payload, bool sharded,
                         bool by_all_shards) {
  if (!any()) return;
  Append(all_messages_, channel, payload, sharded);
  if (!by_all_shards) Append(messages_, channel, payload, sharded);
}

void EventRelay::PublishFromReplica(const Topology& newest, NodeId self, std::string_view channel,
                                    std::string_view payload, bool sharded) {
  std::string message;
  Append(message, channel, payload, sharded);
  for (const TopologyNode& node : newest.nodes)
    if (node.id != self) post_(node.id, NodeMessageKind::kKeyEvents, message);
}

void EventRelay::Flush(const Topology& newest, NodeId self, const ReplicaAcks& acks) {
  const TopologyShard* const own = newest.ShardWith(self);
  if (!events_.empty()) held_.emplace_back(acks.session_change(), events_);
  for (; !held_.empty() && held_.front().first <= acks.read_index(); held_.pop_front())
    for (const auto& [node, until_us] : listeners_)
      post_(node, NodeMessageKind::kShardEvents, held_.front().second);
  for (const auto& [node, until_us] : listeners_) {
    if (all_messages_.empty()) continue;
    const TopologyShard* const its = newest.ShardWith(node);
    const std::string& missed =
        its == nullptr && own == newest.shards.data() ? all_messages_ : messages_;
    if (!missed.empty() && its != own) post_(node, NodeMessageKind::kKeyEvents, missed);
  }
  events_.clear();
  messages_.clear();
  all_messages_.clear();
  const int64_t now_us = listeners_.empty() ? 0 : clock_.MonotonicUs();
  std::erase_if(listeners_, [now_us](const auto& each) { return each.second < now_us; });
  if (logins_until_us_ < now_us) logins_until_us_ = 0;
  if (listeners_.empty()) held_.clear();
}

}  // namespace cloakroom
