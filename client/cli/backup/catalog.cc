#include "client/cli/backup/catalog.h"

#include <openssl/evp.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <numeric>
#include <optional>
#include <set>

#include "client/cli/backup/staging_folder.h"
#include "store/base/check.h"
#include "store/base/format.h"
#include "store/base/sha256.h"
#include "store/base/text/dated_name.h"

namespace cloakroom::backups {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kManifestBytesMax = 64 << 20;

DatedName FolderPattern() { return *DatedName::Parse("%Y%m%dT%H%M%S"); }

std::optional<TimeMs> TimeOfFolder(const std::string& name) {
  const size_t dot = name.find('.');
  const std::optional<TimeMs> second = FolderPattern().TimeOf(name.substr(0, dot));
  if (!second || dot == name.npos || name.size() != dot + 5) return std::nullopt;
  const TimeMs time = *second + std::atoi(name.c_str() + dot + 1);
  return FolderName(time) == name ? std::optional(time) : std::nullopt;
}

/// Returns the size of a regular file. Fails for other file types, so that a pipe or device is
/// never read.
Result<uint64_t> SizeOfFile(const fs::path& path) {
  std::error_code error;
  const uint64_t size = fs::file_size(path, error);
  if (error) return Fail(Code::kIo, "{}: {}", path.filename().string(), error.message());
  return size;
}

Result<void> ReadInPieces(const std::string& path, FunctionRef<void(std::string_view)> take) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"),
                                                             std::fclose);
  std::string buffer(size_t{256} << 10, '\0');
  while (file != nullptr && std::ferror(file.get()) == 0) {
    if (std::feof(file.get()) != 0) return {};
    take({buffer.data(), std::fread(buffer.data(), 1, buffer.size(), file.get())});
  }
  return Fail(Code::kIo, "cannot read {}: {}", path, std::strerror(errno));
}

Result<Manifest> ReadManifest(const fs::path& path) {
  TRY(const uint64_t size, SizeOfFile(path));
  if (size > kManifestBytesMax) return Fail(Code::kDamaged, "{} is too large", kManifestName);
  std::string text;
  TRY_VOID(ReadInPieces(path, [&text](std::string_view piece) { text += piece; }));
  return DecodeManifest(text);
}

/// A folder counts as a backup if it contains a manifest or is named like a backup.
std::optional<Backup> OpenBackup(fs::path path) {
  if (!path.has_filename()) path = path.parent_path();
  const std::optional<TimeMs> named = TimeOfFolder(path.filename());
  std::error_code error;
  if (!(named ? fs::is_directory(path, error) : fs::exists(path / kManifestName, error)))
    return std::nullopt;
  Backup backup{path, named.value_or(0), ReadManifest(path / kManifestName)};
  if (backup.manifest) backup.created_ms = backup.manifest->created_ms;
  return backup;
}

Result<void> VerifyFile(const std::string& path, const Manifest::File& file, Depth depth) {
  TRY(const uint64_t size, SizeOfFile(path));
  if (size != file.bytes)
    return Fail(Code::kDamaged, "{} has {} bytes instead of {}", file.name(), size, file.bytes);
  if (depth == Depth::kSizes) return {};
  TRY(const std::string hash, HashFile(path));
  if (hash != file.sha256)
    return Fail(Code::kDamaged, "{} does not match its checksum", file.name());
  return {};
}

Result<void> VerifyFiles(const Backup& backup, Depth depth) {
  if (!backup.manifest) return tl::unexpected(backup.manifest.error());
  std::string damage;
  for (const Manifest::File& file : backup.manifest->files)
    if (const Result<void> intact = VerifyFile(backup.PathOf(file), file, depth); !intact)
      damage.append(damage.empty() ? "" : "; ").append(intact.error().message);
  if (!damage.empty()) return Fail(Code::kDamaged, "{}", damage);
  return {};
}

/// Whether the folder still has the name that `backup create` gave it, and no extra files.
bool IsPrunable(const Backup& backup) {
  std::error_code error;
  if (!backup.manifest || fs::path(backup.path).filename() != FolderName(backup.created_ms) ||
      fs::is_symlink(backup.path, error))
    return false;
  std::set<std::string> own = {std::string(kManifestName)};
  for (const Manifest::File& file : backup.manifest->files) own.insert(file.name());
  const auto names = ListDirectory(backup.path);
  return names && std::ranges::all_of(
                      *names, [&own](const std::string& name) { return own.contains(name); });
}

