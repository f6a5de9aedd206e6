#include "store/cluster/rpc/rpc_transport.h"

namespace cloakroom {

void RpcTransport::OnMessage(const NodeMessage& message) {
  constexpr size_t kInboxMax = 32'768;  // Excess messages are dropped, and their senders retry.
  if (inbox_.size() >= kInboxMax || !handlers_.contains(message.kind)) return;
  inbox_.push_back({message.from, message.kind, std::string(message.payload), context_.NowUs()});
  dispatch_us_ = 0;
}

void RpcTransport::Dispatch(bool serves) {
  const int64_t now_us = context_.NowUs();
  if (inbox_.empty() || now_us < dispatch_us_) return;
  dispatch_us_ = now_us + 1000;
  for (Message& message : std::exchange(inbox_, {}))
    if (now_us - message.received_us < kOtherShardMs * 1000 &&
        !(serves && handlers_.at(message.kind)(message)))
      inbox_.push_back(std::move(message));
}

void RpcTransport::After(AckLevel level, std::function<void()> action) {
  held_.emplace(std::pair(level, context_.Await(level, SyncFor::kBackground)), std::move(action));
}

void RpcTransport::Send(NodeId to, NodeMessageKind kind, std::string payload, AckLevel level) {
  if (level != AckLevel::kMemory)
    return After(level, [this, to, kind, held = std::move(payload)]() mutable {
      Send(to, kind, std::move(held), AckLevel::kMemory);
    });
  if (to == context_.peers.node) return OnMessage({.kind = kind, .from = to, .payload = payload});
  // Only row messages have an encoding that supports batching.
  if (kind != NodeMessageKind::kRowRequests && kind != NodeMessageKind::kRowAnswers)
    return context_.peers.post(to, kind, payload);
  constexpr size_t kBatchBytes = 64 << 10;
  std::string& batch = batches_[{to, kind}];
  if (!batch.empty() && batch.size() + payload.size() > kBatchBytes)
    context_.peers.post(to, kind, std::exchange(batch, {}));
  batch += payload;
}

void RpcTransport::Flush() {
  for (auto next = held_.begin(); next != held_.end();) {
    if (const auto [level, record] = next->first; context_.shard.HasReached(level, record))
      held_.extract(next++).mapped()();
    else
      next = held_.upper_bound({level, UINT64_MAX});
  }
  for (const auto& [address, batch] : std::exchange(batches_, {}))
    context_.peers.post(address.first, address.second, batch);
}

}  // namespace cloakroom
