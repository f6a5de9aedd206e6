#include "client/cli/table/key_groups.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

#include "store/base/hash.h"

namespace cloakroom::tables {
namespace {

// The header of an item in a temporary file: its key size, line number, hash and row.
using ItemHead = std::array<uint64_t, 4>;

tl::unexpected<Error> TemporaryFileFails() {
  return Fail(Code::kIo, "cannot use a file in TMPDIR: {}", std::strerror(errno));
}

Result<std::vector<KeyGroups::Item>> ReadItems(std::FILE* file) {
  if (std::fseek(file, 0, SEEK_SET) != 0) return TemporaryFileFails();
  std::vector<KeyGroups::Item> items;
  for (ItemHead head{}; std::fread(head.data(), sizeof head, 1, file) == 1;) {
    items.push_back({std::string(head[0], '\0'), head[1], head[2], head[3]});
    if (std::fread(items.back().key.data(), 1, head[0], file) != head[0])
      return TemporaryFileFails();
  }
  if (std::ferror(file) != 0) return TemporaryFileFails();
  return items;
}

}  // namespace

Result<void> KeyGroups::Add(std::string_view key, uint64_t line, uint64_t hash, uint64_t row) {
  // Use a different seed from Pipeline, or all keys of one temporary file would go to the same
  // connection.
  constexpr uint64_t kSeed = 1;
  FilePtr& file = files_[HashBytes(key, kSeed) % files_.size()];
  if (file == nullptr) {
    TRY(file, TemporaryFile());
  }
  const ItemHead head = {key.size(), line, hash, row};
  if (std::fwrite(head.data(), sizeof head, 1, file.get()) != 1 ||
      std::fwrite(key.data(), 1, key.size(), file.get()) != key.size())
    return TemporaryFileFails();
  return {};
}

Result<void> KeyGroups::ForEach(FunctionRef<Result<void>(std::span<const Item> group)> take) {
  for (const FilePtr& file : files_) {
    if (file == nullptr) continue;
    TRY(std::vector<Item> items, ReadItems(file.get()));
    std::ranges::stable_sort(items, {}, &Item::key);
    for (size_t first = 0, end = 0; first < items.size(); first = end) {
      while (end < items.size() && items[end].key == items[first].key) ++end;
      TRY_VOID(take(std::span(items).subspan(first, end - first)));
    }
  }
  return {};
}

}  // namespace cloakroom::tables
