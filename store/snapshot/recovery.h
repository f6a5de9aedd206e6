#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/wall_offsets.h"
#include "store/snapshot/image_files.h"
#include "store/snapshot/image_loader.h"
#include "store/snapshot/recover_until.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {

/// What a recovery has found, and where the log continues.
struct Recovered {
  RecordHeader newest;               // sequence 0: there was no state
  std::optional<HistoryId> history;  // of the newest state; no value: there was none
  WalEnd log;
  uint64_t entries = 0;       // how many were loaded from an image
  uint64_t expired = 0;       // those of `entries` with a deadline at or before `now`
  uint64_t records = 0;       // how many were replayed after the image
  uint64_t log_bytes = 0;     // the size of those records
  bool went_back = false;     // records or images after `until` were given up
  bool log_is_short = false;  // the log ends before the image, and cannot continue after it
};

/// Recovers the state in a directory: the newest good image, and the log after it. It works in
/// slices, so that the loop can answer clients meanwhile. Each slice blocks.
///
/// A damaged image is skipped with a log line, and the one before is used. In the end it is
/// renamed. An image that cannot be read is skipped too, if the log reaches as far as it does. It
/// keeps its name, because another start may be able to read it. A damaged log is an error that
/// changes nothing. So is a log that does not reach back to the image.
class Recovery {
 public:
  struct Options {
    std::string directory;      // of images
    std::string backup;         // the image to begin with; empty: the newest one in `directory`
    std::string log_directory;  // of the log
    RecoverUntil until;         // in time of the wall clock
    WallOffsets offsets{};      // those of the wall clock, if known; else from the newest image
    bool read_only = false;     // changes nothing on disk; Finish is not called
    TimeMs now = 0;             // for Recovered::expired
  };
  /// Where the state is recovered to.
  struct Target {
    Keyspace& keys;
    /// Called after an image was loaded. `newest` is the last record in it.
    FunctionRef<void(const RecordHeader& newest)> loaded;
    /// Applies the next record.
    FunctionRef<void(const RecordHeader& header, std::string_view ops)> replay;
  };

  Recovery(Disk& disk, Options options);

  /// Finds the images and the log. Removes unfinished images.
  ///   errors  kDamaged      no image can be read
  ///           kOutOfRange   `until` is before the oldest image and log
  ///           kUnavailable  a newer build has written something
  ///           kIo           reading has failed
  [[nodiscard]] Result<void> Open();

  /// Recovers about `bytes` more of the image or log. False: all is recovered, and Finish is next.
  ///   errors  those of Open, WalRecovery and ImageLoader
  [[nodiscard]] Result<bool> Step(uint64_t bytes, const Target& target);

  /// Whether Finish will give up records or images after `until`.
  [[nodiscard]] bool goes_back() const { return result_.went_back || !later_.empty(); }

  /// Prepares the log for new records (see WalRecovery::Finish). Renames the images that were
  /// damaged, and those after `until`.
  [[nodiscard]] Result<Recovered> Finish();

  /// The offsets of the wall clock: those of Options, or those of the first opened image.
  [[nodiscard]] const WallOffsets& offsets() const { return options_.offsets; }
  /// ImageHeader::clock_skew_ms of the image that offsets() come from. 0: they are those of
  /// Options.
  [[nodiscard]] TimeMs clock_skew_ms() const { return clock_skew_ms_; }

  /// The last record that has been recovered so far.
  [[nodiscard]] const RecordHeader& newest() const { return result_.newest; }

  /// How many bytes were read, and about how many there are in all.
  [[nodiscard]] uint64_t read_bytes() const;
  [[nodiscard]] uint64_t size_bytes() const;

 private:
  void SetOffsets(WallOffsets offsets);
  [[nodiscard]] Result<void> OpenImage();
  [[nodiscard]] Result<void> OpenLog();
  [[nodiscard]] Result<bool> StepImage(uint64_t bytes, const Target& target);
  [[nodiscard]] Result<bool> StepLog(uint64_t bytes, const Target& target);
  [[nodiscard]] Result<void> CheckHistory() const;
  [[nodiscard]] bool Keeps(const RecordHeader& header) const;
  [[nodiscard]] TimeMs WallOf(const RecordHeader& header) const {
    return header.time_ms + options_.offsets.At(header.time_ms);
  }
  [[nodiscard]] Result<void> SkipImage(const ImageFile& file, const Error& error);
  [[nodiscard]] Result<void> CheckEnd();
  [[nodiscard]] Result<void> SetImagesAside();

  Disk* disk_;
  Options options_;
  TimeMs clock_skew_ms_ = 0;
  TimeMs last_ms_ = kDeadlineMax;     // no record with a later time is kept
  std::vector<ImageFile> images_;     // those that may be loaded, newest first
  std::vector<ImageFile> later_;      // those after `until`
  std::vector<std::string> damaged_;  // those that were skipped because of damage
  std::vector<ImageFile> unread_;     // those that were skipped because they could not be read
  std::optional<ImageLoader> image_;
  ImageFile image_file_;
  uint64_t image_read_bytes_ = 0;
  uint64_t image_size_bytes_ = 0;
  std::optional<WalRecovery> log_;
  std::optional<Error> damage_;  // the error of the newest image that was skipped
  std::optional<HistoryId> image_history_;
  Recovered result_;
};

/// Whether `directory` holds no image, and `log_directory` no log.
[[nodiscard]] Result<bool> HasNoState(Disk& disk, const std::string& directory,
                                      const std::string& log_directory);

}  // namespace cloakroom
