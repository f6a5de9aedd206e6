#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/collections/collection.h"
#include "store/keyspace/keyspace.h"
#include "store/sessions/capture_sink.h"
#include "store/sessions/session_load.h"

namespace cloakroom {

/// Loads the output of a KeyspaceCapture, in the same order, into an empty keyspace. Only
/// snapshots and full resyncs bypass Apply in this way. The input is untrusted and fully
/// validated. After an error the keyspace must be Reset.
///   errors  kDamaged      with the reason
///           kUnavailable  the keyspace has too few databases
class KeyspaceLoader {
 public:
  /// `time` is that of the capture. It becomes the time of the newest record.
  ///   precondition  nothing was ever put into `keys`
  KeyspaceLoader(Keyspace& keys, TimeMs time);

  [[nodiscard]] SessionLoader& sessions() { return sessions_; }
  void SetOrigin(std::string_view origin);

  /// A key with its value, as it is stored.
  struct Stored {
    uint64_t db = 0;
    std::string_view key;
    ValueType type{};
    Encoding encoding{};
    TimeMs deadline = kNoDeadline;
    std::string_view value;
  };
  [[nodiscard]] Result<void> Add(const Stored& entry);
  /// Begins a large entry, which is inserted once all its parts are added. Large entries are
  /// numbered from 0 in the order of these calls; `entry.number` is ignored.
  [[nodiscard]] Result<void> Begin(const LargeEntry& entry);
  [[nodiscard]] Result<void> AddBytes(uint64_t number, std::string_view bytes);
  /// Adds 1 to kRunElementsMax elements. `has_values`: they come with values, which may be empty.
  [[nodiscard]] Result<void> AddElements(uint64_t number, ElementRun elements, bool has_values);
  /// Completes the load.
  ///   errors  kDamaged  a large entry lacks some of its parts
  [[nodiscard]] Result<void> Finish() const;

 private:
  struct Large {
    uint32_t db = 0;
    std::string key;
    ValueType type{};
    Encoding encoding{};
    TimeMs deadline = kNoDeadline;
    uint64_t size = 0;
    uint64_t elements = 0;                   // of a collection, so far
    std::string bytes;                       // of a string or of timed_walk.h, so far
    std::unique_ptr<Collection> collection;  // of Encoding::kTable, so far
  };

  [[nodiscard]] Result<Large*> Find(uint64_t number);
  [[nodiscard]] Result<void> CheckNew(uint64_t db, std::string_view key, TimeMs deadline) const;
  void Insert(const Stored& stored);
  [[nodiscard]] Result<void> End(uint64_t number);

  Keyspace& keys_;
  const TimeMs time_;
  SessionLoader sessions_;
  uint64_t begun_ = 0;
  std::unordered_map<uint64_t, Large> large_;  // incomplete entries, by number
};

}  // namespace cloakroom
