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

/// Computes digests of a shard's state incrementally, one at a time. The keyspace allows only one
/// capture, so an urgent snapshot interrupts the digest, which restarts afterwards.
class DigestJob {
 public:
  /// `persistence` may be null. `done` is called whenever a digest is ready.
  DigestJob(Shard& shard, const Persistence* persistence, std::function<void()> done)
      : shard_(shard), persistence_(persistence), done_(std::move(done)) {}
  ~DigestJob() { Drop(); }
  DigestJob(const DigestJob&) = delete;
  DigestJob& operator=(const DigestJob&) = delete;

  /// Requests a digest of the state as of the next Step or later. Returns a number for Find.
  [[nodiscard]] uint64_t Ask() { return asked_ = begun_ + 1; }
  /// Digest `number` or a later one, or nullptr if it is not ready.
  [[nodiscard]] const std::string* Find(uint64_t number) const {
    return number <= taken_ ? &text_ : nullptr;
  }

  [[nodiscard]] bool idle() const { return taken_ == asked_; }
  [[nodiscard]] size_t BufferBytes() const { return digest_ ? digest_->memory_bytes() : 0; }
  /// Processes about `budget` entries. Call between iterations. Returns false if there is no work.
  bool Step(size_t budget);
  /// Cancels all requests.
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
