#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_health.h"

namespace cloakroom {

/// A ClusterControl without a cluster. The test sets what it knows. Requests are
/// stored as texts.
class FakeClusterControl final : public ClusterControl, private ClusterRequests {
 public:
  [[nodiscard]] NodeId self() const override { return id; }
  [[nodiscard]] const Topology* topology() const override { return known ? &*known : nullptr; }
  [[nodiscard]] bool serves() const override { return has_lease; }
  [[nodiscard]] bool has_fresh_copy() const override { return has_copy; }
  [[nodiscard]] bool knows_newest_topology() const override { return is_current; }
  [[nodiscard]] CrossShardLogins* logins() override { return cross_shard; }
  [[nodiscard]] UserChecks* user_checks() override { return checks; }
  [[nodiscard]] Contact LastContact(NodeId node) const override {
    const auto found = heard.find(node);
    return found == heard.end() ? Contact{} : found->second;
  }
  [[nodiscard]] std::vector<ClusterWarning> Warnings() const override { return warnings; }
  [[nodiscard]] ClusterHealth Health() override { return health; }
  void ForEachLink(FunctionRef<void(const Link& link)> visit) const override {
    for (const Link& link : links) visit(link);
  }

  [[nodiscard]] ClusterRequests& requests() override { return *this; }
  [[nodiscard]] Result<JobId> Create() override { return Begin("create"); }
  [[nodiscard]] Result<JobId> Join(const PeerAddress& member) override {
    return Begin("join " + member.host + " " + std::to_string(member.port));
  }
  [[nodiscard]] Result<JobId> Remove(NodeId node) override {
    return Begin("remove " + std::to_string(node));
  }
  [[nodiscard]] Result<JobId> Failover(NodeId node) override {
    return Begin("failover " + std::to_string(node));
  }
  [[nodiscard]] Result<JobId> Reweigh(ShardId shard, Weight weight) override {
    return Begin("reweigh " + std::to_string(shard) + " " + std::to_string(weight));
  }
  [[nodiscard]] Result<JobId> Dedicate(ShardId shard, bool dedicated) override {
    return Begin("dedicate " + std::to_string(shard) + (dedicated ? " friends" : " none"));
  }
  [[nodiscard]] Result<JobId> Set(std::string_view name, std::string_view value) override {
    return Begin("set " + std::string(name) + " " + std::string(value));
  }
  [[nodiscard]] Result<JobId> SetEverywhere(std::string_view name,
                                            std::string_view value) override {
    return Set(name, value);
  }
  [[nodiscard]] Result<JobId> Exchange(std::vector<SettingChange> changes) override {
    return Begin("exchange " + std::to_string(changes.size()));
  }
  [[nodiscard]] Result<JobId> Abandon(ShardId shard) override {
    return Begin("abandon " + std::to_string(shard));
  }
  [[nodiscard]] Result<JobId> Recover() override { return Begin("recover"); }
  [[nodiscard]] Result<JobId> Promote(PromotionMode mode) override {
    return Begin(mode == PromotionMode::kCheck ? "check promotion" : "promote");
  }
  [[nodiscard]] Result<JobId> RejectPromotion() override { return Begin("reject promotion"); }

  NodeId id = 0xa1;
  std::optional<Topology> known;
  bool has_lease = true;
  bool has_copy = true;
  bool is_current = true;
  CrossShardLogins* cross_shard = nullptr;
  UserChecks* checks = nullptr;
  std::vector<ClusterWarning> warnings;
  ClusterHealth health;
  std::map<NodeId, Contact> heard;
  std::vector<Link> links;
  std::vector<std::string> asked;
  std::function<JobId()> begin_job = [] { return kNoJob; };  // called for each request

 private:
  Result<JobId> Begin(std::string request) {
    asked.push_back(std::move(request));
    return begin_job();
  }
};

}  // namespace cloakroom
