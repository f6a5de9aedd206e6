#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/keyspace/keyspace_digest.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Takes digests of a shard's state in slices, one after the other. A keyspace allows one capture
/// at a time, of an image or a digest. If an image cannot wait, it ends the present digest, which
/// begins again after it.
class DigestJob {
 public:
  /// `persistence` keeps the shard on disk. nullptr: nothing does. `done` is called when a digest
  /// is ready.
  DigestJob(Shard& shard, const Persistence* persistence, std::function<void()> done)
      : shard_(shard), persistence_(persistence), done_(std::move(done)) {}
  ~DigestJob() { Drop(); }
  DigestJob(const DigestJob&) = delete;
  DigestJob& operator=(const DigestJob&) = delete;

  /// Asks for a digest of the state at the next Step or later. Returns the digest's number.
  [[nodiscard]] uint64_t Ask() { return asked_ = begun_ + 1; }
  /// The digest with that number, or a later one. nullptr: it is not ready.
  [[nodiscard]] const std::string* Find(uint64_t number) const {
    return number <= taken_ ? &text_ : nullptr;
  }

  /// Whether no digest is wanted.
  [[nodiscard]] bool idle() const { return taken_ == asked_; }
  /// Continues for about `budget` entries. Call it between two turns. False: there is nothing to do
  /// at the moment.
  bool Step(size_t budget);
  /// Gives up the present digest, because nobody waits for one any more.
  void Stop() {
    Drop();
    asked_ = taken_;
  }

 private:
  void Drop();

  Shard& shard_;
  const Persistence* persistence_;
  std::function<void()> done_;
  std::unique_ptr<KeyspaceDigest> digest_;
  uint64_t asked_ = 0;
  uint64_t begun_ = 0;
  uint64_t taken_ = 0;
  std::string text_;  // the newest digest
};

}  // namespace cloakroom
