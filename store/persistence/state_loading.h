#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/state_directory.h"
#include "store/shard/shard.h"
#include "store/shard/store_clock.h"
#include "store/snapshot/recovery.h"
#include "store/snapshot/state_import.h"

namespace cloakroom {

/// Makes a reader of FirstState::commands. The caller provides it, because this folder does not
/// know commands.
using CommandImport = std::function<std::unique_ptr<StateImport>(const FirstState& first)>;

/// Loads a shard's state at a start: what its directory holds, or a state from elsewhere. Works in
/// slices, so that the server can answer in between, and blocks while it works. Changes nothing on
/// disk before all is loaded.
class StateLoading {
 public:
  /// `import_commands` may be empty if the options name no such file.
  StateLoading(Clock& clock, Disk& disk, Shard& shard, const StateDirectory& directory,
               const PersistenceOptions& options, const CommandImport& import_commands);

  /// Finds what there is to load.
  ///   errors  those of ClockFile::Load, Recovery::Open and StateImport::Open
  [[nodiscard]] Result<void> Open();
  /// Loads for a few milliseconds. False: everything is loaded, and loaded() describes it.
  ///   errors  those of Recovery and StateImport
  [[nodiscard]] Result<bool> Step();

  /// Whether Step can only wait until the wall clock can be trusted.
  [[nodiscard]] bool waits_for_clock() const { return waits_for_clock_; }
  /// Resumes store time. If Step waits for the wall clock, uses the clock's present time.
  [[nodiscard]] Result<void> ResumeTime();

  struct Loaded {
    Recovered recovered;       // without a value in `history` for an imported state
    bool new_history = false;  // the marker of MarkNewHistory is set
    bool needs_image = false;  // an image must be durable before the log continues
    bool is_given = false;     // a person chose this state, and not the newest one that was kept
  };
  [[nodiscard]] const Loaded& loaded() const { return loaded_; }
  [[nodiscard]] const LoadingStatus& status() const { return status_; }

 private:
  [[nodiscard]] std::unique_ptr<StateImport> MakeImport();
  [[nodiscard]] Result<bool> StepKept();
  [[nodiscard]] Result<bool> StepImport();
  [[nodiscard]] Result<void> EndKept();
  void EndImport(const StateImport::Progress& imported);
  void NoteProgress(uint64_t read_bytes, uint64_t size_bytes);
  [[nodiscard]] double SecondsSoFar() const;
  [[nodiscard]] Result<bool> TryResumeTime();
  void SkipLostIds();
  void HandleOldSessions();

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  const StateDirectory& directory_;
  const PersistenceOptions& options_;
  const CommandImport& import_commands_;

  std::unique_ptr<Recovery> kept_;       // reads what the directory holds
  std::unique_ptr<StateImport> import_;  // or this reads a state of a Redis
  StoreClock::State kept_clock_;
  bool time_resumed_ = false;  // ResumeTime was called
  bool waits_for_clock_ = false;
  bool is_old_state_ = false;  // HandleOldSessions is still to be called
  int64_t began_us_ = 0;
  int64_t told_us_ = 0;  // when the progress was logged last
  Loaded loaded_;
  LoadingStatus status_;
};

}  // namespace cloakroom
