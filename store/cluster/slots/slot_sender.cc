#include "store/cluster/slots/slot_sender.h"

#include <utility>

#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kChangesBytesMax = size_t{64} << 20;
constexpr size_t kWalksMax = 16;  // steps of the walk in one call

}  // namespace

SlotSender::SlotSender(Keyspace& keys, const SlotSet& slots, uint64_t hash_seed, bool with_policies)
    : keys_(keys),
      slots_(slots),
      changes_(keys, hash_seed, kChangesBytesMax, &slots),
      ops_(keys, slots) {
  keys.ForEachDatabase([this](uint32_t db) { databases_.push_back(db); });
  for (size_t slot = 0; slot < slots.size(); ++slot) {
    if (!slots[slot]) continue;
    total_ += keys.sessions().SlotSize(static_cast<uint32_t>(slot));
    for (const uint32_t db : databases_) total_ += keys.SlotSize(db, static_cast<uint32_t>(slot));
  }
  if (!with_policies) return;
  for (const auto& each : keys.sessions().CountByName(0, SIZE_MAX))
    if (each.ns->policy) changes_.Add({.kind = StatePart::Kind::kPolicy, .key = each.ns->name});
}

void SlotSender::Fill(TimeMs now, size_t bytes, WriteBatch& out) {
  // A step of the walk may find nothing to say, and there may be many of them.
  for (size_t walks = 0; out.bytes().size() < bytes && walks < kWalksMax;) {
    if (!walked_ && large_.empty() && found_sessions_.empty() && found_keys_.empty()) ++walks;
    if (!SayNext(now, out)) return;
  }
}

/// Returns false if there is nothing to say. A large value is said whole before anything else, and
/// changes are said after the walk. So a change always meets a value that is there.
bool SlotSender::SayNext(TimeMs now, WriteBatch& out) {
  if (!large_.empty()) {
    const auto at = large_.begin();
    if (ops_.PutPiece(StatePart::Of(at->first), at->second, now, out)) large_.erase(at);
  } else if (!found_sessions_.empty()) {
    ops_.PutSession(found_sessions_.back(), now, out);
    found_sessions_.pop_back();
    ++said_;
  } else if (!found_keys_.empty()) {
    Say(std::move(found_keys_.back()), now, out);
    found_keys_.pop_back();
    ++said_;
  } else if (!walked_) {
    Walk(now, out);
  } else if (std::string name; changes_.Take(name)) {
    Say(std::move(name), now, out);
  } else if (!undated_.empty()) {
    ops_.PutDeadline(StatePart::Of(*undated_.begin()), finishing_, now, out);
    undated_.erase(undated_.begin());
  } else {
    return false;
  }
  return true;
}

void SlotSender::Say(std::string name, TimeMs now, WriteBatch& out) {
  if (ops_.Put(StatePart::Of(name), now, out)) return;
  large_names_.insert(name);
  if (finishing_) undated_.insert(name);
  large_.insert_or_assign(std::move(name), StateOps::Progress{});
}

/// Finds the next entries.
void SlotSender::Walk(TimeMs now, WriteBatch& out) {
  const SessionSpace& sessions = keys_.sessions();
  if (stage_ < databases_.size()) {
    const uint32_t db = databases_[stage_];
    cursor_ = keys_.ScanSlots(db, slots_, cursor_, now, [&](const Entry& entry) {
      found_keys_.push_back(StatePart{.db = db, .key = entry.key()}.Name());
    });
  } else if (stage_ == databases_.size()) {
    cursor_ = sessions.ScanSlots(slots_, cursor_,
                                 [this](const SessionKey& key) { found_sessions_.push_back(key); });
  } else {
    cursor_ = sessions.users().ScanRevoked(
        slots_, cursor_, now, [&out](const UserRevokedOp& revoked) { Add(out, revoked); });
    walked_ = cursor_ == 0;
  }
  if (cursor_ == 0) ++stage_;
}

void SlotSender::SetFinishing(bool finishing) {
  finishing_ = finishing;
  undated_ = large_names_;
}

}  // namespace cloakroom
