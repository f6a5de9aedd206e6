#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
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
#include "store/snapshot/snapshot_writer.h"
#include "store/snapshot/state_import.h"

namespace cloakroom {

/// Creates the importer for FirstState::commands. Injected, because this layer knows no commands.
using CommandImport = std::function<std::unique_ptr<StateImport>(const FirstState& first)>;

/// Loads a shard's state at startup, from its data directory or from external files. Works in
/// blocking steps, between which the server can answer clients. Changes nothing on disk until
/// loading is complete.
class StateLoading {
 public:
  /// `import_commands` may be empty if the options name no such file.
  StateLoading(Clock& clock, Disk& disk, Shard& shard, StateDirectory& directory,
               const PersistenceOptions& options, const CommandImport& import_commands);

  /// Finds the files to load.
  ///   errors  see ClockFile::Load, Recovery::Open and StateImport::Open
  [[nodiscard]] Result<void> Open();
  /// Loads for a few milliseconds. Returns false when done; see loaded().
  ///   errors  see Recovery and StateImport
  [[nodiscard]] Result<bool> Step();

  /// Whether Step is only waiting for a reliable wall clock.
  [[nodiscard]] bool waits_for_clock() const { return waits_for_clock_; }
  /// Resumes store time, even if the wall clock is not reliable yet.
  [[nodiscard]] Result<void> ResumeTime();

  struct Loaded {
    Recovered recovered;            // `history` has no value for an imported state
    bool new_history = false;       // the marker of MarkNewHistory is set
    bool needs_snapshot = false;    // a snapshot must be durable before the log continues
    bool is_marked_past = false;    // the marker of SetPastMark is set
    bool was_saved = false;         // the marker is only for this run, because the last stop saved
    bool has_session_copy = false;  // this start has written with-sessions.img
    bool is_given = false;          // the operator chose this state over the newest one
  };
  [[nodiscard]] const Loaded& loaded() const { return loaded_; }
  [[nodiscard]] const LoadingStatus& status() const { return status_; }

 private:
  [[nodiscard]] std::unique_ptr<StateImport> MakeImport();
  [[nodiscard]] Result<bool> StepKept();
  [[nodiscard]] Result<bool> StepImport();
  [[nodiscard]] Result<void> EndKept();
  void EndImport(const StateImport::Progress& imported);
  void RecordProgress(uint64_t read_bytes, uint64_t size_bytes);
  [[nodiscard]] double ElapsedSeconds() const;
  [[nodiscard]] Result<bool> TryResumeTime();
  void SkipLostIds();
  void MarkRunWithoutLog();
  [[nodiscard]] bool HandlePastSessions();
  [[nodiscard]] bool StepSessionCopy();
  [[nodiscard]] std::string WayBackThroughDirectory() const;
  [[nodiscard]] std::string Shown(std::string_view path) const;
  void LeaveOutSessions(std::string_view way_back);

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  StateDirectory& directory_;
  const PersistenceOptions& options_;
  const CommandImport& import_commands_;

  std::unique_ptr<Recovery> kept_;       // reads the data directory
  std::unique_ptr<StateImport> import_;  // reads Redis files instead
  StoreClock::State kept_clock_;
  bool time_resumed_ = false;  // ResumeTime was called
  bool waits_for_clock_ = false;
  std::string_view past_cause_;  // why the state may lack confirmed logouts; empty: it cannot
  std::unique_ptr<SnapshotWriter> session_copy_;  // writes with-sessions.img
  int64_t began_us_ = 0;
  int64_t told_us_ = 0;  // when the progress was logged last
  Loaded loaded_;
  LoadingStatus status_;
};

}  // namespace cloakroom
