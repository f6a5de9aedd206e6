#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// "image-00000000000000000042.img" for the image of record 42.
[[nodiscard]] std::string ImageName(uint64_t sequence);
/// The number in the name of an image. No value: the file is no image.
[[nodiscard]] std::optional<uint64_t> ParseImageName(std::string_view name);

/// An image that is not complete has this after its name.
inline constexpr std::string_view kUnfinishedSuffix = ".tmp";
/// An unfinished image that was begun with a blocking call has this after its name. An ImageSaver
/// that gives up an image of the same record may still write to its own file.
inline constexpr std::string_view kUnfinishedNowSuffix = ".now.tmp";

// How the file of an image is written.
inline constexpr size_t kWriteBytes = 256 << 10;  // the smallest write that is worth its cost
inline constexpr uint64_t kSyncEach = uint64_t{32} << 20;  // so that no sync takes long

struct ImageFile {
  std::string path;
  uint64_t sequence = 0;
  uint64_t bytes = 0;
};

struct ImageList {
  std::vector<ImageFile> images;        // newest first
  std::vector<std::string> unfinished;  // of a process that has ended; a start removes them
};
/// The images in `directory`, found by their names. None if there is no such directory. Does not
/// read the images.
[[nodiscard]] Result<ImageList> ListImages(Disk& disk, const std::string& directory);

// A mark in the directory says that its state continues as a new history. Records after that state
// were given up, and other nodes may know them. The mark stays until an image has the new history.

/// Sets the mark and makes it durable.
[[nodiscard]] Result<void> MarkNewHistory(Disk& disk, const std::string& directory);
[[nodiscard]] Result<bool> HasNewHistoryMark(Disk& disk, const std::string& directory);
[[nodiscard]] Result<void> RemoveNewHistoryMark(Disk& disk, const std::string& directory);

/// The name of another mark. It says that no image leads up to the log that begins with record
/// `first`.
[[nodiscard]] std::string LooseLogMark(uint64_t first);
/// The first record in the name of such a mark. No value: the file is no such mark.
[[nodiscard]] std::optional<uint64_t> ParseLooseLogMark(std::string_view name);

}  // namespace cloakroom
