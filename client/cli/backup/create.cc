#include "client/cli/backup/create.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "client/cli/backup/staging_folder.h"
#include "client/cli/connection/calls.h"
#include "store/snapshot/snapshot_reader.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_disk.h"
#include "store/uv/uv_loop.h"

namespace cloakroom::backups {
namespace {

// A healthy server always replies within this timeout.
constexpr std::chrono::seconds kBackupReplyTimeout{40};
constexpr uint64_t kPipelinedReads = 8;

/// Makes termination signals shut down the connection instead of killing the process, so that
/// destructors run.
class InterruptGuard {
 public:
  explicit InterruptGuard(const Link& link) {
    socket_ = link.socket();
    Install([](int /*signal*/) {
      fired_ = 1;
      shutdown(socket_, SHUT_RDWR);
    });
  }
  ~InterruptGuard() { Install(SIG_DFL); }
  InterruptGuard(const InterruptGuard&) = delete;
  InterruptGuard& operator=(const InterruptGuard&) = delete;

  [[nodiscard]] static Result<void> Check() {
    if (fired_ != 0) return Fail(Code::kUnavailable, "interrupted");
    return {};
  }

 private:
  static void Install(void (*handler)(int)) {
    // Leave a signal ignored if it was ignored before, for example by nohup.
    for (const int number : {SIGINT, SIGTERM, SIGHUP})
      if (std::signal(number, handler) == SIG_IGN) std::signal(number, SIG_IGN);
  }

