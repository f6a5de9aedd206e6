#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/env/disk.h"
#include "store/merge/merge_plan.h"
#include "store/restore/parked_logins.h"
#include "store/restore/target_shards.h"
#include "store/rows/id_scan.h"

namespace cloakroom {

struct RestoreOptions {
  std::vector<std::string> snapshots;  // snapshots of one instant that cover all slots
  /// Accounts and settings in the topology's format. They override those in the snapshots.
  std::map<std::string, std::string> settings{};
  std::optional<bool> is_of_cluster{};  // nullopt: judge by the snapshots
  bool with_sessions = true;
  int64_t id_margin = kIdMarginDefault;
  size_t piece_blocks = 16;          // see ForEachPiece
  size_t request_bytes = 256 << 10;  // about how many bytes of ops are sent at once
  /// Adapts the backup's accounts to those of the target. Called before anything is changed, and
  /// again just before the accounts are applied.
  std::function<Result<void>(std::map<std::string, std::string>& settings)> merge_accounts =
      [](auto&) { return Result<void>(); };
  /// `done` is the completed fraction of the stage, from 0 to 1.
  std::function<void(std::string_view stage, double done)> progress = [](auto, auto) {};
};

/// What has become of the blocks that the target had before a restore.
struct KeptBlocks {
  size_t count = 0;
  size_t sessions_left_out = 0;
  size_t shorter = 0;  // those that end before the backup's block of the same user would
};

/// Reads the snapshots of a backup twice: first to verify them, and then to send their entries.
class BackupSender {
 public:
  BackupSender(Disk& disk, const RestoreOptions& options) : disk_(disk), options_(options) {}

  /// Reads the headers.
  ///   databases  the number of databases in the target
  ///   errors     kInvalid  the snapshots are not one complete backup; and those of SnapshotLoader
  [[nodiscard]] Result<void> Open(uint32_t databases);
  /// The first pass, which verifies every byte. It fails as Open does.
  [[nodiscard]] Result<void> Check();
  /// The second pass. It leaves out the sessions and blocks of users whom the target blocks.
  [[nodiscard]] Result<KeptBlocks> Send(TargetShards& target);

  /// A human-readable name that identifies the backup and the options. Valid after Open.
  [[nodiscard]] std::string Name() const;
  /// The accounts and settings that the target gets. Valid after Open.
  [[nodiscard]] std::map<std::string, std::string> Settings() const;

 private:
  using Visit = FunctionRef<Result<void>(const SnapshotPiece& piece, const SlotSet& slots)>;

  [[nodiscard]] Result<void> Pass(std::string_view stage, Visit visit);
  [[nodiscard]] static Result<void> SendBindings(const SnapshotPiece& piece, std::string& sent,
                                                 TargetShards& target);
  [[nodiscard]] Result<void> SendPiece(const SnapshotPiece& piece, const SlotSet& slots,
                                       bool with_policies, TargetShards& target) const;
  [[nodiscard]] Result<void> SendSequences(TargetShards& target) const;

  Disk& disk_;
  const RestoreOptions& options_;
  uint32_t databases_ = 0;
  std::vector<MergeSource> sources_;
  MergePlan plan_;
  IdScan ids_;
  ParkedLogins logins_;
};

}  // namespace cloakroom
