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

/// Whether `keys` has anything at `now` that a person would miss: keys, sessions, or a policy other
/// than `default`. O(1), or O(all) if there is neither key nor session.
[[nodiscard]] bool IsWorthKeeping(const Keyspace& keys, TimeMs now);

/// Keeps a copy of what this node has and its new primary does not, for a person. Each copy has its
/// own directory beside the images, diverged-<first>-<last>. Records are kept as a log, a whole
/// state as an image, which is a backup like any other.
class DivergedStates {
 public:
  /// Nothing can be kept if `disk` or `persistence` is nullptr.
  DivergedStates(Disk* disk, Shard& shard, Persistence* persistence)
      : disk_(disk), shard_(shard), persistence_(persistence), digest_(shard, persistence, [] {}) {}

  /// The name of an unused directory for the records `first` to `last`.
  [[nodiscard]] std::string FreeDirectory(uint64_t first, uint64_t last) const;

  /// Keeps the records `first` to `last` of this state. Does so only once, even if it is called
  /// again. Blocks.
  ///   errors  kOutOfRange   the records are neither in memory nor in the log
  ///           kUnavailable  there is no disk; and those of the disk
  [[nodiscard]] Result<void> KeepRecords(uint64_t first, uint64_t last);

  /// Keeps an image of the whole state. True: it is durable. False: it is being taken in slices,
  /// while the server continues; busy() says until when. A state with the same contents as the last
  /// kept one is not kept again, whatever its records are. A primary that lacks it may return again
  /// and again.
  ///   errors  kUnavailable  there is no disk; and the error of the last attempt
  [[nodiscard]] Result<bool> KeepState();
  [[nodiscard]] bool busy() const { return stage_ != Stage::kNone; }
  /// Continues the image. Call it each turn. True: there is more to do at once.
  bool Step();
  /// Gives up, because nobody waits any more. An image that has begun may still be completed.
  void Stop() {
    stage_ = Stage::kNone;
    digest_.Stop();  // otherwise no image could be taken
  }

  /// The directory of the last copy. Empty: there is none.
  [[nodiscard]] const std::string& kept() const { return kept_; }
  void set_kept(std::string directory) { kept_ = std::move(directory); }

 private:
  enum class Stage : uint8_t { kNone, kDigest, kImage };
  /// Identifies a state as an image's header does: history, record, its epoch and time.
  using State = std::tuple<HistoryId, uint64_t, uint64_t, TimeMs>;

  [[nodiscard]] State StateNow() const;
  [[nodiscard]] std::string DefaultDirectory(uint64_t first, uint64_t last) const;
  [[nodiscard]] bool HasImage(const std::string& directory) const;
  [[nodiscard]] std::optional<std::string> FindImage() const;
  [[nodiscard]] Result<std::string> ReadRecords(uint64_t first, uint64_t last) const;
  void BeginImage();
  void EndImage(const Result<void>& result);

  Disk* disk_;
  Shard& shard_;
  Persistence* persistence_;
  std::string kept_;
  std::tuple<HistoryId, uint64_t, uint64_t> records_;  // history, first and last of those kept last

  Stage stage_ = Stage::kNone;
  DigestJob digest_;
  uint64_t asked_ = 0;   // the number of a digest_ job
  State wanted_;         // the state whose image is being taken, or has failed
  std::string content_;  // the digest of that state
  std::string directory_;
  std::optional<uint64_t> job_;  // no value: another image must end first
  std::optional<Error> failure_;

  std::string image_content_;  // the digest of the last image
  std::string image_directory_;
  State same_;  // a later state with the same contents as the last image
};

}  // namespace cloakroom
