#include "store/rows/id_scan.h"

#include <algorithm>

#include "store/base/coding.h"
#include "store/base/number.h"
#include "store/collections/sorted_value.h"
#include "store/rows/ids.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

// Ids above this threshold affect only sequences that have also passed it. Otherwise a single
// manually chosen id could exhaust every sequence.
constexpr int64_t kNearEndId = kIdMax - (int64_t{1} << 32);

void RaiseValue(IdScan::Values& values, std::string_view name, int64_t value) {
  auto found = values.find(name);
  if (found == values.end()) found = values.emplace(name, value).first;
  found->second = std::max(found->second, value);
}

}  // namespace

void IdScan::RecordId(std::string_view ns, std::string_view id) {
  ++work_;
  int64_t value = 0;
  if (!ParseInteger(id, value) || value <= 0 || value > kIdMax) return;
  if (value > kNearEndId) {
    highest_near_end_ = std::max(highest_near_end_, value);
  } else if (ns.empty()) {
    highest_claim_ = std::max(highest_claim_, value);
  } else {
    RaiseValue(highest_, ns, value);
    highest_anywhere_ = std::max(highest_anywhere_, value);
  }
}

void IdScan::RecordSequence(std::string_view name, int64_t last) {
  RaiseValue(sequences_, name, last);
}

void IdScan::RecordRow(const Keyspace& keys, const Entry& entry) {
  if (db_ == kUniqueDb) return RecordId("", keys.Plain(entry).value());
  if (db_ == kSequencesDb)
    return RecordSequence(entry.key().substr(entry.key().find('}') + 1),
                          ByteReader(entry.value()).Int<int64_t>());
  const RowName name = RowName::Of(entry.key());
  RecordId(name.ns, name.user);
  if (db_ == kFriendOutboxDb) RecordId(name.ns, name.rest);
  if (db_ == kUsersDb) tables_.insert(std::string("users ") += name.ns);
  if (db_ != kFriendsDb) return;
  tables_.insert(std::string("friends ") += name.ns);
  const ItemView others(&entry);
  others.ForEach({0, others.size()}, false,
                 [&](std::string_view item) { RecordId(name.ns, Scored::Of(item).member); });
}

/// Runs one scan step from the current cursor, and returns the next cursor.
uint64_t IdScan::ScanOnce(const Keyspace& keys, TimeMs now) {
  static const SlotSet all = ~SlotSet();
  const SessionSpace& sessions = keys.sessions();
  switch (stage_) {
    case Stage::kRows:
      return keys.ScanSlots(db_, all, cursor_, now,
                            [&](const Entry& row) { RecordRow(keys, row); });
    case Stage::kSessions:  // Include ended sessions, which enter the history when freed.
      return sessions.ScanSlots(all, cursor_, [&](const SessionKey& key) {
        const Entry* const entry = sessions.table().Find(key.ref());
        if (entry->type() != ValueType::kSession) return;
        const SessionView session = sessions.View(*entry);
        RecordId(sessions.NamespaceOf(session).name, session.user);
      });
    case Stage::kHistory:
      return sessions.history().Scan(cursor_, [this](std::string_view record) {
        const EndedSession ended = ViewEnded(record);
        if (!ended.is_loss()) RecordId(ended.ns, ended.user);
      });
    case Stage::kRevocations:
      return sessions.users().ScanRevoked(
          all, cursor_, now, [this](const UserRevokedOp& op) { RecordId(op.ns, op.user); });
  }
  return 0;
}

bool IdScan::Step(const Keyspace& keys, TimeMs now) {
  constexpr size_t kStepWork = 2048;
  for (work_ = 0; work_ < kStepWork; ++work_) {
    cursor_ = ScanOnce(keys, now);
    if (cursor_ != 0 || (stage_ == Stage::kRows && ++db_ <= kFriendOutboxDb)) continue;
    if (stage_ == Stage::kRevocations) {
      stage_ = Stage::kRows;
      db_ = kUsersDb;
      return false;
    }
    stage_ = static_cast<Stage>(static_cast<int>(stage_) + 1);
  }
  return true;
}

IdScan::Values IdScan::Skipped(int64_t margin) const {
  Values skipped = sequences_;
  skipped.insert(highest_.begin(), highest_.end());
  for (auto& [name, last] : skipped) {
    const auto own = highest_.find(name);
    last = std::max(last, own == highest_.end() ? highest_anywhere_ : own->second);
    if (highest_claim_ > highest_anywhere_) last = std::max(last, highest_claim_);
    if (last + margin > kNearEndId) last = std::max(last, highest_near_end_);
    last = std::min(last + margin, kIdMax);
  }
  return skipped;
}

int64_t IdScan::Floor(int64_t margin) const {
  return std::min(std::max(highest_anywhere_, highest_claim_) + margin, kIdMax);
}

}  // namespace cloakroom
