#include "redis_compat/migrate/aof_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "redis_compat/migrate/aof_manifest.h"
#include "store/env/disk_path.h"

namespace cloakroom {
namespace {

constexpr std::string_view kManifestEnd = ".manifest";
constexpr uint64_t kManifestBytesMax = uint64_t{1} << 20;

/// Lists the files in `directory` whose names end with one of `ends`. Returns an empty list if the
/// directory does not exist. Skips unfinished files, whose names start with "temp-".
Result<std::vector<std::string>> ListEnding(Disk& disk, const std::string& directory,
                                            std::initializer_list<std::string_view> ends) {
  Result<std::vector<std::string>> names = disk.ListNow(directory);
  if (!names && names.error().code == Code::kNotFound) return std::vector<std::string>();
  if (!names) return names;
  std::erase_if(*names, [ends](const std::string& name) {
    return name.starts_with("temp-") ||
           std::none_of(ends.begin(), ends.end(),
                        [&name](std::string_view end) { return name.ends_with(end); });
  });
  return names;
}

/// Chooses the append-only file to import: `wanted` if it is in `names`, otherwise the only
/// candidate. Returns nullopt if `names` is empty.
Result<std::optional<std::string>> Choose(const std::string& directory,
                                          const std::vector<std::string>& names,
                                          const std::string& wanted) {
  if (names.empty()) return std::nullopt;
  if (std::find(names.begin(), names.end(), wanted) != names.end()) return wanted;
  if (names.size() == 1) return names.front();
  return Fail(
      Code::kInvalid,
      "{} holds several append-only files, {} and {} among them: name one with --import-aof",
      directory, names[0], names[1]);
}

Result<AofFiles> ReadManifest(Disk& disk, const std::string& path) {
  TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kRead));
  TRY(const uint64_t size_bytes, file->SizeNow());
  if (size_bytes > kManifestBytesMax)
    return Fail(Code::kInvalid, "{}: {} bytes, a manifest has at most {}", path, size_bytes,
                kManifestBytesMax);
  std::string text(size_bytes, '\0');
  TRY(const size_t got, file->ReadNow(0, text));
  text.resize(got);
  Result<std::vector<std::string>> names = ParseAofManifest(text);
  if (!names) return Fail(Code::kInvalid, "{}: {}", path, names.error().message);
  AofFiles files{.path = path, .parts = {}};
  for (const std::string& name : *names) {
    files.parts.push_back(DirectoryOf(path) + "/" + name);
    const Result<DiskFilePtr> part = disk.OpenNow(files.parts.back(), Disk::Mode::kRead);
    if (!part && part.error().code == Code::kNotFound)
      return Fail(Code::kNotFound, "{} lists {}, which does not exist", path, name);
    if (!part) return tl::unexpected(part.error());
  }
  return files;
}

}  // namespace

Result<AofFiles> ListAof(Disk& disk, const std::string& path) {
  if (path.ends_with(kManifestEnd)) return ReadManifest(disk, path);
  if (disk.ListNow(path)) {
    TRY(const std::vector<std::string> names, ListEnding(disk, path, {kManifestEnd}));
    TRY(const std::optional<std::string> name, Choose(path, names, ""));
    if (!name) return Fail(Code::kInvalid, "{} holds no file *{}", path, kManifestEnd);
    return ReadManifest(disk, path + "/" + *name);
  }
  TRY_VOID(disk.OpenNow(path, Disk::Mode::kRead));
  return AofFiles{.path = path, .parts = {path}};
}

Result<std::optional<AofFiles>> FindAof(Disk& disk, const AofPlace& place) {
  const std::string directory = place.directory + "/" + place.subdirectory;
  TRY(const std::vector<std::string> manifests, ListEnding(disk, directory, {kManifestEnd}));
  TRY(const std::optional<std::string> manifest,
      Choose(directory, manifests, place.name + std::string(kManifestEnd)));
  if (manifest) {
    TRY(AofFiles files, ReadManifest(disk, directory + "/" + *manifest));
    return files;
  }
  const std::string_view named = place.name.empty() ? ".aof" : std::string_view(place.name);
  TRY(const std::vector<std::string> singles, ListEnding(disk, place.directory, {".aof", named}));
  TRY(const std::optional<std::string> single, Choose(place.directory, singles, place.name));
  if (single) {
    const std::string path = place.directory + "/" + *single;
    return AofFiles{.path = path, .parts = {path}};
  }
  TRY(const std::vector<std::string> parts, ListEnding(disk, directory, {".aof", ".base.rdb"}));
  if (parts.empty()) return std::nullopt;
  return Fail(Code::kInvalid,
              "{} contains {}, a part of a Redis append-only file, but no manifest: select the "
              "file to read with --import-aof, or move the files away",
              directory, parts.front());
}

}  // namespace cloakroom