  static inline volatile std::sig_atomic_t socket_ = -1;
  static inline volatile std::sig_atomic_t fired_ = 0;
};

tl::unexpected<Error> UnexpectedReply(const redisReply* reply) {
  if (reply->type != REDIS_REPLY_ERROR)
    return Fail(Code::kInvalid, "the reply to SNAPSHOT is malformed");
  return ErrorOfReply(TextIn(*reply));
}

/// Asks the server to start a backup. Returns its manifest, still without file sizes and checksums.
Result<Manifest> RequestBackup(Link& link, ShowProgress show) {
  ReplyPtr reply;
  for (int attempt = 0; attempt < kBusyAttempts; ++attempt) {
    TRY(reply, link.Call(std::vector<std::string>{"SNAPSHOT", "BEGIN"}));
    if (!TextIn(*reply).starts_with("TRYAGAIN")) break;
    show(std::nullopt, "waiting for another backup or snapshot to end");
  }
  const auto parts = PartsOf(*reply);
  if (parts.size() < 5 || parts[4]->elements == 0) return UnexpectedReply(reply.get());
  Manifest manifest;
  manifest.id = TextIn(*parts[0]);
  // Use the local time, so that all backups in a directory are ordered by the same clock.
  manifest.created_ms = UvClock().WallMs();
  manifest.cluster = TextIn(*parts[2]);
  for (auto pairs = PartsOf(*parts[3]); pairs.size() >= 2; pairs = pairs.subspan(2))
    manifest.settings.emplace(TextIn(*pairs[0]), TextIn(*pairs[1]));
  for (const redisReply* const shard : PartsOf(*parts[4])) {
    const auto numbers = PartsOf(*shard);
    if (numbers.size() <= kCountNames.size()) return UnexpectedReply(shard);
    Manifest::File& file = manifest.files.emplace_back();
    file.shard = static_cast<uint64_t>(numbers[0]->integer);
    for (size_t i = 0; i < kCountNames.size(); ++i)
      file.counts[i] = static_cast<uint64_t>(numbers[i + 1]->integer);
  }
  return manifest;
}

/// Writes and syncs the snapshots of `backup`, and records their sizes.
Result<void> FetchSnapshots(Link& link, Disk& disk, Backup& backup, TimeMs show_each_ms,
                            ShowProgress show) {
  Manifest& manifest = *backup.manifest;
  std::vector<DiskFilePtr> files(manifest.files.size());
  for (size_t i = 0; i < files.size(); ++i) {
    TRY(files[i], disk.OpenNow(backup.PathOf(manifest.files[i]), Disk::Mode::kCreate));
  }
  UvClock clock;
  int64_t shows_us = 0;
  for (uint64_t sent = 0, received = 0;; ++received) {
    for (; sent < received + kPipelinedReads; ++sent)
      TRY_VOID(link.Send(std::vector<std::string>{"SNAPSHOT", "READ", std::to_string(sent)}));
    TRY(const ReplyPtr reply, link.Next());
    if (reply->type == REDIS_REPLY_NIL) break;
    const auto parts = PartsOf(*reply);
    const size_t index = parts.size() < 3 ? SIZE_MAX : static_cast<size_t>(parts[0]->integer);
    if (index >= files.size()) return UnexpectedReply(reply.get());
    TRY_VOID(files[index]->WriteNow(manifest.files[index].bytes, TextIn(*parts[2])));
    manifest.files[index].bytes += parts[2]->len;
    if (clock.MonotonicUs() < shows_us) continue;
    shows_us = clock.MonotonicUs() + show_each_ms * 1000;
    show(std::clamp(static_cast<double>(parts[1]->integer) / 100, 0.0, 1.0),
         fmt::format("{:.1f} MB", static_cast<double>(manifest.bytes()) / 1e6));
  }
  show(1, "syncing and verifying");
  for (const DiskFilePtr& file : files) TRY_VOID(file->SyncNow());
  return {};
}

/// Reads a snapshot back and verifies the checksums that the server computed.
Result<uint64_t> CheckSnapshot(Disk& disk, const std::string& path) {
  TRY(SnapshotReader reader, SnapshotReader::Open(disk, path));
  for (;;) {
    TRY_VOID(InterruptGuard::Check());
    TRY(const auto block, reader.Next());
    if (!block) return reader.header().sequence;
  }
}

Result<void> WriteManifest(Disk& disk, const std::string& path, const std::string& text) {
  TRY(DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kCreate));
  TRY_VOID(file->WriteNow(0, text));
  return file->SyncNow();
}

Result<Backup> FetchBackup(Link& link, const std::string& directory, TimeMs show_each_ms,
                           ShowProgress show) {
  UvLoop loop;
  UvDisk disk(loop);
  StagingFolder folder(disk);
  TRY_VOID(folder.Create(directory));
  const std::string manifest_path = fmt::format("{}/{}", folder.path(), kManifestName);
  TRY_VOID(disk.OpenNow(manifest_path, Disk::Mode::kCreate));  // an empty folder is never removed
  TRY(const Manifest begun, RequestBackup(link, show));
  Backup backup{folder.path(), begun.created_ms, begun};
  TRY_VOID(FetchSnapshots(link, disk, backup, show_each_ms, show));
  for (Manifest::File& file : backup.manifest->files) {
    TRY(file.record, CheckSnapshot(disk, backup.PathOf(file)));
    TRY(file.sha256, HashFile(backup.PathOf(file)));
  }
  // A backup is named by its time. If another run has begun in the same millisecond, take the next.
  for (;; backup.manifest->created_ms = ++backup.created_ms) {
    const std::string text = EncodeManifest(*backup.manifest);
    TRY_VOID(DecodeManifest(text));
    TRY_VOID(WriteManifest(disk, manifest_path, text));
    Result<std::string> published = folder.Publish(FolderName(backup.created_ms));
    if (!published && published.error().code == Code::kBusy) continue;
    TRY(backup.path, std::move(published));
    return backup;
  }
}

}  // namespace

Result<Backup> CreateBackup(Endpoint endpoint, const std::string& directory, TimeMs show_each_ms,
                            ShowProgress show) {
  umask(077);
  std::signal(SIGXFSZ, SIG_IGN);
  endpoint.timeout = kBackupReplyTimeout;
  TRY(Link link, Link::Open(endpoint));
  const InterruptGuard guard(link);
  Result<Backup> backup = FetchBackup(link, directory, show_each_ms, show);
  if (!backup) TRY_VOID(InterruptGuard::Check());
  return backup;
}

}  // namespace cloakroom::backups
