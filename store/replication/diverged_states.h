#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/digest_job.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Whether `keys` holds user data at `now`: keys, sessions, or a policy other than `default`. O(1),
/// or O(n) if there are neither keys nor sessions.
[[nodiscard]] bool IsWorthKeeping(const Keyspace& keys, TimeMs now);

/// Saves data that this node has and its new primary lacks, for the operator to inspect. Each copy
/// gets a directory diverged-<first>-<last> next to the snapshots. Records are saved as a log. A
/// whole state is saved as a snapshot, which works like any other backup.
class DivergedStates {
 public:
  /// Nothing can be saved if `disk` or `persistence` is nullptr.
  DivergedStates(Disk* disk, Shard& shard, Persistence* persistence)
      : disk_(disk), shard_(shard), persistence_(persistence), digest_(shard, persistence, [] {}) {}

  /// The name of an unused directory for the records `first` to `last`.
  [[nodiscard]] std::string FreeDirectory(uint64_t first, uint64_t last) const;

  /// Saves the records `first` to `last`. Repeating the call has no effect. Blocks.
  ///   errors  kOutOfRange   the records are neither in memory nor in the log
  ///           kUnavailable  there is no disk; also disk errors
  [[nodiscard]] Result<void> KeepRecords(uint64_t first, uint64_t last);

  /// Saves a snapshot of the whole state in the background. Returns true once it is durable, and
  /// false while busy(). Skips a state with the same contents as the last saved one, because a
  /// primary that lacks the data may come back repeatedly.
  ///   errors  kUnavailable  there is no disk; also the error of the last attempt
  [[nodiscard]] Result<bool> KeepState();
  [[nodiscard]] bool busy() const { return stage_ != Stage::kNone; }
  /// Advances KeepState. Call every iteration. Returns whether more work is ready.
  bool Step();
  /// Cancels KeepState. A snapshot that has already started may still complete.
  void Stop() {
    stage_ = Stage::kNone;
    digest_.Stop();  // otherwise no snapshot could be taken
  }

  /// The directory of the last copy. Empty if there is none.
  [[nodiscard]] const std::string& kept() const { return kept_; }
  void set_kept(std::string directory) { kept_ = std::move(directory); }

 private:
  enum class Stage : uint8_t { kNone, kDigest, kSnapshot };
  /// Identifies a state as a snapshot's header does: history, record, its epoch and time.
  using State = std::tuple<HistoryId, uint64_t, uint64_t, TimeMs>;

  [[nodiscard]] State StateNow() const;
  [[nodiscard]] std::string DefaultDirectory(uint64_t first, uint64_t last) const;
  [[nodiscard]] bool HasSnapshot(const std::string& directory) const;
  [[nodiscard]] std::optional<std::string> FindSnapshot() const;
  [[nodiscard]] Result<std::string> ReadRecords(uint64_t first, uint64_t last) const;
  void BeginSnapshot();
  void EndSnapshot(const Result<void>& result);

  Disk* disk_;
  Shard& shard_;
  Persistence* persistence_;
  std::string kept_;
  std::tuple<HistoryId, uint64_t, uint64_t> records_;  // last saved: history, first, last

  Stage stage_ = Stage::kNone;
  DigestJob digest_;
  uint64_t asked_ = 0;   // the number of a digest_ job
  State wanted_;         // the state being saved, or whose snapshot failed
  std::string content_;  // the digest of that state
  std::string directory_;
  std::optional<uint64_t> job_;  // no value: another snapshot must end first
  std::optional<Error> failure_;

  std::string snapshot_content_;  // the digest of the last snapshot
  std::string snapshot_directory_;
  State same_;  // a later state with the same contents as the last snapshot
};

}  // namespace cloakroom
