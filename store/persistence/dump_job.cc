#include "store/persistence/dump_job.h"

#include <algorithm>
#include <utility>

#include "store/base/format.h"
#include "store/base/log.h"
#include "store/base/text/shown_text.h"
#include "store/rdb/rdb_stream.h"
#include "store/shard/store_clock.h"

namespace cloakroom {
namespace {

constexpr size_t kDumpUnits = 16;  // units of work per step of a dump
constexpr size_t kDumpShare = 4;   // A dump may buffer up to 1/N of the memory in use.

}  // namespace

void DumpJob::Begin() {
  const PersistenceOptions kept =
      persistence_ == nullptr ? PersistenceOptions() : persistence_->options();
  const RecordHeader newest = shard_.newest();
  const SnapshotHeader header{HistoryId{},
                              newest.sequence,
                              newest.epoch,
                              newest.time_ms,
                              shard_.clock().offsets().At(newest.time_ms),
                              shard_.clock().clock_skew_ms()};
  scan_ = std::make_unique<DumpScan>(shard_.keys(), header,
                                     DumpScan::Options{.redis_version = options_.redis_version,
                                                       .wall_ms = shard_.wall(),
                                                       .wall_offset_ms = shard_.wall_offset_ms(),
                                                       .zstd_level = kept.zstd_level,
                                                       .dialect = options_.dialect,
                                                       .listpack_form = options_.listpack_form});
  // A modified value may be buffered twice: as a Redis key, and in the embedded snapshot.
  waiting_bytes_max_ =
      std::max<size_t>(2 * kept.snapshot_waiting_bytes, shard_.Measure().Used() / kDumpShare);
  captures_ = true;
  shard_.SetInterruptibleCapture([this] {
    scan_.reset();
    captures_ = false;
    interrupted_ = true;
  });
}

void DumpJob::Release() {
  if (std::exchange(captures_, false)) shard_.SetInterruptibleCapture(nullptr);
}

Result<bool> DumpJob::Step() {
  if (interrupted_ || (scan_ == nullptr && shard_.loading()))
    return Fail(Code::kUnavailable,
                "aborted because the data is being replaced or saved in the foreground");
  if (scan_ == nullptr) {
    if (shard_.has_interruptible_capture()) return false;
    if (persistence_ != nullptr && persistence_->captures()) return false;
    Begin();
  }
  if (scan_->scanned()) return false;
  if (const size_t waiting = scan_->WaitingBytes(); waiting > waiting_bytes_max_)
    return Fail(Code::kUnavailable,
                "aborted because the transfer is too slow for the write rate: {} bytes are "
                "buffered, and the limit is {}",
                waiting, waiting_bytes_max_);
  if (scan_->pending_bytes() >= 2 * BytePieces::kPieceBytes) return false;
  scan_->Step(kDumpUnits);
  if (!scan_->scanned()) return true;
  Release();
  WarnOfStreams();
  return true;
}

void DumpJob::WarnOfStreams() const {
  const DumpScan::Keys& streams = scan_->version_dependent_streams();
  if (streams.empty()) return;
  const auto& [db, key] = *streams.begin();
  Log(LogLevel::kWarning, "{}. In the RDB file, this affects {}, such as {} (db {})",
      ListpackFormWarning(options_.listpack_form), Counted(streams.size(), "stream"),
      RedactedKey(key), db);
}

std::string DumpJob::Take() {
  if (scan_ == nullptr || (!scan_->scanned() && scan_->pending_bytes() < BytePieces::kPieceBytes))
    return {};
  return scan_->Take();
}

}  // namespace cloakroom
