#include "store/cluster/slots/slot_sender.h"

#include "store/cluster/slots/op_sink.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

// Limit the scan steps per call, because many consecutive steps may find nothing to send.
constexpr size_t kScansAtOnce = 16;

}  // namespace

SlotSender::SlotSender(Keyspace& keys, const SlotSet& slots, uint64_t hash_seed, bool with_policies,
                       size_t changes_bytes_max)
    : keys_(keys),
      slots_(slots),
      copier_(keys, {.hash_seed = hash_seed,
                     .changes_bytes_max = changes_bytes_max,
                     .slots = &slots,
                     .holds_back_deadlines = true}) {
  copier_.WalkAll();
  keys.sessions().namespaces().ForEachByName([&](const Namespace& ns) {
    // Send policies first, because sessions may expire on the receiver as soon as they arrive.
    if (with_policies && (ns.policy || ns.binding != DatabaseBinding::kUnrecorded))
      copier_.AddFound({.kind = StatePart::Kind::kPolicy, .key = ns.name});
    if (keys.sessions().users().RevokedAt(ns, kEveryUser, keys.applied_time()) != 0)
      copier_.changes().Add(
          {.kind = StatePart::Kind::kRevoked, .key = kEveryUser, .element = ns.name});
    return true;
  });
}

void SlotSender::Fill(TimeMs now, size_t bytes, WriteBatch& out) {
  OpSink sink(keys_, slots_, now, out);
  std::string name;
  for (size_t scans = 0; out.bytes().size() < bytes && scans < kScansAtOnce;) {
    if (copier_.has_pieces()) {
      copier_.SendPiece(now, sink);
    } else if (walked() ? copier_.changes().Take(name) : copier_.TakeFound(name)) {
      if (StatePart::Of(name).kind == StatePart::Kind::kHistory)
        histories_.insert(name);
      else
        Send(name, now, sink);
    } else if (!walked()) {
      copier_.Scan(now);
      ++scans;
    } else if (!histories_.empty()) {
      Send(histories_.extract(histories_.begin()).value(), now, sink);
    } else if (!undated_.empty()) {
      SendDeadline(undated_.extract(undated_.begin()).value(), now, sink, out);
    } else {
      return;
    }
  }
}

bool SlotSender::FillFromSnapshot(TimeMs now, size_t bytes, WriteBatch& out) {
  while (out.bytes().size() < bytes) {
    if (walked() && waiting() == 0) {
      if (finishing_) return false;
      Finish();
    }
    Fill(now, bytes, out);
  }
  return true;
}

void SlotSender::Send(const std::string& name, TimeMs now, CopySink& sink) {
  if (copier_.Send(name, now, sink)) return;
  large_.insert(name);
  if (finishing_) undated_.insert(name);
}

/// Sets or clears the deadline of a key that was sent in pieces.
void SlotSender::SendDeadline(const std::string& name, TimeMs now, CopySink& sink,
                              WriteBatch& out) {
  const StatePart part = StatePart::Of(name);
  const KeyRef key = keys_.Ref(part.key);
  const Entry* const entry = keys_.Find(part.db, key, now);
  if (entry == nullptr || !IsSentInParts(*entry)) return Send(name, now, sink);
  out.SetDeadline(part.db, key, finishing_ ? entry->deadline() : kNoDeadline);
}

bool SlotSender::IsCaughtUp() const {
  return walked() && waiting() == 0 && !keys_.sessions().IsFreeingRevoked();
}

bool SlotSender::is_void() const {
  const ChangedParts& changes = copier_.changes();
  return changes.overrun() || !changes.flushed.empty() || !changes.replaced.empty();
}

void SlotSender::SetFinishing(bool finishing) {
  finishing_ = finishing;
  undated_ = large_;
}

}  // namespace cloakroom
