#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/jobs/backup/backup_context.h"

namespace cloakroom {

/// Leads all primaries through one client's backup, and relays their snapshots.
class BackupCoordinator {
 public:
  /// See BackupControl::Begin.
  BackupCoordinator(const BackupContext& context, uint64_t client, std::optional<std::string> file);

  void OnReply(NodeId from, const BackupMessage& reply);
  /// Starts attempts, retries requests and checks timeouts. Called at least ten times a second.
  void Tick();
  /// See BackupControl::Read.
  [[nodiscard]] Result<const BackupChunk*> Read(uint64_t number);
  /// Fails the backup, unless it has ended.
  void Abort(std::string_view reason);

  [[nodiscard]] bool has_ended() const { return phase_ == Phase::kEnded; }
  [[nodiscard]] JobId job() const { return job_; }
  [[nodiscard]] const BackupInfo& info() const { return info_; }
  [[nodiscard]] size_t MemoryBytes() const;

 private:
  using Operation = BackupMessage::Operation;
  using Status = BackupMessage::Status;
  enum class Phase : uint8_t { kBackoff, kPrepare, kPause, kCapture, kDeliver, kEnded };
  /// The primary that takes the snapshot with the same index in info_.
  struct Source {
    NodeId node = kNoNode;
    bool is_done = false;  // it has completed the current phase
    int64_t asked_us = 0;
    int64_t last_contact_us = 0;
    uint64_t position = 0;  // see BackupMessage
    uint64_t percent = 0;
    std::string chunk{};  // not yet read by the client
  };

  void BeginAttempt();
  void ChooseSources(const Topology& topology);
  void Enter(Phase phase);
  [[nodiscard]] Operation OperationFor(const Source& source) const;
  void Ask(Source& source);
  void OnDelivery(Source& source, const BackupMessage& reply);
  void Retry();
  void ReleaseSources();
  void End(Result<void> outcome);
  [[nodiscard]] bool AllDone() const;
  [[nodiscard]] bool IsOverdue() const;
  [[nodiscard]] int64_t ReadDeadlineUs() const;
  [[nodiscard]] std::string Blame(const Source& source, std::string_view reason) const;

  const BackupContext& context_;
  const uint64_t client_;
  const std::optional<std::string> file_;
  JobId job_;  // kNoJob: it has ended
  Phase phase_ = Phase::kBackoff;
  int64_t deadline_us_;     // for the capture; later for the client's next read
  int64_t attempt_us_ = 0;  // when the backoff ends, or has ended
  std::string obstacle_ = "the topology keeps changing";  // the last reason to wait or to retry
  bool is_busy_ = false;                                  // the obstacle is another snapshot
  uint64_t version_ = 0;                                  // of the attempt's topology
  BackupInfo info_;
  std::vector<Source> sources_;
  BackupChunk chunk_;  // the last chunk that the client has read
  uint64_t chunks_read_ = 0;
  Result<void> outcome_;
};

}  // namespace cloakroom
