#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence_options.h"
#include "store/snapshot/image_files.h"

namespace cloakroom {

/// The images in a shard's directory. Keeps as many as the options say, and removes the oldest
/// ones, one at a time.
class KeptImages {
 public:
  /// `trimmed` is called when no image is left to remove. It gets the record of the oldest image.
  /// Only the log after that record is still needed.
  /// `kept_from` returns the first record that `log-keep` retains.
  KeptImages(Disk& disk, const PersistenceOptions& options,
             std::function<void(uint64_t oldest)> trimmed, std::function<uint64_t()> kept_from);

  /// Finds the images in the directory. Blocks.
  [[nodiscard]] Result<void> Find();
  /// Adds a new image, which replaces one at the same path. Call Trim next.
  void Add(const ImageFile& image);
  /// Forgets all images, because their files were removed or belong to another state.
  void Forget() { images_.clear(); }
  /// Whether there are as many images as the options ask for.
  [[nodiscard]] bool has_enough() const { return images_.size() >= options_.images_kept; }
  /// The size of the newest image. 0: there is none.
  [[nodiscard]] uint64_t newest_bytes() const {
    return images_.empty() ? 0 : images_.front().bytes;
  }

  /// The record of the newest image that has nothing after record `sequence`. No value: there is
  /// none.
  [[nodiscard]] std::optional<uint64_t> NewestUpTo(uint64_t sequence) const;
  /// Removes the images that have records after `sequence`. Blocks.
  ///   precondition  not busy()
  [[nodiscard]] Result<void> RemoveAfter(uint64_t sequence);

  /// Begins to remove surplus images, unless busy().
  void Trim();
  /// Prevents the removal of images until Release is called. False: busy() was true already.
  [[nodiscard]] bool Hold();
  /// Ends Hold, and trims.
  void Release();
  /// Whether an image is being removed, or Hold was called. A new image may have the name of the
  /// one that is being removed, so it must not begin now.
  [[nodiscard]] bool busy() const { return busy_; }

 private:
  [[nodiscard]] const ImageFile* Surplus() const;

  Disk& disk_;
  const PersistenceOptions& options_;
  const std::function<void(uint64_t oldest)> trimmed_;
  const std::function<uint64_t()> kept_from_;
  std::vector<ImageFile> images_;  // newest first
  bool busy_ = false;
};

}  // namespace cloakroom
