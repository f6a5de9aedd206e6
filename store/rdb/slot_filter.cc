#include "store/rdb/slot_filter.h"

#include <algorithm>

#include "store/base/hash.h"
#include "store/op/op_databases.h"

namespace cloakroom {

void SlotFilter::OnSession(const CapturedSession& session) {
  if (slots_[SessionKey::FromBytes(session.view.key).slot()]) sink_.OnSession(session);
}

void SlotFilter::OnTombstone(const SessionKey& key, TimeMs until) {
  if (slots_[key.slot()]) sink_.OnTombstone(key, until);
}

void SlotFilter::OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) {
  if (slots_[key.slot()]) sink_.OnRotatedToken(key, until, rotated);
}

void SlotFilter::OnEntry(uint32_t db, const Entry& entry) {
  if (slots_[SlotIn(db, SlotOf(entry.key()))]) sink_.OnEntry(db, entry);
}

void SlotFilter::OnLarge(const LargeEntry& entry) {
  if (!slots_[SlotIn(entry.db, SlotOf(entry.key))]) {
    left_out_.push_back(entry.number);
    return;
  }
  LargeEntry passed = entry;
  passed.number -= left_out_.size();
  sink_.OnLarge(passed);
}

void SlotFilter::OnBytes(uint64_t number, std::string_view bytes) {
  if (const std::optional<uint64_t> passed = NumberOf(number)) sink_.OnBytes(*passed, bytes);
}

void SlotFilter::OnElement(uint64_t number, ValueType type, const Element& element) {
  if (const std::optional<uint64_t> passed = NumberOf(number))
    sink_.OnElement(*passed, type, element);
}

std::optional<uint64_t> SlotFilter::NumberOf(uint64_t number) const {
  const auto at = std::ranges::lower_bound(left_out_, number);
  if (at != left_out_.end() && *at == number) return std::nullopt;
  return number - static_cast<uint64_t>(at - left_out_.begin());
}

}  // namespace cloakroom
