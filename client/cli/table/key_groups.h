#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "client/cli/table/file/text_file.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// Groups any number of items by key. Items are hash-partitioned into temporary files, and only
/// one file is in memory at a time.
class KeyGroups {
 public:
  struct Item {
    std::string key;
    uint64_t line = 0;
    uint64_t hash = 0;  // a caller-defined hash for comparing items
    uint64_t row = 0;   // distinguishes rows on the same line
  };

  ///   errors  kIo  TMPDIR is full or not writable
  [[nodiscard]] Result<void> Add(std::string_view key, uint64_t line = 0, uint64_t hash = 0,
                                 uint64_t row = 0);
  /// Calls `take` once per key, with that key's items in insertion order.
  [[nodiscard]] Result<void> ForEach(FunctionRef<Result<void>(std::span<const Item> group)> take);

 private:
  std::array<FilePtr, 128> files_;  // nullptr: the partition is empty
};

}  // namespace cloakroom::tables
