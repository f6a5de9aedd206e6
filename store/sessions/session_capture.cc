#include "store/sessions/session_capture.h"

#include <array>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/table/compressed_values.h"

namespace cloakroom {

SessionCapture::SessionCapture(SessionSpace& space, TimeMs time, CaptureSink& sink)
    : space_(space),
      time_(time),
      serial_(space.serial()),
      sink_(sink),
      table_(&space.table()),
      expected_(table_->size()),
      history_(&space.history()),
      cuts_(space.history_cuts()),
      session_sink_(*this),
      user_sink_(*this) {
  sink.OnSerial(serial_);
  std::as_const(space).namespaces().ForEach([&](const Namespace& ns) {
    sink.OnNamespace(ns.id, ns.name, ns.policy ? &*ns.policy : nullptr, ns.binding);
    retentions_.resize(ns.id + 1);
    retentions_[ns.id] = {space.PolicyOf(&ns).history_ms, ns.policy_id(), &cuts_};
  });
  sessions_ = std::make_unique<TableCapture>(space.table(), session_sink_);
  users_ = space.users().index().Capture(user_sink_);
  history_->BeginCapture([this](std::string_view record) {
    if (ViewEnded(record).until > time_) sink_.OnEnded(record);
  });
}

SessionCapture::~SessionCapture() {
  if (history_ != nullptr) history_->EndCapture();
}

bool SessionCapture::Step(size_t& budget) {
  if (history_ != nullptr) {
    if (!history_->StepCapture(budget)) return false;
    std::exchange(history_, nullptr)->EndCapture();
  }
  if (users_ != nullptr && users_->Step(budget)) users_.reset();
  if (users_ == nullptr && sessions_ != nullptr && sessions_->Step(budget)) sessions_.reset();
  return sessions_ == nullptr;
}

void SessionCapture::TakeEntry(const Entry& entry) {
  const SessionKey key = SessionKey::FromBytes(entry.key());
  if (entry.type() == ValueType::kTombstone) {
    if (RotatedToken::HasSession(entry) || !entry.LiveAt(time_)) return;
    if (entry.value_size() > 0 && RotatedToken::Read(entry).nonce.chosen())
      return sink_.OnRotatedToken(key, entry.deadline(), RotatedToken::Read(entry));
    return sink_.OnTombstone(key, entry.deadline());
  }
  const Namespaces& namespaces = space_.NamespacesOf(*table_);
  const SessionView view = ViewSession(entry, namespaces.shapes(), space_.compressed());
  if (const auto ending = EndingOf(namespaces, entry, view, time_, serial_)) {
    if (const auto record =
            RecordOf(namespaces.At(view.ns), retentions_[view.ns], *table_, view, *ending, time_))
      sink_.OnEnded(*record);
    if (ending->tombstone_until <= time_ || InjectBug(Bug::kLosesTombstones)) return;
    sink_.OnTombstone(key, ending->tombstone_until);
    for (size_t i = 0; i < view.rotated_count(); ++i)
      sink_.OnTombstone(view.rotated_key(i), ending->tombstone_until);
    return;
  }
  std::array<RotatedToken, RotatedToken::kMax> rotated;
  CHECK(view.rotated_count() <= rotated.size());
  for (size_t i = 0; i < view.rotated_count(); ++i) {
    const Entry* const token = table_->Find(view.rotated_key(i).ref());
    // Invariant: a rotated token does not change until the snapshot has captured its session.
    CHECK(token != nullptr && token->value_size() == RotatedToken::kBytes);
    rotated[i] = RotatedToken::Read(*token);
  }
  const auto hand_out = [&](const Entry& plain, const SessionView& its_view) {
    sink_.OnSession({plain.value(), plain.deadline(), its_view, *namespaces.At(view.ns).names,
                     std::span(rotated).first(view.rotated_count())});
  };
  if (!entry.compressed()) return hand_out(entry, view);
  const Entry& copy = space_.compressed()->PlainCopy(entry, HeadBytes(view, entry));
  hand_out(copy, ViewSession(copy, namespaces.shapes()));
}

void SessionCapture::TakeUser(const Entry& entry) {
  const UserIndex::RevokedUser revocation = UserIndex::ReadRevoked(entry);
  if (revocation.revoked_at != 0 && entry.LiveAt(time_) && !InjectBug(Bug::kKeepsMarkOutOfSnapshot))
    sink_.OnUserRevoked(revocation.ns, revocation.user, revocation.revoked_at,
                        revocation.revoked_until);
}

}  // namespace cloakroom
