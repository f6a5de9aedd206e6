#include "store/replication/delayed_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "store/base/log.h"
#include "store/env/disk_path.h"
#include "store/wal/wal_recovery.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {
namespace {

// No more delayed records are accepted while this many bytes are waiting to be written.
constexpr uint64_t kPendingBytesMax = uint64_t{4} << 20;

/// Recovers the delayed records left by the previous process, if they follow record `applied`.
/// Reads only the newest segment. Older segments are read when their records are applied.
Result<std::optional<WalEnd>> Recover(Disk& disk, const std::string& directory, uint64_t applied) {
  TRY(const std::vector<WalSegment> segments, ListWalSegments(disk, directory));
  const auto holds = [](const WalSegment& segment) { return !segment.empty && segment.has_header; };
  const auto first = std::find_if(segments.begin(), segments.end(), holds);
  const auto last = std::find_if(segments.rbegin(), segments.rend(), holds);
  if (first == segments.end() || first->first > applied + 1) return std::nullopt;
  TRY(WalEnd end, RecoverWal(disk, directory, last->first,
                             [](const RecordHeader&, std::string_view) { return true; }));
  if (end.newest.sequence <= applied || !end.history) return std::nullopt;
  return end;
}

}  // namespace

Result<std::unique_ptr<DelayedRecords>> DelayedRecords::Open(const Env& env, std::string directory,
                                                             const RecordHeader& applied,
                                                             bool resume,
                                                             std::function<void()> wake) {
  TRY_VOID(MakeDirectoryDurably(env.disk, directory));
  std::optional<WalEnd> end;
  if (resume) {
    Result<std::optional<WalEnd>> found = Recover(env.disk, directory, applied.sequence);
    if (found)
      end = *std::move(found);
    else
      Log(LogLevel::kWarning,
          "Delayed records were lost on this replica, but the primary still has them: {}",
          found.error().message);
  }
  if (!end) {
    TRY_VOID(Remove(env.disk, directory));
    end.emplace();
    end->newest = applied;
    env.random.Fill(end->history.emplace().data(), sizeof(HistoryId));
  }
  std::unique_ptr<DelayedRecords> records(
      new DelayedRecords(env, std::move(directory), *end->history, applied, std::move(wake)));
  TRY_VOID(records->log_->StartNow(*end, end->newest.sequence));
  records->newest_ = end->newest;
  return records;
}

DelayedRecords::DelayedRecords(const Env& env, std::string directory, const HistoryId& history,
                               const RecordHeader& applied, std::function<void()> wake)
    : wake_(std::move(wake)),
      newest_(applied),
      next_(applied.sequence + 1),
      tail_(env.disk, history, next_,
            [this](uint64_t sequence) { return log_->writer().Find(sequence); }) {
  GroupCommit::Options options;
  options.log.directory = std::move(directory);
  options.log.history = history;
  options.pending_bytes_max = kPendingBytesMax;
  log_ = std::make_unique<GroupCommit>(env.clock, env.scheduler, env.disk, std::move(options),
                                       GroupCommit::Events{[this] { wake_(); },
                                                           [this](const Error& error) {
                                                             failure_ = error;
                                                             wake_();
                                                           }});
}

void DelayedRecords::Append(const RecordHeader& header, std::string_view ops) {
  log_->Append(header, ops);
  newest_ = header;
}

bool DelayedRecords::CanTake() const { return log_->HasSpace(0) && !log_->Congested(); }

const DelayedRecords::Record* DelayedRecords::Next() {
  if (read_.empty()) Read();
  return read_.empty() ? nullptr : &read_.front();
}

/// Reads a piece of the log: about 256 KiB, or one record.
void DelayedRecords::Read() {
  const uint64_t written = log_->Reached(AckLevel::kOs);
  if (reading_ || failure_ || tail_.next() > written) return;
  reading_ = true;
  tail_.Read(
      written,
      [this](const RecordHeader& header, std::string_view ops) {
        read_.push_back({header, std::string(ops)});
      },
      [this](Result<void> result) {
        reading_ = false;
        if (!result) failure_ = std::move(result).error();
        wake_();
      });
}

void DelayedRecords::Pop() {
  next_ = read_.front().header.sequence + 1;
  read_.pop_front();
}

bool DelayedRecords::Sync() {
  if (log_->Reached(AckLevel::kDisk) >= newest_.sequence) return true;
  log_->NeedDisk(newest_.sequence);
  log_->EndIteration();
  return false;
}

Result<void> DelayedRecords::Remove(Disk& disk, const std::string& directory) {
  const Result<std::vector<std::string>> names = disk.ListNow(directory);
  if (!names)
    return names.error().code == Code::kNotFound ? Result<void>() : tl::unexpected(names.error());
  for (const std::string& name : *names)
    if (ParseWalSegmentName(name)) TRY_VOID(disk.RemoveNow(fmt::format("{}/{}", directory, name)));
  return disk.SyncDirectoryNow(directory);
}

Result<void> DelayedRecords::Move(Disk& disk, const std::string& directory, const std::string& to) {
  TRY_VOID(MakeDirectoryDurably(disk, to));
  TRY(const std::vector<std::string> names, disk.ListNow(directory));
  for (const std::string& name : names)
    if (ParseWalSegmentName(name))
      TRY_VOID(
          disk.RenameNow(fmt::format("{}/{}", directory, name), fmt::format("{}/{}", to, name)));
  TRY_VOID(disk.SyncDirectoryNow(to));
  return disk.SyncDirectoryNow(directory);
}

}  // namespace cloakroom
