#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "store/base/time.h"
#include "store/keyspace/keyspace.h"
#include "store/sessions/capture_sink.h"

namespace cloakroom {

/// Emits a point-in-time view of a keyspace, taken between two records, while the keyspace
/// keeps changing. See TableCapture. Concurrent changes affect only the order of the output:
///
/// - Flushed databases and sessions stay in memory until they are emitted.
/// - A large collection is emitted element by element, as of the start. A large string is
///   emitted in parts. If it changes before its last part, the rest is copied immediately.
/// - Expired data is omitted. Sessions that had ended are emitted as tombstones.
///
/// A keyspace allows one capture at a time. The keyspace and the sink must outlive it. Until it
/// ends, the first change of each key costs a lookup and about 30 bytes.
class KeyspaceCapture {
 public:
  /// Begins a capture of the state as of `time`. O(names of databases and namespaces).
  ///   precondition  `time` is not before the newest record's time, nor before that of any Sweep
  KeyspaceCapture(Keyspace& keys, TimeMs time, CaptureSink& sink);
  /// Cancels an unfinished capture and releases all its resources.
  ~KeyspaceCapture();
  KeyspaceCapture(const KeyspaceCapture&) = delete;
  KeyspaceCapture& operator=(const KeyspaceCapture&) = delete;

  /// Emits about `budget` entries or elements. Returns true when the capture is complete.
  [[nodiscard]] bool Step(size_t budget);
  /// The number of entries at the start, including rotated tokens and omitted entries.
  [[nodiscard]] size_t expected() const;
  /// Approximate memory of the positions and copied large strings. O(large entries in progress).
  [[nodiscard]] size_t memory_bytes() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
