#include "store/merge/merge_source.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "store/cluster/topology/vote_file.h"
#include "store/merge/merge_dumps.h"
#include "store/persistence/read_state.h"
#include "store/persistence/state_directory.h"
#include "store/rdb/dump_file.h"
#include "store/snapshot/recovery.h"
#include "store/snapshot/snapshot_loader.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {
namespace {

/// Finds the log directory, which the source node may have named differently. Returns an empty
/// string if there is none.
Result<std::string> FindLog(Disk& disk, const std::string& directory, const std::string& usual) {
  TRY(std::vector<std::string> names, disk.ListNow(directory));
  std::erase_if(names, [](const std::string& name) {
    return name == "delayed" || name.starts_with("diverged-");
  });
  names.insert(names.begin(), usual);
  for (const std::string& name : names) {
    std::string path = fmt::format("{}/{}", directory, name);
    if (name != usual && !disk.ListNow(path)) continue;
    TRY(const std::vector<WalSegment> segments, ListWalSegments(disk, path));
    if (!segments.empty()) return path;
  }
  return std::string();
}

/// If there is no log directory, the data directory is read as an empty log.
const std::string& LogDirectoryOf(const MergeSource& source) {
  return source.log_directory.empty() ? source.path : source.log_directory;
}

Result<StateEnd> ReadDirectory(Disk& disk, const MergeSource& source, Keyspace& keys) {
  return ReadState(disk, source.path, LogDirectoryOf(source), source.until, keys);
}

Result<void> ExamineDirectory(Disk& disk, const std::string& log_name, MergeSource& source,
                              Keyspace& keys) {
  TRY(const std::optional<Vote> stored, VoteFile::Peek(disk, source.path));
  // The vote file does not apply when recovering to an earlier point in time.
  if (stored && !source.until.time_ms) {
    source.vote = stored->document;
    source.node = stored->node;
  }
  TRY(const bool is_half, IsHalfReplaced(disk, source.path));
  source.has_state = false;
  if (is_half) return {};
  TRY(source.log_directory, FindLog(disk, source.path, log_name));
  Result<StateEnd> read = ReadDirectory(disk, source, keys);
  if (!read && read.error().code == Code::kOutOfRange && stored && source.until.time_ms) {
    TRY(const bool is_empty, HasNoState(disk, source.path, LogDirectoryOf(source)));
    source.has_later = !is_empty;
    return {};
  }
  TRY(const StateEnd end, std::move(read));
  source.has_later = end.has_later;
  source.is_past = end.is_past;
  source.has_state = end.newest.sequence > 0;
  if (!source.has_state && !stored)
    return Fail(Code::kInvalid,
                "it has no snapshot, no log and no topology. Name the dir of a node, or the file "
                "of a backup");
  source.end = {.sequence = end.newest.sequence,
                .epoch = end.newest.epoch,
                .time_ms = end.newest.time_ms,
                .wall_offset_ms = end.clock.offsets.newest(),
                .clock_skew_ms = end.clock.wall_offset_ms - end.clock.offsets.newest()};
  return {};
}

const std::string& SnapshotPathOf(const MergeSource& source) {
  return source.snapshot.empty() ? source.path : source.snapshot;
}

Result<void> Examine(Disk& disk, const SourceSettings& settings, MergeSource& source) {
  Keyspace keys(settings.databases, /*hash_seed=*/1);
  if (source.is_directory) {
    TRY_VOID(ExamineDirectory(disk, settings.log_name, source, keys));
  } else {
    TRY(const DumpHead head, ReadDumpHead(disk, source.path));
    if (head.is_dump && !head.has_snapshot) return ExamineDump(disk, settings, source);
    if (head.has_snapshot) {
      source.snapshot = settings.spare_path;
      TRY_VOID(ExtractSnapshot(disk, source.path, source.snapshot));
    }
    TRY(SnapshotLoader loader, SnapshotLoader::Open(disk, SnapshotPathOf(source)));
    TRY_VOID(loader.Step(keys, 1));  // The topology is in the snapshot's first block.
    source.end = loader.header();
    source.is_past = true;
  }
  if (keys.origin().empty()) return {};
  TRY(source.origin, DecodeTopology(std::string(keys.origin())));
  // Ignore a logged topology that was restored from another cluster's data.
  if (source.vote != nullptr && source.vote->topology.cluster != source.origin->topology.cluster)
    source.origin = nullptr;
  return {};
}

}  // namespace

Result<MergeSource> ExamineSource(Disk& disk, const std::string& path,
                                  const SourceSettings& settings) {
  MergeSource source{
      .path = path, .is_directory = disk.ListNow(path).has_value(), .until = settings.until};
  const Result<void> examined = Examine(disk, settings, source);
  if (examined && !source.is_directory &&
      source.wall_ms() > source.until.time_ms.value_or(INT64_MAX))
    return Fail(Code::kOutOfRange, "{} was saved after the recovery target: leave it out", path);
  if (examined) return source;
  const Error& error = examined.error();
  if (error.message.find(path) != std::string::npos) return tl::unexpected(error);
  return Fail(error.code, "{}: {}", path, error.message);
}

Result<void> LoadSource(Disk& disk, const MergeSource& source, Keyspace& keys) {
  if (source.is_directory) {
    TRY_VOID(ReadDirectory(disk, source, keys));
    return {};
  }
  if (source.dump != nullptr) return LoadDump(disk, source, keys);
  TRY(SnapshotLoader loader, SnapshotLoader::Open(disk, SnapshotPathOf(source)));
  for (bool more = true; more;) {
    TRY(more, loader.Step(keys, size_t{1} << 20));
  }
  return {};
}

}  // namespace cloakroom
