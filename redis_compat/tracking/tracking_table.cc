#include "redis_compat/tracking/tracking_table.h"

#include <algorithm>
#include <utility>

namespace cloakroom {

void TrackingTable::Add(std::string_view key, uint64_t reader,
                        FunctionRef<bool(uint64_t)> is_gone) {
  constexpr size_t kIndexes = 256;
  if (indexes_.empty()) indexes_.resize(kIndexes, Index(0, hash_));
  Index& index = IndexOf(key);
  auto found = index.find(key);
  if (found == index.end()) {
    const auto row = rows_.insert(rows_.end(), {std::string(key), {}});
    found = index.emplace(row->key, row).first;
    key_bytes_ += key.size();
  }
  std::vector<uint64_t>& readers = found->second->readers;
  if (std::ranges::binary_search(readers, reader)) return;
  if (readers.size() == readers.capacity()) items_ -= std::erase_if(readers, is_gone);
  readers.insert(std::ranges::lower_bound(readers, reader), reader);
  ++items_;
}

TrackingTable::Row TrackingTable::Take(std::string_view key) {
  if (rows_.empty()) return {};
  const auto found = IndexOf(key).extract(key);
  if (found.empty()) return {};
  Row row = std::move(*found.mapped());
  rows_.erase(found.mapped());
  key_bytes_ -= row.key.size();
  items_ -= row.readers.size();
  return row;
}

void TrackingTable::Clear() {
  cleared_rows_.splice(cleared_rows_.end(), rows_);
  for (Index& index : indexes_)
    if (!index.empty()) cleared_indexes_.push_back(std::move(index));
  indexes_.clear();
  items_ = key_bytes_ = 0;
}

bool TrackingTable::FreeCleared() {
  constexpr size_t kSliceRows = 4096;
  for (size_t freed = 0; freed < kSliceRows && !cleared_indexes_.empty();) {
    for (const auto& [key, row] : cleared_indexes_.back()) cleared_rows_.erase(row);
    freed += cleared_indexes_.back().size();
    cleared_indexes_.pop_back();
  }
  return !cleared_indexes_.empty();
}

size_t TrackingTable::bytes() const {
  constexpr size_t kRowBytes = 144;  // per-key overhead: a list node, a hash node and a bucket
  return rows_.size() * kRowBytes + key_bytes_ + items_ * 2 * sizeof(uint64_t);
}

}  // namespace cloakroom
