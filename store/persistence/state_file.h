#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// A small, atomically replaced file in the data directory:
///     magic (8) | format u32 | contents | CRC-32C of all preceding bytes
struct StateFile {
  static constexpr std::string_view kSpareSuffix = ".spare";

  std::string path;
  std::string_view magic;
  uint32_t format = 1;

  /// Replaces the file durably. Blocks.
  [[nodiscard]] Result<void> SaveNow(Disk& disk, std::string_view contents) const;
  /// Like SaveNow, but needs no free disk space for up to a block of contents. It overwrites a
  /// spare file, which then changes places with the file.
  [[nodiscard]] Result<void> SaveBySpareNow(Disk& disk, std::string_view contents) const;
  /// Creates the spare file if it is missing and the disk has room. Call it at startup. Blocks.
  void MakeSpare(Disk& disk) const;
  /// The handle of a running Save. Dropping it suppresses `done`, and leaves either the old or the
  /// new file.
  struct Saving;
  /// Replaces the file durably without blocking. Nothing else may write it before `done` is called.
  [[nodiscard]] std::shared_ptr<Saving> Save(Disk& disk, std::string_view contents,
                                             std::function<void(Result<void> result)> done) const;
  /// The contents of the file. No value if it does not exist. Blocks.
  ///   errors  kDamaged      the file is malformed, or its checksum is wrong
  ///           kUnavailable  written by a newer version
  [[nodiscard]] Result<std::optional<std::string>> Load(Disk& disk) const;
  /// The bytes of a file with `contents`.
  [[nodiscard]] std::string Sealed(std::string_view contents) const;

 private:
  [[nodiscard]] std::string SparePath() const { return path + std::string(kSpareSuffix); }
  [[nodiscard]] Result<void> ExchangeWithSpare(Disk& disk, std::string_view contents) const;
};

}  // namespace cloakroom
