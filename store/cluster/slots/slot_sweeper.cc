#include "store/cluster/slots/slot_sweeper.h"

#include <utility>

#include "store/base/check.h"
#include "store/keyspace/restore_mark.h"
#include "store/op/session_place_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

bool SlotSweeper::Step() {
  if (!is_busy_) return false;
  if (!in_pass_) BeginPass();
  if (!is_busy_) return false;
  if (stage_ < databases_.size())
    SweepKeys(databases_[stage_]);
  else if (stage_ == databases_.size())
    SweepSessions();
  else
    SweepHistory();
  if (!batch_.empty()) {
    DCHECK(!shard_.following());
    has_found_ = steps_ = true;
    shard_.Commit(batch_);
    steps_ = false;
  }
  if (cursor_ != 0 || ++stage_ < databases_.size() + 2) return true;
  // Removing a session may leave its rotated tokens in the part that was already scanned.
  if (has_found_) due_ |= passing_;
  passing_.reset();
  in_pass_ = false;
  return true;
}

void SlotSweeper::BeginPass() {
  passing_ = std::exchange(due_, {});
  is_busy_ = in_pass_ = passing_.any();
  has_found_ = false;
  stage_ = cursor_ = 0;
  databases_.clear();
  shard_.keys().ForEachStored([this](uint32_t db) { databases_.push_back(db); });
}

void SlotSweeper::SweepKeys(uint32_t db) {
  const Keyspace& keys = shard_.keys();
  cursor_ = keys.ScanSlots(db, passing_, cursor_, shard_.now(), [&](const Entry& entry) {
    if (!IsRestoreMark(db, entry.key())) batch_.Delete(db, keys.Ref(entry.key()));
  });
}

void SlotSweeper::SweepSessions() {
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  cursor_ = sessions.ScanSlots(passing_, cursor_, [&](const SessionKey& key) {
    SessionPlaceOp op;
    op.key = key;
    // A client that presents an old token of a migrated session must not get a different session.
    const SessionSpace::Found found = sessions.Find(key, shard_.now());
    if (found.entry != nullptr && found.key == key)
      op.until = sessions.OrphanDeadline(found.view, shard_.now());
    cloakroom::Add(batch_, op);
  });
}

void SlotSweeper::SweepHistory() {
  const SessionHistory& history = std::as_const(shard_).keys().sessions().history();
  cursor_ = history.Scan(cursor_, [this](std::string_view bytes) {
    const EndedSession record = ViewEnded(bytes);
    if (passing_[record.key.slot()] && !record.is_loss())
      cloakroom::Add(batch_, SessionForgetOp{record.ns, record.user, record.handle});
  });
}

}  // namespace cloakroom
