#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/jobs/backup/snapshot_coordinator.h"
#include "redis_compat/jobs/backup/snapshot_source.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

/// Routes backup messages to this node's source, and to the coordinators of its clients.
class Snapshots final : public SnapshotControl {
 public:
  using Post = std::function<void(NodeId to, std::string_view payload)>;

  explicit Snapshots(SnapshotContext context);

  void JoinCluster(const ClusterControl& cluster, std::function<bool()> log_claims, Post post);
  /// Queues a message from another node for the next iteration.
  void OnMessage(NodeId from, std::string_view payload);
  /// Called before each iteration. False: the shard is paused, and nothing may be executed.
  [[nodiscard]] bool BeginTurn() {
    if (!inbox_.empty() || !coordinators_.empty() || !source_.idle()) [[unlikely]]
      Dispatch();
    return !source_.is_paused() || InjectBug(Bug::kBackupSkipsPause);
  }
  /// Ends a client's backup, if it has one.
  void Forget(uint64_t client);
  [[nodiscard]] SnapshotSource& source() { return source_; }
  [[nodiscard]] const SnapshotSource& source() const { return source_; }
  [[nodiscard]] size_t BufferBytes() const;

  // SnapshotControl
  [[nodiscard]] Result<JobId> Begin(uint64_t client, std::optional<std::string> file) override;
  [[nodiscard]] const SnapshotInfo& InfoOf(uint64_t client) const override {
    return coordinators_.at(client).info();
  }
  [[nodiscard]] Result<const SnapshotChunk*> Read(uint64_t client, uint64_t number) override;

 private:
  void Enqueue(NodeId from, SnapshotMessage message);
  void Dispatch();

  SnapshotContext context_;
  Post post_;
  std::vector<std::pair<NodeId, SnapshotMessage>> inbox_;
  SnapshotSource source_{context_};
  std::map<uint64_t, SnapshotCoordinator> coordinators_;  // by client
};

}  // namespace cloakroom
