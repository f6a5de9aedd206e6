#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/shard/shard.h"
#include "store/snapshot/image_loader.h"

namespace cloakroom {

/// An image of a shard's directory that was begun.
struct ImageAttempt {
  std::string path;      // empty: it was asked for, and the file was not begun yet
  uint64_t changes = 0;  // Shard::changes when it began
  int64_t began_us = 0;
  bool given_up = false;  // by the shard itself, not because the disk has failed
};

/// Knows how the last image ended. Decides from that when the next one is due, and whether the
/// shard refuses writes because images fail.
class ImageRules {
 public:
  ImageRules(Clock& clock, Shard& shard, const PersistenceOptions& options);

  /// Notes how an image has ended, with a log line.
  void NoteEnd(const ImageAttempt& attempt, const Result<ImageInfo>& result);
  /// Notes the size of the newest image that a start has found.
  void NoteFound(uint64_t image_bytes) { status_.image_bytes = image_bytes; }
  /// Has the shard refuse writes or accept them. Called when the options have changed.
  void ApplyToWrites();

  /// Whether an image should begin now. For a few seconds after a failure, none should.
  ///   is_needed  an image is needed even if no save rule asks for one
  [[nodiscard]] bool IsDue(bool is_needed) const;
  /// How many changes were made since the last image began.
  [[nodiscard]] uint64_t ChangesSince() const { return shard_.changes() - changes_; }
  /// The size of the newest image.
  [[nodiscard]] uint64_t image_bytes() const { return status_.image_bytes; }

  [[nodiscard]] SavedImageStatus status() const;
  /// CONFIG RESETSTAT: images are counted from 0 again.
  void ResetCounters();

 private:
  [[nodiscard]] bool RefusesWrites() const;

  Clock& clock_;
  Shard& shard_;
  const PersistenceOptions& options_;
  SavedImageStatus status_;    // without changes_since_save
  uint64_t changes_ = 0;       // Shard::changes when the last good image began
  int64_t saved_us_ = 0;       // when the last good image began, or the process
  int64_t not_before_us_ = 0;  // after a failure, no image is due before this
  bool gave_up_ = false;       // the last image was given up, and no write was refused before
};

}  // namespace cloakroom
