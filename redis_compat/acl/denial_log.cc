#include "redis_compat/acl/denial_log.h"

#include <algorithm>
#include <utility>

namespace cloakroom {
namespace {

constexpr TimeMs kGroupedMs = 60'000;
constexpr size_t kComparedItems = 10;
// Logged texts are truncated, because even unauthenticated clients control them.
constexpr size_t kItemTextBytesMax = 1024;

void Shorten(std::string& text) {
  if (text.size() > kItemTextBytesMax) text = text.substr(0, kItemTextBytesMax) + "...";
}

}  // namespace

void DenialLog::Add(Item item) {
  ++counts_[static_cast<size_t>(item.reason)];
  for (std::string* const text : {&item.object, &item.user, &item.client}) Shorten(*text);
  const auto end =
      items_.begin() + static_cast<std::ptrdiff_t>(std::min(items_.size(), kComparedItems));
  const auto same = std::find_if(items_.begin(), end, [&item](const Item& each) {
    return each.reason == item.reason && each.context == item.context &&
           each.object == item.object && each.user == item.user &&
           item.at_ms - each.at_ms <= kGroupedMs;
  });
  item.id = same != end ? same->id : next_id_++;
  if (same != end) {
    item.first_ms = same->first_ms;
    item.count += same->count;
    items_.erase(same);
  }
  items_.push_front(std::move(item));
  if (items_.size() > items_max_) items_.resize(items_max_);
}

std::string_view ReasonName(DenialReason reason) {
  constexpr std::string_view kNames[] = {"command", "key", "channel", "namespace", "auth"};
  return kNames[static_cast<size_t>(reason)];
}

}  // namespace cloakroom
