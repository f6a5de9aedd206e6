#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "store/base/time.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// A digest of everything that readers can see in a keyspace at one moment, taken while the
/// keyspace continues to change. It covers keys and fields with their deadlines, sessions with
/// all their parts, tombstones, revocations and policies. It does not cover access clocks, or
/// the history of a namespace that has dropped records, because each node drops its own.
/// Equal states have equal digests, in whatever order they were built and however they are
/// stored. The digest of an empty keyspace is 0.
class KeyspaceDigest {
 public:
  /// Begins a digest of the state as of `time`. The conditions of KeyspaceCapture apply.
  KeyspaceDigest(Keyspace& keys, TimeMs time);
  ~KeyspaceDigest();

  /// Processes about `budget` entries or elements, under 1 us each. Returns true when done.
  [[nodiscard]] bool Step(size_t budget);
  /// The approximate memory of the work in progress. It grows with the number of history records.
  [[nodiscard]] size_t memory_bytes() const;
  /// The digest as 32 hex digits.
  ///   precondition  Step has returned true
  [[nodiscard]] std::string Text() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
