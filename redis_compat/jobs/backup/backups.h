#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/jobs/backup/backup_coordinator.h"
#include "redis_compat/jobs/backup/backup_source.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

/// Routes backup messages to this node's source, and to the coordinators of its clients.
class Backups final : public BackupControl {
 public:
  using Post = std::function<void(NodeId to, std::string_view payload)>;

  explicit Backups(BackupContext context);

  void JoinCluster(const ClusterControl& cluster, std::function<bool()> log_claims, Post post);
  /// Queues a message from another node for the next iteration.
  void OnMessage(NodeId from, std::string_view payload);
  /// Called before each iteration. False: the shard is paused, and nothing may be executed.
  [[nodiscard]] bool BeginIteration() {
    if (!inbox_.empty() || !coordinators_.empty() || !source_.idle()) [[unlikely]]
      Dispatch();
    return !source_.is_paused() || InjectBug(Bug::kBackupSkipsPause);
  }
  /// Ends a client's backup, if it has one.
  void Forget(uint64_t client);
  [[nodiscard]] BackupSource& source() { return source_; }
  [[nodiscard]] const BackupSource& source() const { return source_; }
  [[nodiscard]] size_t BufferBytes() const;

  // BackupControl
  [[nodiscard]] Result<JobId> Begin(uint64_t client, std::optional<std::string> file) override;
  [[nodiscard]] bool IsRunning(uint64_t client) const override {
    return coordinators_.contains(client) && !coordinators_.at(client).has_ended();
  }
  [[nodiscard]] const BackupInfo& InfoOf(uint64_t client) const override {
    return coordinators_.at(client).info();
  }
  [[nodiscard]] Result<const BackupChunk*> Read(uint64_t client, uint64_t number) override;

 private:
  void Enqueue(NodeId from, BackupMessage message);
  void Dispatch();

  BackupContext context_;
  Post post_;
  std::vector<std::pair<NodeId, BackupMessage>> inbox_;
  BackupSource source_{context_};
  std::map<uint64_t, BackupCoordinator> coordinators_;  // by client
};

}  // namespace cloakroom
