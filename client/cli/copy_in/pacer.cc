#include "client/cli/copy_in/pacer.h"

#include <algorithm>

#include "store/base/hash.h"

namespace cloakroom::copy_in {
namespace {

// The DUMP of a smaller value costs the source about as much as serving the write did.
constexpr size_t kLargeValueBytes = size_t{1} << 10;
constexpr size_t kReleasedBytes = size_t{1} << 20;  // the values that are released together

}  // namespace

void Pacer::RecordSize(uint32_t db, std::string_view key, size_t bytes) {
  if (bytes >= kLargeValueBytes)
    sizes_[HashBytes(key, db)] = bytes;
  else
    sizes_.erase(HashBytes(key, db));
}

bool Pacer::IsLarge(uint32_t db, std::string_view key) const {
  return sizes_.contains(HashBytes(key, db));
}

void Pacer::Defer(uint32_t db, std::string_view key, TimeMs since_ms) {
  const auto [place, is_new] = places_.try_emplace(Key(db, key));
  if (!is_new) return;
  const size_t bytes = sizes_[HashBytes(key, db)];
  place->second = waiting_.insert(waiting_.end(), {place->first, bytes, since_ms});
}

void Pacer::Charge(int64_t busy_us, TimeMs now_ms) {
  pause_end_ms_ = std::max(pause_end_ms_, now_ms + RestAfter(busy_us));
}

Pacer::KeysByDb Pacer::Next(TimeMs now_ms) const {
  return now_ms < pause_end_ms_ ? KeysByDb() : Oldest(kReleasedBytes);
}

Pacer::KeysByDb Pacer::Oldest(size_t size_bytes) const {
  KeysByDb keys;
  size_t bytes = 0;
  for (auto each = waiting_.begin(); each != waiting_.end() && bytes < size_bytes; ++each) {
    keys[each->key.first].push_back(each->key.second);
    bytes += each->size_bytes;
  }
  return keys;
}

void Pacer::Release(const KeysByDb& keys) {
  for (const auto& [db, names] : keys)
    for (const std::string& name : names)
      if (const auto place = places_.extract(Key(db, name))) waiting_.erase(place.mapped());
}

std::optional<TimeMs> Pacer::since_ms() const {
  return waiting_.empty() ? std::nullopt : std::optional(waiting_.front().since_ms);
}

}  // namespace cloakroom::copy_in
