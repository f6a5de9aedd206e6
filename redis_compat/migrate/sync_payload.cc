#include "redis_compat/migrate/sync_payload.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/log.h"
#include "store/base/number.h"
#include "store/base/text/shown_text.h"

namespace cloakroom {
namespace {

// Batches are small, so that committing one does not stall the event loop.
constexpr size_t kBatchBytes = size_t{64} << 10;
constexpr std::string_view kMarkPrefix = "EOF:";

/// As on a Redis replica, expired keys and fields are imported, and the primary deletes them later.
RdbImport::Options ImportOptions(MigrationTarget& target) {
  return {.now = 0,
          .wall_offset_ms = target.wall_offset_ms(),
          .batch_bytes_max = kBatchBytes,
          .deadline_min = target.deadline_min(),
          .left_out = [&target](const RdbKey& key) { target.LeftOut(key); }};
}

}  // namespace

std::optional<DumpFrame> DumpFrame::Parse(std::string_view line) {
  if (!line.starts_with('$')) return std::nullopt;
  line.remove_prefix(1);
  DumpFrame frame;
  if (line.starts_with(kMarkPrefix)) {
    if (line.size() != kMarkPrefix.size() + kMarkBytes) return std::nullopt;
    frame.mark = line.substr(kMarkPrefix.size());
    return frame;
  }
  int64_t size = 0;
  if (!ParseInteger(line, size) || size <= 0) return std::nullopt;
  frame.size = static_cast<uint64_t>(size);
  return frame;
}

SyncPayload::SyncPayload(DumpFrame frame, MigrationTarget& target, bool refuse_unsupported)
    : frame_(std::move(frame)),
      target_(target),
      refuse_unsupported_(refuse_unsupported),
      import_(target.keys(), ImportOptions(target),
              [this](WriteBatch& batch) { return CommitBatch(batch); }),
      reader_(import_) {}

Result<void> SyncPayload::CommitBatch(WriteBatch& batch) {
  if (refuse_unsupported_ && HasUnsupported())
    batch.Clear();
  else
    target_.Commit(batch);
  return {};
}

bool SyncPayload::HasUnsupported() const {
  const RdbImport::Report& report = import_.report();
  return report.other_keys > 0 || reader_.counters().functions > 0 ||
         reader_.counters().module_data > 0;
}

/// Fails with a list of the dump's unsupported data, unless such data is to be skipped.
Result<void> SyncPayload::Judge() const {
  if (!refuse_unsupported_ || !HasUnsupported()) return {};
  const RdbImport::Report& report = import_.report();
  const RdbReader::Counters& read = reader_.counters();
  std::string text;
  const auto add = [&text](std::string_view what) {
    text.append(text.empty() ? "" : "; ") += what;
  };
  if (report.other_keys > 0) add(DescribeOthers(report));
  if (read.functions > 0) add(fmt::format("{} function libraries", read.functions));
  if (read.module_data > 0) add(fmt::format("{} module data entries", read.module_data));
  return Fail(Code::kUnavailable,
              "unsupported data type for {}. Nothing was imported; option import-other-types skip "
              "leaves it out",
              text);
}

Result<size_t> SyncPayload::Feed(std::string_view bytes) {
  size_t taken = 0;
  if (!reader_.done()) {
    std::string_view piece = bytes;
    if (frame_.size)
      piece = piece.substr(0, std::min<uint64_t>(piece.size(), *frame_.size - read_));
    const uint64_t before = read_;
    TRY_VOID(FeedReader(piece));
    taken = static_cast<size_t>(read_ - before);
    if (!reader_.done()) return taken;
  }
  if (frame_.size) {
    if (read_ != *frame_.size)
      return Fail(Code::kInvalid, "the dump ends after {} bytes of {}", read_, *frame_.size);
    done_ = true;
    return taken;
  }
  TRY(const size_t marked, FeedMark(bytes.substr(taken)));
  return taken + marked;
}

Result<void> SyncPayload::FeedReader(std::string_view bytes) {
  TRY(const size_t used, reader_.Feed(bytes));
  read_ += used;
  // The error lists at most kListedMax keys, so the rest of the dump need not be read.
  if (refuse_unsupported_ && import_.report().others.size() == RdbImport::kListedMax)
    TRY_VOID(Judge());
  if (reader_.done()) {
    TRY_VOID(import_.Finish());
    const RdbReader::Counters& read = reader_.counters();
    if (!refuse_unsupported_ && read.functions + read.module_data > 0)
      Log(LogLevel::kWarning, "Skipped {} function libraries and {} module data entries",
          read.functions, read.module_data);
    return Judge();
  }
  return frame_.size && read_ == *frame_.size ? reader_.Finish() : Result<void>();
}

Result<size_t> SyncPayload::FeedMark(std::string_view bytes) {
  const std::string_view wanted = std::string_view(frame_.mark).substr(mark_read_);
  const size_t size = std::min(bytes.size(), wanted.size());
  if (bytes.substr(0, size) != wanted.substr(0, size))
    return Fail(Code::kInvalid,
                "the end marker of the RDB file, after {} bytes, does not match the announced one",
                read_);
  mark_read_ += size;
  done_ = mark_read_ == frame_.mark.size();
  return size;
}

}  // namespace cloakroom
