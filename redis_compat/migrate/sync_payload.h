#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/migrate/migration_target.h"
#include "store/base/result.h"
#include "store/rdb/rdb_import.h"
#include "store/rdb/rdb_reader.h"

namespace cloakroom {

/// How a primary delimits a dump: by its size or, if that is unknown, by a 40-byte mark sent before
/// and after it. A dump in an append-only file has neither.
struct DumpFrame {
  std::optional<uint64_t> size;
  std::string mark;  // the EOF marker, used if the size is unknown

  static constexpr size_t kMarkBytes = 40;

  /// Parses "$<size>" or "$EOF:<40 bytes>". Returns nullopt for any other line.
  [[nodiscard]] static std::optional<DumpFrame> Parse(std::string_view line);
};

/// Reads a dump into a target, during a full sync or from an append-only file. Unsupported types
/// are skipped or refused. After a refusal nothing more is committed, but the dump is read to its
/// end, so that the error can name all unsupported types.
class SyncPayload {
 public:
  SyncPayload(DumpFrame frame, MigrationTarget& target, bool refuse_unsupported);
  SyncPayload(const SyncPayload&) = delete;
  SyncPayload& operator=(const SyncPayload&) = delete;

  /// Consumes the next bytes of the dump. Returns fewer than `bytes.size()` only at the dump's end.
  ///   errors  kInvalid      the dump is damaged
  ///           kUnavailable, kOutOfRange  the dump holds something unsupported
  [[nodiscard]] Result<size_t> Feed(std::string_view bytes);

  /// Whether the dump is complete and committed.
  [[nodiscard]] bool done() const { return done_; }
  [[nodiscard]] const RdbImport::Report& report() const { return import_.report(); }
  [[nodiscard]] const DumpFrame& frame() const { return frame_; }
  /// How much of the dump is read, without the mark.
  [[nodiscard]] uint64_t read_bytes() const { return read_; }

 private:
  [[nodiscard]] Result<void> CommitBatch(WriteBatch& batch);
  [[nodiscard]] bool HasUnsupported() const;
  [[nodiscard]] Result<void> Judge() const;
  [[nodiscard]] Result<void> FeedReader(std::string_view bytes);
  [[nodiscard]] Result<size_t> FeedMark(std::string_view bytes);

  const DumpFrame frame_;
  MigrationTarget& target_;
  const bool refuse_unsupported_;
  RdbImport import_;
  RdbReader reader_;
  uint64_t read_ = 0;
  size_t mark_read_ = 0;
  bool done_ = false;
};

}  // namespace cloakroom
