#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/persistence/persistence.h"
#include "store/rdb/dump_scan.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Produces an RDB file of a shard incrementally, as fast as the caller consumes it. The keyspace
/// allows one capture at a time, so the job waits for snapshots and digests, and they wait for it.
/// An urgent snapshot aborts the job.
class DumpJob {
 public:
  struct Options {
    std::string_view redis_version;           // outlives the job
    RdbDialect dialect = RdbDialect::kRedis;  // see DumpScan
    ListpackForm listpack_form = ListpackForm::kOld;
  };

  /// `persistence` may be null.
  DumpJob(Shard& shard, const Persistence* persistence, const Options& options)
      : shard_(shard), persistence_(persistence), options_(options) {}
  ~DumpJob() { Release(); }
  DumpJob(const DumpJob&) = delete;
  DumpJob& operator=(const DumpJob&) = delete;

  /// Scans a little, unless enough output is pending. Call between iterations. Returns whether more
  /// work is ready. After an error the job is unusable.
  ///   errors  kUnavailable  the state was replaced, or copied old values use too much memory
  [[nodiscard]] Result<bool> Step();
  /// Removes and returns the next piece of the file. Empty if none is ready.
  [[nodiscard]] std::string Take();
  /// Whether the capture has started, even if it was interrupted since.
  [[nodiscard]] bool began() const { return scan_ != nullptr || interrupted_; }
  /// Whether the whole file was taken.
  [[nodiscard]] bool done() const {
    return scan_ != nullptr && scan_->scanned() && scan_->pending_bytes() == 0;
  }
  [[nodiscard]] size_t MemoryBytes() const { return scan_ == nullptr ? 0 : scan_->MemoryBytes(); }

 private:
  void Begin();
  void Release();
  void WarnOfStreams() const;

  Shard& shard_;
  const Persistence* const persistence_;
  const Options options_;
  std::unique_ptr<DumpScan> scan_;
  size_t waiting_bytes_max_ = 0;
  bool captures_ = false;
  bool interrupted_ = false;
};

}  // namespace cloakroom
