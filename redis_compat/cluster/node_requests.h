#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/cluster/cluster_jobs.h"
#include "redis_compat/cluster/standby_promotion.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/memory_scan.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/node/admission.h"
#include "store/replication/cluster_replica.h"

namespace cloakroom {

/// Validates operators' cluster requests at this node, and runs them as jobs.
class NodeRequests final : public ClusterRequests {
 public:
  /// The other parts of the node. They outlive this one.
  struct Parts {
    Clock& clock;
    const ClusterControl& node;
    ClusterMember& member;
    NodeLinks& links;
    Admission& admission;
  };
  NodeRequests(const Parts& parts, bool is_witness);

  /// `table` receives the outcomes. Called before the first request.
  void Attach(JobTable& table) { jobs_.emplace(clock_, table); }
  void Loaded(Shard& shard, ClusterReplica& copy) {
    promotion_.Loaded(shard, copy);
    shard_ = &shard;
    copy_ = &copy;
  }
  /// How many ids the sequences skip after Abandon and Recover.
  void set_id_margin(int64_t margin) { id_margin_ = margin; }
  [[nodiscard]] bool Change(Topology& next) { return jobs_ && jobs_->Change(next); }
  void Step() { jobs_->Step(member_.topology()); }
  /// Handles kMemory, kPromotion and kVersion, and ignores other kinds.
  void OnMessage(const NodeMessage& message);

  [[nodiscard]] Result<JobId> Create() override;
  [[nodiscard]] Result<JobId> Join(const PeerAddress& member) override;
  [[nodiscard]] Result<JobId> Remove(NodeId node) override;
  [[nodiscard]] Result<JobId> Failover(NodeId node) override;
  [[nodiscard]] Result<JobId> Reweigh(ShardId shard, Weight weight) override;
  [[nodiscard]] Result<JobId> Dedicate(ShardId shard, bool dedicated) override;
  [[nodiscard]] Result<JobId> Set(std::string_view name, std::string_view value) override;
  [[nodiscard]] Result<JobId> SetEverywhere(std::string_view name, std::string_view value) override;
  [[nodiscard]] Result<JobId> Exchange(std::vector<SettingChange> changes) override;
  [[nodiscard]] Result<JobId> Abandon(ShardId shard) override;
  [[nodiscard]] Result<JobId> Recover() override;
  [[nodiscard]] Result<JobId> Promote(PromotionMode mode) override;
  [[nodiscard]] Result<JobId> RejectPromotion() override;

 private:
  [[nodiscard]] NodeId self() const { return member_.node(); }
  [[nodiscard]] const Topology* topology() const { return node_.topology(); }
  [[nodiscard]] JobId Begin(ClusterJobs::Job job);
  /// `edit` returns whether it has changed anything.
  [[nodiscard]] Result<JobId> ChangeShard(ShardId shard,
                                          const std::function<Result<void>(const Topology&)>& check,
                                          const std::function<bool(TopologyShard&)>& edit);
  [[nodiscard]] Result<JobId> BeginIfFits(ClusterJobs::Job job, bool awaits_slots);
  [[nodiscard]] std::optional<NodeMemory> MeasureMemory();
  [[nodiscard]] std::string TroubleOfRemoval(NodeId node) const;
  [[nodiscard]] Result<void> CheckAlive(const TopologyShard& shard) const;
  [[nodiscard]] Result<void> CheckUnreachable(const TopologyShard& shard) const;
  [[nodiscard]] Result<void> CheckEmpty() const;
  [[nodiscard]] Result<void> CheckLost() const;
  [[nodiscard]] Result<void> CheckVoters() const;
  [[nodiscard]] bool IsReachable(NodeId node) const;
  [[nodiscard]] bool AllHave(uint64_t version);

  Clock& clock_;
  const ClusterControl& node_;
  ClusterMember& member_;
  NodeLinks& links_;
  Admission& admission_;
  const int64_t started_us_;
  const bool is_witness_;
  int64_t id_margin_ = 0;
  MemoryScan scan_;
  StandbyPromotion promotion_{clock_, member_};
  std::map<NodeId, uint64_t> versions_;  // the topology version that each node has reported
  int64_t asks_versions_us_ = 0;         // the earliest time to ask for versions again
  std::optional<ClusterJobs> jobs_;
  Shard* shard_ = nullptr;  // nullptr: the shard is loading
  const ClusterReplica* copy_ = nullptr;
};

}  // namespace cloakroom
