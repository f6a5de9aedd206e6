#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_capture.h"
#include "store/rdb/byte_pieces.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/redis_form.h"
#include "store/rdb/slot_filter.h"
#include "store/sessions/namespaces.h"
#include "store/snapshot/snapshot_encoder.h"
#include "store/snapshot/snapshot_format.h"
#include "store/table/position_set.h"

namespace cloakroom {

// Auxiliary fields of an RDB file. Redis ignores unknown ones.
inline constexpr std::string_view kDumpMakerField = "cloakroom-ver";
inline constexpr std::string_view kDumpSnapshotField = "cloakroom-image";

/// Produces an RDB file of the keyspace as it was at construction, while the keyspace keeps
/// changing, like SnapshotScan. Does no I/O. In a cluster, only the shard's own slots are included.
///
/// Sessions are exported as hashes (see rdb_session.h), from which they cannot be restored. So
/// if the state has ever had sessions or policies, the file also embeds a full snapshot, in
/// kDumpSnapshotField fields between the keys.
class DumpScan final : private CaptureSink {
 public:
  struct Options {
    std::string_view redis_version;
    TimeMs wall_ms = 0;
    TimeMs wall_offset_ms = 0;  // wall clock minus store time
    int zstd_level = kZstdLevel;
    /// Matters only if hash fields have deadlines. Otherwise both Redis and Valkey read the file.
    RdbDialect dialect = RdbDialect::kRedis;
    ListpackForm listpack_form = ListpackForm::kOld;
    /// The file is only for Redis: omit the embedded snapshot and kDumpMakerField.
    bool is_export = false;
  };

  /// Same preconditions as SnapshotScan.
  DumpScan(Keyspace& keys, const SnapshotHeader& header, const Options& options);

  /// Scans about `units` entries, elements or KiB of large strings.
  void Step(size_t units);
  /// Removes and returns the next piece of the file. Empty if none is pending.
  [[nodiscard]] std::string Take();
  /// Output bytes not yet taken. Changes to keys also add output.
  [[nodiscard]] size_t pending_bytes() const { return out_.size(); }
  /// Whether the scan is finished, which frees the keyspace for another capture.
  [[nodiscard]] bool scanned() const { return capture_ == nullptr; }
  /// Scans to the end, and passes the file to `write` in pieces. Stops at its first error.
  [[nodiscard]] Result<void> WriteAll(FunctionRef<Result<void>(std::string_view piece)> write);
  /// How many sessions were not exported as hashes, because a key in database 0 has the same name.
  [[nodiscard]] uint64_t sessions_left_out() const { return sessions_left_out_; }
  /// The databases and keys of the streams so far for which DependsOnListpackForm holds.
  using Keys = std::set<std::pair<uint32_t, std::string>>;
  [[nodiscard]] const Keys& version_dependent_streams() const { return version_dependent_streams_; }

  /// Approximate memory use, including the output.
  [[nodiscard]] size_t MemoryBytes() const;
  /// MemoryBytes minus an allowance for the largest value so far.
  [[nodiscard]] size_t WaitingBytes() const;

 private:
  /// An entry whose value arrives in parts, which must be contiguous in the file.
  struct Large {
    BytePieces bytes;   // not in the output yet
    uint64_t left = 0;  // remaining string bytes or collection elements
    size_t size_bytes = 0;
    std::optional<RdbElements> elements;  // no value for a string
    Keys::value_type key;
  };

  // CaptureSink
  void OnSerial(uint64_t serial) override;
  void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                   DatabaseBinding binding) override;
  void OnSession(const CapturedSession& session) override;
  void OnTombstone(const SessionKey& key, TimeMs until) override;
  void OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) override;
  void OnEnded(std::string_view record) override;
  void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) override;
  void OnEntry(uint32_t db, const Entry& entry) override;
  void OnLarge(const LargeEntry& entry) override;
  void OnBytes(uint64_t number, std::string_view bytes) override;
  void OnElement(uint64_t number, ValueType type, const Element& element) override;

  /// The destination for complete keys.
  [[nodiscard]] BytePieces& Whole() { return open_ ? held_ : out_; }
  [[nodiscard]] std::string& BeginWhole(uint32_t db, uint8_t type, TimeMs deadline);
  /// Appends what precedes the name of a key.
  void AppendHead(std::string& out, uint8_t type, TimeMs deadline) const;
  void AddPart(uint64_t number, uint64_t units, std::string_view part,
               std::vector<std::string> pieces = {});
  void AddSnapshot();
  [[nodiscard]] bool IsTaken(uint32_t db, std::string_view key);

  const Keyspace& keys_;
  const Options options_;
  const TimeMs time_;
  /// The dialect for field deadlines in large hashes. A hash's type is written before its fields,
  /// so if any field in the keyspace has a deadline, all large hashes use the type that allows
  /// them.
  std::optional<RdbDialect> timed_;
  std::unique_ptr<SnapshotEncoder> snapshot_;  // nullptr: the file needs no snapshot
  bool has_sessions_ = false;
  std::unordered_map<uint32_t, const Namespace*> namespaces_;
  PositionSet session_names_;  // database 0 keys that may clash with a session's name
  uint64_t sessions_left_out_ = 0;
  Keys version_dependent_streams_;

  BytePieces out_;
  uint64_t checksum_ = 0;                      // of the bytes taken so far
  std::unordered_map<uint64_t, Large> large_;  // entries with parts outstanding
  size_t large_bytes_ = 0;                     // total size of large_
  std::optional<uint64_t> open_;               // the unfinished entry at the end of out_
  BytePieces held_;                            // complete keys waiting for open_ to end
  std::optional<uint32_t> selected_;           // the database at the end of Whole()
  std::string part_;                           // reusable buffer
  size_t largest_ = 0;
  bool stepping_ = false;               // false: entries arrive by copy-on-write
  bool sealed_ = false;                 // out_ ends with the checksum
  std::unique_ptr<SlotFilter> filter_;  // nullptr: all slots are the shard's
  std::unique_ptr<KeyspaceCapture> capture_;
};

}  // namespace cloakroom
