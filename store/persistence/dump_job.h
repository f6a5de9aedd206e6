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

/// Makes the bytes of one dump file of a shard in slices, as fast as they are taken. A keyspace
/// allows one capture at a time, so the job waits for images and digests, and they wait for it. An
/// image that cannot wait ends it.
class DumpJob {
 public:
  struct Options {
    std::string_view redis_version;           // outlives the job
    RdbDialect dialect = RdbDialect::kRedis;  // see DumpScan
  };

  /// `persistence` keeps the shard on disk. nullptr: nothing does.
  DumpJob(Shard& shard, const Persistence* persistence, const Options& options)
      : shard_(shard), persistence_(persistence), options_(options) {}
  ~DumpJob() { Release(); }
  DumpJob(const DumpJob&) = delete;
  DumpJob& operator=(const DumpJob&) = delete;

  /// Scans a little, unless enough bytes wait to be taken. Call it between two turns.
  ///   returns  whether there is more to do now
  ///   errors   kUnavailable  the state was replaced, or changes take too much memory. The job is
  ///                          of no more use
  [[nodiscard]] Result<bool> Step();
  /// Takes the next piece of the file. Empty: none is ready.
  [[nodiscard]] std::string Take();
  /// Whether the job has a capture, or had one.
  [[nodiscard]] bool began() const { return scan_ != nullptr || interrupted_; }
  /// Whether the whole file was taken.
  [[nodiscard]] bool done() const {
    return scan_ != nullptr && scan_->scanned() && scan_->pending_bytes() == 0;
  }
  [[nodiscard]] size_t MemoryBytes() const { return scan_ == nullptr ? 0 : scan_->MemoryBytes(); }

 private:
  void Begin();
  void Release();

  Shard& shard_;
  const Persistence* const persistence_;
  const Options options_;
  std::unique_ptr<DumpScan> scan_;
  size_t waiting_bytes_max_ = 0;
  bool captures_ = false;
  bool interrupted_ = false;
};

}  // namespace cloakroom
