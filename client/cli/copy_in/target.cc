#include "client/cli/copy_in/target.h"

#include <algorithm>
#include <chrono>

#include "store/base/log.h"
#include "store/base/position.h"

namespace cloakroom::copy_in {

Result<void> Target::Greet(bool writes) {
  TRY(const std::string info, peer_.Text({"INFO"}));
  if (InfoField(info, "cloakroom_version").empty())
    return Fail(
        Code::kInvalid,
        "{} is not a Cloakroom server: -h and -p specify the target, and the URL the source",
        peer_.name());
  if (InfoField(info, "redis_mode") == "cluster")
    return Fail(Code::kInvalid,
                "{} is the cluster-client-port of a node: use its main port instead", peer_.name());
  if (const auto policy = InfoField(info, "maxmemory_policy");
      writes && InfoNumber(info, "maxmemory") + InfoNumber(info, "maxmemory_keys") > 0 &&
      policy != "noeviction" && policy != "sessions-anonymous-first")
    Log(LogLevel::kWarning, "The target evicts keys if they do not fit (maxmemory-policy {})",
        policy);
  evicted_keys_ = InfoNumber(info, "evicted_keys");
  peer_.Add({"CLUSTER", "STATUS"});
  TRY(const ReplyPtr status, peer_.Next());
  if (status->type != REDIS_REPLY_ERROR) {
    TRY(view_, read_view_(TextIn(*status)));
    if (view_->cluster.empty())
      return Fail(Code::kInvalid, "{} belongs to no cluster yet", peer_.name());
    TRY(epochs_, peer_.Text({"CLUSTER", "EPOCHS"}));
    return {};
  }
  if (!TextIn(*status).starts_with("ERR")) return peer_.Refusal(*status);
  if (!writes || InfoField(info, "role") == "master") return {};
  return Fail(Code::kInvalid,
              "{} is a replica: use its primary instead, or promote it with REPLICAOF NO ONE",
              peer_.name());
}

Result<bool> Target::HasEvicted() {
  TRY(const std::string info, peer_.Info("stats"));
  return InfoNumber(info, "evicted_keys") != evicted_keys_;
}

Result<void> Target::DiscoverNodes() {
  if (!view_) return {};
  TRY(const std::string text, peer_.Text({"CLUSTER", "STATUS"}));
  TRY(TargetView view, read_view_(text));
  if (view.cluster != view_->cluster)
    return Fail(Code::kUnavailable, "{} has left the cluster", peer_.name());
  view_ = std::move(view);
  if (!view_->is_of_replica) return {};
  peer_.Add({"CONFIG", "GET", "replica-reads"});
  TRY(const ReplyPtr option, peer_.Next());
  if (PartsOf(*option).size() != 2 || TextIn(*PartsOf(*option)[1]) != "yes") return {};
  return Fail(Code::kUnavailable, "{} serves reads as a replica, which may be lagging",
              peer_.name());
}

Endpoint Target::EndpointOf(const TargetView::Node& node) const {
  return DiscoveredEndpoint(first_, node.host, node.port);
}

Target::DataNode Target::ReadDataNode(const TargetView::Node& node) {
  Endpoint endpoint = EndpointOf(node);
  endpoint.timeout = std::chrono::seconds(3);
  Peer other(endpoint);
  Peer& asked = node.id == view_->self ? peer_ : other;
  return {other.name(), false, {}, asked.Text({"INFO", "memory"})};
}

Result<std::vector<Target::DataNode>> Target::ReadDataNodes() {
  if (!view_) {
    TRY(std::string memory, peer_.Text({"INFO", "memory"}));
    return std::vector<DataNode>{{peer_.name(), true, {{0, kSlotCount - 1}}, std::move(memory)}};
  }
  TRY(const ReplyPtr ranges, peer_.Call({"CLUSTER", "SLOTS"}));
  std::vector<DataNode> nodes;
  for (const TargetView::Node& node : view_->nodes) {
    // A range has its first and last slot, and then the host, port and long id of each node.
    const auto is_node = [&node](const redisReply* each) {
      return PartsOf(*each).size() > 2 && TextIn(*PartsOf(*each)[2]).starts_with(node.id);
    };
    std::optional<DataNode> found;
    for (const redisReply* const range : PartsOf(*ranges)) {
      const auto parts = PartsOf(*range);
      if (parts.size() < 3 || std::ranges::none_of(parts, is_node)) continue;
      if (!found) found = ReadDataNode(node);
      found->is_primary = is_node(parts[2]);
      found->slots.emplace_back(parts[0]->integer, parts[1]->integer);
    }
    if (found) nodes.push_back(*std::move(found));
  }
  return nodes;
}

Result<void> Target::Reconnect() {
  if (!view_ || (!peer_.failed() && DiscoverNodes())) return {};
  std::vector<Endpoint> endpoints;
  endpoints.reserve(view_->nodes.size() + 1);
  for (const TargetView::Node& node : view_->nodes) endpoints.push_back(EndpointOf(node));
  endpoints.push_back(first_);
  // Try the previous node last, because it may respond even though it is partitioned from the
  // cluster.
  const auto last = std::ranges::find_if(endpoints, [this](const Endpoint& each) {
    return each.host == peer_.endpoint().host && each.port == peer_.endpoint().port;
  });
  std::rotate(endpoints.begin(), last + (last == endpoints.end() ? 0 : 1), endpoints.end());
  Result<void> done;
  for (const Endpoint& endpoint : endpoints) {
    peer_ = Peer(endpoint);
    done = DiscoverNodes();
    if (done) return {};
  }
  return Fail(Code::kUnavailable, "no node of the target answers: {}", done.error().message);
}

bool Target::Close() {
  peer_.Close();
  const bool broken = peer_.TakeBroken();
  lost_ |= broken && !view_;  // a standalone server may have restarted and lost writes
  return broken;
}

Result<void> Target::Verify() {
  TRY_VOID(peer_.Drain());
  TRY(const std::string epochs, peer_.Text(view_ ? ArgList{"CLUSTER", "EPOCHS"} : ArgList{"PING"}));
  if (!view_ || std::exchange(epochs_, epochs) == epochs) return {};
  lost_ = true;
  return Fail(Code::kUnavailable, "a shard of the target has failed over, and may have lost keys");
}

// WAIT returns the minimum over all shards, so it proves nothing if any shard has no replica.
Result<void> Target::AwaitReplicas() {
  TRY_VOID(DiscoverNodes());
  if (!view_) return {};
  if (view_->replicated_shards > 0) {
    TRY(const ReplyPtr count, peer_.Call({"WAIT", "1", "2000"}));
    if (count->integer == 0 && view_->replicated_shards == view_->shards)
      return Fail(Code::kUnavailable, "the replicas of the target have not confirmed the keys");
  }
  return Verify();
}

}  // namespace cloakroom::copy_in