uint64_t EntriesOf(const Manifest& manifest) {
  const Counts counts = manifest.counts();
  return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
}

/// Whether the server seems to have lost data between two backups: it is now empty, or its log has
/// restarted and it has less than half as many entries.
bool HasLostData(const Manifest& old, const Manifest& newest) {
  const bool started_over = newest.files.front().record < old.files.front().record;
  return (EntriesOf(newest) == 0 || started_over) && 2 * EntriesOf(newest) < EntriesOf(old);
}

}  // namespace

std::string FolderName(TimeMs created_ms) {
  return fmt::format("{}.{:03}Z", FolderPattern().At(created_ms), created_ms % 1000);
}

Result<std::vector<Backup>> ListBackups(const std::string& directory) {
  TRY(const std::vector<std::string> names, ListDirectory(directory));
  std::vector<Backup> found;
  for (const std::string& name : names) {
    if (name.starts_with('.')) continue;
    if (auto backup = OpenBackup(fs::path(directory) / name)) found.push_back(*std::move(backup));
  }
  std::ranges::sort(found, std::greater(), &Backup::created_ms);
  return found;
}

Result<Backup> FindBackup(const std::string& path) {
  std::optional<Backup> backup = OpenBackup(path);
  if (backup && backup->manifest) return *std::move(backup);
  // An unrelated manifest.json must not hide the backups next to it.
  Result<std::vector<Backup>> all = ListBackups(path);
  if (all && !all->empty()) {
    all->front().newest_of = path;
    return std::move(all->front());
  }
  if (backup) return *std::move(backup);
  TRY_VOID(all);
  return Fail(Code::kNotFound, "{} has no {}, and contains no backup", path, kManifestName);
}

Result<std::string> HashFile(const std::string& path) {
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(),
                                                                   EVP_MD_CTX_free);
  CHECK(EVP_DigestInit(context.get(), EVP_sha256()) == 1);
  TRY_VOID(ReadInPieces(path, [&context](std::string_view piece) {
    EVP_DigestUpdate(context.get(), piece.data(), piece.size());
  }));
  Sha256Hash hash;
  CHECK(EVP_DigestFinal(context.get(), hash.data(), nullptr) == 1);
  return HexText(std::string(hash.begin(), hash.end()));
}

Result<void> VerifyBackup(const Backup& backup, Depth depth) {
  Result<void> intact = VerifyFiles(backup, depth);
  if (intact || backup.newest_of.empty()) return intact;
  for (const Backup& other : ListBackups(backup.newest_of).value_or(std::vector<Backup>())) {
    if (other.path == backup.path || !VerifyFiles(other, depth)) continue;
    intact.error().message += "; the newest intact backup is " + other.path;
    break;
  }
  return intact;
}

Result<void> PruneBackups(const std::string& directory, const Backup& newest, uint32_t keep,
                          FunctionRef<void(const std::string&)> say) {
  TRY(std::vector<Backup> others, ListBackups(directory));
  const auto is_empty = [](const Backup& backup) { return EntriesOf(*backup.manifest) == 0; };
  // When two backups run concurrently, the earlier run must not delete the later run's backup.
  std::erase_if(others, [&](const Backup& backup) {
    return !IsPrunable(backup) || backup.created_ms >= newest.created_ms ||
           backup.manifest->cluster != newest.manifest->cluster;
  });
  Result<void> pruned;
  uint32_t kept = 1;
  uint32_t kept_with_data = 1;
  for (const Backup& backup : others) {
    if (HasLostData(*backup.manifest, *newest.manifest)) {
      say(fmt::format("warning: {} is kept, because its data seems to be lost", backup.path));
    } else if ((is_empty(backup) ? kept : kept_with_data) >= keep) {
      const Result<void> deleted = StagingFolder::Discard(backup.path);
      say(deleted ? "deleted " + backup.path : "warning: " + deleted.error().message);
      if (!deleted) pruned = Fail(Code::kIo, "not all old backups could be deleted");
    } else if (const Result<void> intact = VerifyBackup(backup); !intact) {
      say(fmt::format("warning: {} is damaged: {}", backup.path, intact.error().message));
    } else {
      ++kept;
      if (!is_empty(backup)) ++kept_with_data;
    }
  }
  return pruned;
}

}  // namespace cloakroom::backups
