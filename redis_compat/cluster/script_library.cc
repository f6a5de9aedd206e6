#include "redis_compat/cluster/script_library.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "redis_compat/script/sha1_text.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kBesidesText = 256;  // the approximate memory overhead of an entry

}  // namespace

const ScriptLibrary::Entry* ScriptLibrary::Find(std::string_view sha) const {
  const std::optional<Sha1Text> lower = ReadSha1Text(sha);
  if (!lower) return nullptr;
  const auto found = by_sha_.find(std::string_view(lower->data(), lower->size()));
  return found == by_sha_.end() ? nullptr : &found->second;
}

const ScriptLibrary::Entry* ScriptLibrary::Add(std::string_view text, bool keep, bool is_own) {
  const Sha1Text hash = Sha1TextOf(text);
  const std::string_view sha(hash.data(), hash.size());
  const size_t bytes = text.size() + kBesidesText;
  auto at = by_sha_.find(sha);
  const bool is_new = at == by_sha_.end();
  if (is_new) {
    if (kept_bytes_ + bytes > bytes_max_) return nullptr;
    while (bytes_ + bytes > bytes_max_ || (!keep && unkept_.size() == kUnkeptMax)) DisplaceOldest();
    at = by_sha_.emplace(sha, Entry{.text = std::string(text)}).first;
    bytes_ += bytes;
    if (!keep) ++additions_;
  } else {
    std::erase(unkept_, at);
  }
  Entry& entry = at->second;
  if (keep && !std::exchange(entry.kept, true)) kept_bytes_ += bytes;
  if (!entry.kept) unkept_.push_back(at);
  entry.renew_at = entry.kept ? UINT64_MAX : additions_ + kRenewAfter;
  if (is_new || is_own) {
    by_serial_.erase(std::exchange(entry.serial, ++last_serial_));
    by_serial_.emplace(entry.serial, &entry);
    entry.is_own = is_own;
  }
  DCHECK(by_serial_.size() == by_sha_.size() && unkept_.size() <= kUnkeptMax);
  DCHECK(kept_bytes_ <= bytes_ && (!is_new || bytes_ <= bytes_max_));
  DCHECK(by_serial_.rbegin()->first <= last_serial_);  // readers rely on rising serial numbers
  return &entry;
}

void ScriptLibrary::DisplaceOldest() {
  // Scripts from SCRIPT LOAD are never evicted.
  DCHECK(!unkept_.empty() && !unkept_.front()->second.kept);
  const Entries::iterator oldest = unkept_.front();
  unkept_.pop_front();
  bytes_ -= oldest->second.text.size() + kBesidesText;
  by_serial_.erase(oldest->second.serial);
  by_sha_.erase(oldest);
}

void ScriptLibrary::Clear() {
  unkept_.clear();
  by_serial_.clear();
  by_sha_.clear();
  bytes_ = kept_bytes_ = 0;
}

ScriptPage ScriptLibrary::Read(uint64_t serial, uint64_t offset, bool all) const {
  ScriptPage page{.next = last_serial_ + 1};
  size_t available = kPageBytes;
  for (auto at = by_serial_.lower_bound(serial); at != by_serial_.end(); ++at) {
    const Entry& entry = *at->second;
    if (!all && !entry.is_own) continue;
    std::string_view rest = entry.text;
    if (entry.serial == serial && offset < rest.size()) {
      page.offset = offset;
      rest.remove_prefix(offset);
    }
    page.is_cut = available > 0 && rest.size() > available;
    page.has_more = available == 0 || page.is_cut;
    if (available > 0) page.pieces.push_back({rest.substr(0, available), entry.kept});
    if (page.has_more) {
      page.next = entry.serial;
      break;
    }
    available -= std::min(available, rest.size() + 1);
  }
  // Every page of scripts must advance the reader's position.
  DCHECK(!page.has_more || (!page.pieces.empty() && page.next >= serial));
  return page;
}

}  // namespace cloakroom
