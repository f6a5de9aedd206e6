#include "store/persistence/directory_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "store/persistence/state_file.h"

namespace cloakroom {

bool IsDirectoryFileName(std::string_view name) {
#define CLOAKROOM_LIST_NAME(constant, text) file_name::constant,
  constexpr std::array kNames = {CLOAKROOM_DIRECTORY_FILES(CLOAKROOM_LIST_NAME)};
#undef CLOAKROOM_LIST_NAME
  if (name.ends_with(StateFile::kSpareSuffix)) name.remove_suffix(StateFile::kSpareSuffix.size());
  return std::ranges::find(kNames, name) != kNames.end();
}

std::string PathIn(const std::string& directory, std::string_view name) {
  return fmt::format("{}/{}", directory, name);
}

Result<bool> HasFile(Disk& disk, const std::string& directory, std::string_view name) {
  const Result<DiskFilePtr> file = disk.OpenNow(PathIn(directory, name), Disk::Mode::kRead);
  if (!file && file.error().code != Code::kNotFound) return tl::unexpected(file.error());
  return file.has_value();
}

Result<void> CreateMarker(Disk& disk, const std::string& directory, std::string_view name) {
  TRY(const DiskFilePtr file, disk.OpenNow(PathIn(directory, name), Disk::Mode::kCreate));
  TRY_VOID(file->SyncNow());
  return disk.SyncDirectoryNow(directory);
}

Result<void> RemoveMarker(Disk& disk, const std::string& directory, std::string_view name) {
  Result<void> removed = disk.RemoveNow(PathIn(directory, name));
  if (!removed && removed.error().code != Code::kNotFound) return removed;
  return disk.SyncDirectoryNow(directory);
}

}  // namespace cloakroom
