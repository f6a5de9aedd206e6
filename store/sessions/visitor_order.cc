#include "store/sessions/visitor_order.h"

#include <absl/container/btree_map.h>

namespace cloakroom {

struct VisitorOrder::Trees {
  absl::btree_map<Place, SessionKey> order;
  /// Where the sessions stand that were moved, by their serials. The others stand at `created`.
  absl::btree_map<uint64_t, TimeMs> moved;
};

VisitorOrder::VisitorOrder() : trees_(std::make_unique<Trees>()) {}
VisitorOrder::~VisitorOrder() = default;

VisitorOrder::Place VisitorOrder::PlaceOf(const SessionView& session) const {
  const auto it = trees_->moved.find(session.serial);
  return {session.ns, it == trees_->moved.end() ? session.created : it->second, session.serial};
}

void VisitorOrder::Add(const SessionView& session) {
  trees_->order.emplace(PlaceOf(session), SessionKey::FromBytes(session.key));
}

void VisitorOrder::Remove(const SessionView& session) { Remove(PlaceOf(session)); }

void VisitorOrder::Remove(const Place& place) {
  trees_->order.erase(place);
  trees_->moved.erase(place.serial);
}

void VisitorOrder::Move(Visitor& visitor, TimeMs used) {
  trees_->order.erase(visitor.place);
  trees_->moved[visitor.place.serial] = visitor.place.used = used;
  trees_->order.emplace(visitor.place, visitor.key);
}

std::optional<VisitorOrder::Visitor> VisitorOrder::Next(
    const Place& after, FunctionRef<bool(uint32_t slot)> wanted) const {
  const auto& order = trees_->order;
  for (auto it = order.upper_bound(after); it != order.end() && it->first.ns == after.ns; ++it)
    if (wanted(it->second.slot())) return Visitor{it->first, it->second};
  return std::nullopt;
}

bool VisitorOrder::Has(const SessionView& session) const {
  const auto it = trees_->order.find(PlaceOf(session));
  return it != trees_->order.end() && it->second.view() == session.key;
}

size_t VisitorOrder::size() const { return trees_->order.size(); }

size_t VisitorOrder::bytes() const {
  constexpr size_t kOrderBytesEach = 60;
  constexpr size_t kMovedBytesEach = 24;
  return trees_->order.size() * kOrderBytesEach + trees_->moved.size() * kMovedBytesEach;
}

bool VisitorOrder::Drain(size_t budget) {
  auto& [order, moved] = *trees_;
  for (; budget > 0 && !order.empty(); --budget) {
    order.erase(order.begin());
    if (!moved.empty()) moved.erase(moved.begin());
  }
  return order.empty();
}

}  // namespace cloakroom
