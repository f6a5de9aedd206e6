#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/persistence_status.h"
#include "store/shard/durability.h"

namespace cloakroom {

/// Detects a slow, hung or full disk. It times the log's writes and syncs, and can probe the disk
/// with a small synced write to an unlinked file, so that an idle server notices a fault too.
/// Snapshots are not timed: a large one may take long on a healthy disk.
class DiskWatch {
 public:
  static constexpr TimeMs kStallMs = 1000;  // a wait of this length is a stall
  static constexpr TimeMs kHungMs = 4000;
  static constexpr TimeMs kProbeMs = 2000;  // pause between two probes
  /// How long a stall is remembered. It outlasts the pause until the next probe can stall.
  static constexpr TimeMs kRememberMs = 5000;
  /// How long a stall is remembered if it follows another stall within this time.
  static constexpr TimeMs kRememberRepeatedMs = 30'000;

  enum class Probing : uint8_t { kNever, kWithLog, kAlways };

  DiskWatch(Clock& clock, Disk& disk, const Durability& durability, const std::string& directory);

  void set_probing(Probing probing) { probing_ = probing; }
  /// Measures the wait, and starts a probe if one is due. Called about ten times a second.
  void Sample();

  [[nodiscard]] DiskState state() const {
    if (is_hung()) return DiskState::kHung;
    return durability_.Refuses() || !probe_error_.empty() ? DiskState::kFull : DiskState::kOk;
  }
  [[nodiscard]] DiskStatus status() const;
  [[nodiscard]] TimeMs wait_ms() const { return wait_ms_; }
  [[nodiscard]] bool is_hung() const { return wait_ms_ >= kHungMs; }
  /// Whether a blocking call would probably hold up the loop for long.
  [[nodiscard]] bool stalls() const { return wait_ms_ >= kStallMs; }
  /// The longer of the last two stalls, or 0 if none is remembered.
  [[nodiscard]] TimeMs recent_stall_ms() const { return std::max(stall_ms_, earlier_stall_ms_); }

 private:
  void RememberStall(int64_t now_us, bool is_new);
  void OpenProbe();
  void WriteProbe();
  void EndProbe(std::string error);

  Clock& clock_;
  Disk& disk_;
  const Durability& durability_;

  TimeMs wait_ms_ = 0;
  TimeMs stall_ms_ = 0;
  TimeMs earlier_stall_ms_ = 0;
  TimeMs remember_ms_ = 0;
  std::optional<int64_t> stalled_us_;  // when a stall was last seen

  const std::string probe_path_;
  Probing probing_ = Probing::kNever;
  DiskFilePtr probe_file_;
  int64_t probe_due_us_;
  std::optional<int64_t> probe_began_us_;  // of the running probe
  std::string probe_error_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // for the callback of Disk::Open
};

}  // namespace cloakroom
