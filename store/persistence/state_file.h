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

/// A small file of the data directory. It exists as a whole or not at all:
///     magic (8) | format u32 | contents | CRC-32C of all bytes before
struct StateFile {
  std::string path;
  std::string_view magic;
  uint32_t format = 1;

  /// Replaces the file durably. Blocks.
  [[nodiscard]] Result<void> SaveNow(Disk& disk, std::string_view contents) const;
  /// A Save under way. When its owner drops it, the file stays as it was or is replaced, and `done`
  /// is not called.
  struct Saving;
  /// Replaces the file durably without blocking. Nothing else may write it before `done` is called.
  [[nodiscard]] std::shared_ptr<Saving> Save(Disk& disk, std::string_view contents,
                                             std::function<void(Result<void> result)> done) const;
  /// The contents of the file. No value: there is no such file. Blocks.
  ///   errors  kDamaged      the file is malformed, or its checksum is wrong
  ///           kUnavailable  a newer build has written it
  [[nodiscard]] Result<std::optional<std::string>> Load(Disk& disk) const;

 private:
  [[nodiscard]] std::string Sealed(std::string_view contents) const;
};

}  // namespace cloakroom
