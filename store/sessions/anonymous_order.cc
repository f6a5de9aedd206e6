#include "store/sessions/anonymous_order.h"

#include <absl/container/btree_map.h>

#include "store/sessions/repack_tree.h"

namespace cloakroom {

struct AnonymousOrder::Trees {
  absl::btree_map<Place, SessionKey> order;
  /// The LRU timestamps of repositioned sessions, by serial. Other sessions use their creation
  /// time.
  absl::btree_map<uint64_t, TimeMs> moved;
};

AnonymousOrder::AnonymousOrder() : trees_(std::make_unique<Trees>()) {}
AnonymousOrder::~AnonymousOrder() = default;

AnonymousOrder::Place AnonymousOrder::PlaceOf(const SessionView& session) const {
  const auto it = trees_->moved.find(session.serial);
  return {session.ns, it == trees_->moved.end() ? session.created : it->second, session.serial};
}

void AnonymousOrder::Add(const SessionView& session) {
  trees_->order.emplace(PlaceOf(session), SessionKey::FromBytes(session.key));
}

void AnonymousOrder::Remove(const SessionView& session) { Remove(PlaceOf(session)); }

void AnonymousOrder::Remove(const Place& place) {
  trees_->order.erase(place);
  trees_->moved.erase(place.serial);
}

void AnonymousOrder::Move(Item& item, TimeMs used) {
  trees_->order.erase(item.place);
  trees_->moved[item.place.serial] = item.place.used = used;
  trees_->order.emplace(item.place, item.key);
}

std::optional<AnonymousOrder::Item> AnonymousOrder::Next(
    const Place& after, FunctionRef<bool(uint32_t slot)> wanted) const {
  const auto& order = trees_->order;
  for (auto it = order.upper_bound(after); it != order.end() && it->first.ns == after.ns; ++it)
    if (wanted(it->second.slot())) return Item{it->first, it->second};
  return std::nullopt;
}

bool AnonymousOrder::Has(const SessionView& session) const {
  const auto it = trees_->order.find(PlaceOf(session));
  return it != trees_->order.end() && it->second.view() == session.key;
}

size_t AnonymousOrder::size() const { return trees_->order.size(); }

size_t AnonymousOrder::bytes() const {
  constexpr size_t kOrderBytesEach = 60;
  constexpr size_t kMovedBytesEach = 24;
  return trees_->order.size() * kOrderBytesEach + trees_->moved.size() * kMovedBytesEach;
}

void AnonymousOrder::Repack() { RepackTree(trees_->order); }

bool AnonymousOrder::Drain(size_t budget) {
  auto& [order, moved] = *trees_;
  for (; budget > 0 && !order.empty(); --budget) {
    order.erase(order.begin());
    if (!moved.empty()) moved.erase(moved.begin());
  }
  return order.empty();
}

}  // namespace cloakroom
