#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_capture.h"
#include "store/rdb/byte_pieces.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/redis_form.h"
#include "store/rdb/slot_filter.h"
#include "store/sessions/namespaces.h"
#include "store/snapshot/image_encoder.h"
#include "store/snapshot/image_format.h"
#include "store/table/position_set.h"

namespace cloakroom {

// Auxiliary fields of a dump file. Redis passes over those that it does not know.
inline constexpr std::string_view kDumpMakerField = "cloakroom-ver";
inline constexpr std::string_view kDumpImageField = "cloakroom-image";

/// The dump file of a keyspace at the moment when the scan is made, as bytes in Redis's format. The
/// keyspace may continue to change, as during an ImageScan. The scan opens no file and no socket.
/// Of a shard, the file has the slots that it owns at that moment.
///
/// Sessions are hashes in it, as rdb_session.h describes. No session can be made of such a hash. So
/// if the state has ever had sessions or policies, the file also holds an image of the whole state,
/// in the fields kDumpImageField between its keys.
class DumpScan final : private CaptureSink {
 public:
  struct Options {
    std::string_view redis_version;
    TimeMs wall_ms = 0;
    TimeMs ahead_ms = 0;  // the wall clock less store time
    int zstd_level = kZstdLevel;
    /// Whose format the file has if hash fields have deadlines. Otherwise both read it.
    RdbDialect dialect = RdbDialect::kRedis;
    /// Whether the file is for a Redis alone. Then it has neither an image nor kDumpMakerField.
    bool is_export = false;
  };

  /// The preconditions are those of ImageScan.
  DumpScan(Keyspace& keys, const ImageHeader& header, const Options& options);

  /// Scans about `units` entries, elements or KiB of large strings.
  void Step(size_t units);
  /// Takes the next piece of the file. Empty: none is pending.
  [[nodiscard]] std::string Take();
  /// How many bytes wait to be taken. Changes of keys add to them.
  [[nodiscard]] size_t pending_bytes() const { return out_.size(); }
  /// Whether the whole file is taken or pending. The keyspace is then free for another capture.
  [[nodiscard]] bool scanned() const { return capture_ == nullptr; }
  /// Scans to the end, and passes the file to `write` in pieces. Stops at its first error.
  [[nodiscard]] Result<void> WriteAll(FunctionRef<Result<void>(std::string_view piece)> write);
  /// How many sessions have no hash in the file, because a key of database 0 has that name.
  [[nodiscard]] uint64_t sessions_left_out() const { return sessions_left_out_; }

  /// About how much memory the scan and its output take.
  [[nodiscard]] size_t MemoryBytes() const;
  /// MemoryBytes without what the largest value so far may take by itself.
  [[nodiscard]] size_t WaitingBytes() const;

 private:
  /// An entry whose value comes in parts. In the file, nothing may stand between its parts.
  struct Large {
    BytePieces bytes;   // not in the output yet
    uint64_t left = 0;  // bytes of a string, elements of a collection
    size_t size_bytes = 0;
    std::optional<RdbElements> elements;  // no value: it is a string
  };

  // CaptureSink
  void OnSerial(uint64_t serial) override;
  void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy) override;
  void OnSession(const CapturedSession& session) override;
  void OnTombstone(const SessionKey& key, TimeMs until) override;
  void OnSpentToken(const SessionKey& key, TimeMs until, const SpentToken& spent) override;
  void OnEnded(std::string_view record) override;
  void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) override;
  void OnEntry(uint32_t db, const Entry& entry) override;
  void OnLarge(const LargeEntry& entry) override;
  void OnBytes(uint64_t number, std::string_view bytes) override;
  void OnElement(uint64_t number, ValueType type, const Element& element) override;

  /// Where whole keys go.
  [[nodiscard]] BytePieces& Whole() { return open_ ? held_ : out_; }
  [[nodiscard]] std::string& BeginWhole(uint32_t db, uint8_t type, TimeMs deadline);
  /// Appends what precedes the name of a key.
  void AppendHead(std::string& out, uint8_t type, TimeMs deadline) const;
  void AddPart(uint64_t number, uint64_t units, std::string_view part);
  void AddImage();
  [[nodiscard]] bool IsTaken(uint32_t db, std::string_view key);

  const Keyspace& keys_;
  const Options options_;
  const TimeMs time_;
  /// For whom large hashes have deadlines of fields. The fields come after the head of their hash,
  /// so if any field of the state has a deadline, all large hashes have the type for that.
  std::optional<RdbDialect> timed_;
  std::unique_ptr<ImageEncoder> image_;  // nullptr: the file needs no image
  bool has_sessions_ = false;
  std::unordered_map<uint32_t, const Namespace*> namespaces_;
  PositionSet session_names_;  // the keys of database 0 so far that a session could have
  uint64_t sessions_left_out_ = 0;

  BytePieces out_;
  uint64_t checksum_ = 0;                      // of all that was taken
  std::unordered_map<uint64_t, Large> large_;  // those that lack parts
  size_t large_bytes_ = 0;                     // their bytes together
  std::optional<uint64_t> open_;               // the large entry with which out_ ends
  BytePieces held_;                            // whole keys that wait for its end
  std::optional<uint32_t> selected_;           // the database at the end of Whole()
  std::string part_;                           // a buffer, kept for its memory
  size_t largest_ = 0;
  bool stepping_ = false;               // false: what the sink gets is handed out before a change
  bool sealed_ = false;                 // out_ ends with the checksum
  std::unique_ptr<SlotFilter> filter_;  // nullptr: all slots are the shard's
  std::unique_ptr<KeyspaceCapture> capture_;
};

}  // namespace cloakroom
