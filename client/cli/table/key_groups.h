#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "client/cli/table/file/text_file.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// Brings equal keys together, however many there are. They wait in temporary files, by their
/// hashes, and only one file at a time is in memory.
class KeyGroups {
 public:
  struct Item {
    std::string key;
    uint64_t line = 0;
    uint64_t hash = 0;  // of whatever the caller wants to compare
    uint64_t row = 0;   // tells apart the rows of one line
  };

  ///   errors  kIo  TMPDIR is full, or cannot be written
  [[nodiscard]] Result<void> Add(std::string_view key, uint64_t line = 0, uint64_t hash = 0,
                                 uint64_t row = 0);
  /// Calls `take` once for each key, with its items in the order in which they were added.
  [[nodiscard]] Result<void> ForEach(FunctionRef<Result<void>(std::span<const Item> group)> take);

 private:
  std::array<FilePtr, 128> files_;  // nullptr: it would be empty
};

}  // namespace cloakroom::tables
