#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/collections/element_buffer.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"
#include "store/rdb/rdb_sink.h"

namespace cloakroom {

/// Converts the contents of a dump into batches of ops, so that an import takes the normal write
/// path. Existing keys are replaced. LRU and LFU statistics are dropped, as they are not state.
class RdbImport final : public RdbSink {
 public:
  struct Options {
    TimeMs now = 0;                    // keys and fields expired by then are skipped
    TimeMs wall_offset_ms = 0;         // the dump's clock minus the clock of `now`
    bool refuse_other_types = false;   // false: list and skip them
    size_t batch_bytes_max = 1 << 20;  // approximately: one string may be larger
    TimeMs deadline_min = 1;           // earlier deadlines are raised to this
    /// Called for each skipped key, with its deadline converted to the clock of `now`.
    std::function<void(const RdbKey& key)> left_out{};
  };
  /// Commits the batch as a record and clears it. A large collection takes several records.
  using Commit = std::function<Result<void>(WriteBatch& batch)>;

  /// `keys` is the destination. It is only read, for its database count and hash function.
  RdbImport(const Keyspace& keys, const Options& options, Commit commit);

  /// Commits the last batch. Call it once, when the reader is done.
  [[nodiscard]] Result<void> Finish();

  /// A key that was skipped.
  struct OtherKey {
    uint32_t db = 0;
    std::string key;
    std::string_view type;
  };
  struct Report {
    uint64_t keys = 0;
    uint64_t expired_keys = 0;
    uint64_t other_keys = 0;
    std::map<std::string_view, uint64_t> other_types;  // key count by type
    std::vector<OtherKey> others;                      // the first kListedMax of them
    uint64_t expired_fields = 0;
    std::optional<uint32_t> stream_db;  // the database selected in the replication stream
  };
  static constexpr size_t kListedMax = 100;
  [[nodiscard]] const Report& report() const { return report_; }

  [[nodiscard]] TimeMs wall_offset_ms() const override { return options_.wall_offset_ms; }
  Result<void> Aux(std::string_view name, std::string_view value) override;
  Result<void> Begin(const RdbKey& key) override;
  Result<void> String(std::string_view value) override;
  Result<void> Part(OpKind kind, const OpElements& elements) override;
  Result<void> FieldWithDeadline(std::string_view field, std::string_view value,
                                 TimeMs deadline) override;
  Result<void> End() override;
  Result<void> Other(const RdbKey& key, std::string_view type) override;

 private:
  [[nodiscard]] TimeMs OwnDeadline(TimeMs dumped) const;
  [[nodiscard]] Result<void> CommitIfLarge();
  void AddTimedFields(TimeMs key_deadline);

  const Keyspace& keys_;
  const Options options_;
  const Commit commit_;
  WriteBatch batch_;
  Report report_;
  RdbKey key_;
  KeyRef ref_;
  WriteBatch::OpenOp open_;
  ElementBuffer timed_;  // the key's fields with deadlines, not yet in the batch
  bool expired_ = false;
  bool made_ = false;  // part of the key has been added to a batch
};

/// The memory that the value of a DUMP payload takes in a server, without its key.
struct DumpFootprint {
  int64_t held_bytes = 0;
  int64_t reserve_bytes = 0;  // what RESTORE must find free beyond that
};
/// Measures `payload` by loading it into `scratch`. An unsupported or damaged one takes no memory.
[[nodiscard]] DumpFootprint FootprintOf(Keyspace& scratch, std::string_view payload);

/// Summarizes the skipped keys, with prefixes of the first few names: "2 of type array, 1 of type
/// module: jo... (db 0, array), qu... (db 0, array), ...".
[[nodiscard]] std::string DescribeOthers(const RdbImport::Report& report);

}  // namespace cloakroom
