#include "store/cluster/rows/shard_rows.h"

#include <utility>

namespace cloakroom {

ShardRows::ShardRows(ShardRpc& rpc)
    : context_(rpc),
      calls_(context_, [this](const RowRequest& request) { return inbox_.Execute(request); }),
      outbox_(context_, calls_, [this](const RowName& name) { return claims_.IsClaimed(name); }) {}

void ShardRows::EndCommand(uint64_t client) {
  claims_.EndCommand(client);
  lookups_.EndCommand(client);
  outgoing_.EndCommand(client);
  skipper_.EndCommand(client);
  scans_.erase(client);
  // A command that failed need not wait for its changes to reach other shards.
  static_cast<void>(outbox_.TakeDelivery());
}

void ShardRows::OnTopologyChanged(const Topology& newest) {
  if (std::exchange(cluster_, newest.cluster) != newest.cluster) inbox_.ForgetFence();
  skipper_.OnTopologyChanged(newest);
  if (std::exchange(context_.version, newest.version) == newest.version || !serves_) return;
  claims_.OnTopologyChanged();
  lookups_.OnTopologyChanged();
  context_.calls.OnTopologyChanged();
  outbox_.Rescan();
  outgoing_.Rescan();
}

void ShardRows::SetServing(bool serves) {
  if (std::exchange(serves_, serves) == serves) return;
  if (serves) {
    outbox_.Rescan();
    return outgoing_.Rescan();
  }
  context_.calls.Clear();
  context_.transport.Clear();
  outbox_.Stop();
  outgoing_.Stop();
  skipper_.Stop();
  claims_.Clear();
  lookups_.Clear();
}

bool ShardRows::Step(bool may_write) {
  context_.may_write = may_write;
  const bool skips = !skipper_.idle() && skipper_.Step(serves_);
  if (context_.transport.idle() && context_.calls.idle() && claims_.idle() && outbox_.idle())
    return skips || !context_.woken.empty();
  context_.transport.Dispatch(serves_);
  if (!serves_) return false;
  claims_.Step();
  const bool delivers = outbox_.Step();
  const bool more = context_.Flush();
  return incoming_.TakeNews() || delivers || skips || more;
}

}  // namespace cloakroom
