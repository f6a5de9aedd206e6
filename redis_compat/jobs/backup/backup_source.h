#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "redis_compat/jobs/backup/backup_context.h"
#include "redis_compat/jobs/backup/backup_snapshot.h"

namespace cloakroom {

/// A primary's side of a backup: pauses, captures its shard and delivers the snapshot, for one
/// coordinator at a time.
class BackupSource {
 public:
  /// The timeout of a pause. The rest of the promised 100 ms allows for a late timer and for the
  /// commands that have queued up.
  static constexpr TimeMs kPauseMaxMs = 85;

  explicit BackupSource(const BackupContext& context);

  /// Called between two records.
  void OnRequest(NodeId from, const BackupMessage& request);
  /// Drops the backup if its coordinator is unreachable.
  void Expire();
  /// Continues the snapshot. Returns whether more work is ready.
  bool Step();

  [[nodiscard]] bool idle() const { return state_ == State::kIdle; }
  [[nodiscard]] bool is_paused() const { return state_ == State::kPaused; }
  [[nodiscard]] bool is_saving() const { return !idle() && !snapshot_->outcome(); }
  [[nodiscard]] bool writes_file() const { return !idle() && !snapshot_->path().empty(); }
  [[nodiscard]] size_t MemoryBytes() const { return idle() ? 0 : snapshot_->MemoryBytes(); }

 private:
  using Operation = BackupMessage::Operation;
  using Status = BackupMessage::Status;
  enum class State : uint8_t { kIdle, kPrepared, kPaused, kCaptured, kDelivering };

  [[nodiscard]] std::optional<BackupMessage> Answer(const BackupMessage& request);
  [[nodiscard]] std::optional<BackupMessage> Refusal(const BackupMessage& request) const;
  [[nodiscard]] BackupMessage Prepare(const BackupMessage& request);
  [[nodiscard]] BackupMessage Pause(const BackupMessage& request);
  [[nodiscard]] BackupMessage Capture(const BackupMessage& request);
  [[nodiscard]] std::optional<BackupMessage> Read(const BackupMessage& request);
  void Release();

  const BackupContext& context_;
  const std::unique_ptr<Timer> pause_timer_;
  State state_ = State::kIdle;
  uint64_t id_ = 0;  // of the current attempt, or the last one
  NodeId coordinator_ = kNoNode;
  int64_t last_contact_us_ = 0;
  std::optional<BackupSnapshot> snapshot_;  // unless idle
  BackupCounts counts_{};
  size_t wanted_bytes_ = 0;  // requested by a read that has no reply yet
  BackupMessage chunk_;      // the last reply to a read, in case it is lost
};

}  // namespace cloakroom
