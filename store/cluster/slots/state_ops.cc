#include "store/cluster/slots/state_ops.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/inject_bug.h"
#include "store/collections/hash_value.h"
#include "store/collections/set_value.h"

namespace cloakroom {
namespace {

using Kind = StatePart::Kind;

/// Adds elements of a collection, in ops that are not too large.
class ElementsOp {
 public:
  ElementsOp(WriteBatch& out, uint32_t db, const KeyRef& key, bool hash)
      : out_(out), db_(db), key_(key), hash_(hash) {}
  ~ElementsOp() { Flush(); }
  ElementsOp(const ElementsOp&) = delete;
  ElementsOp& operator=(const ElementsOp&) = delete;

  void Add(std::string_view word) { words_.push_back(word); }
  void Add(const Element& field) {
    words_.insert(words_.end(), {field.name, field.value});
    if (field.deadline != kNoDeadline) deadlines_.push_back({field.name, field.deadline});
  }
  /// Gives the key a deadline. It is set before those of the fields, which may end the key.
  void set_deadline(TimeMs deadline) { deadline_ = deadline; }

 private:
  void Flush() {
    if (words_.empty()) return;
    if (hash_)
      out_.HashSet(db_, key_, words_);
    else
      out_.SetAdd(db_, key_, words_);
    if (deadline_ != kNoDeadline) out_.SetDeadline(db_, key_, deadline_);
    out_.HashSetDeadlines(db_, key_, deadlines_);
  }

  WriteBatch& out_;
  const uint32_t db_;
  const KeyRef key_;
  const bool hash_;
  std::vector<std::string_view> words_;
  std::vector<FieldDeadline> deadlines_;
  TimeMs deadline_ = kNoDeadline;
};

}  // namespace

/// Says a whole key that is not sent in pieces.
void StateOps::PutKey(uint32_t db, const Entry& entry, TimeMs now, WriteBatch& out) {
  const KeyRef key = keys_.Ref(entry.key());
  if (entry.type() == ValueType::kString) {
    if (entry.encoding() == Encoding::kPlain)
      out.PutString(db, key, entry.value(), entry.deadline());
    else
      out.PutText(db, key, entry.value(), entry.deadline());
    return;
  }
  out.Delete(db, key);
  ElementsOp elements(out, db, key, entry.type() == ValueType::kHash);
  elements.set_deadline(entry.deadline());
  if (entry.type() == ValueType::kHash)
    HashForEach(entry, now, [&](const Element& field) { elements.Add(field); });
  else
    SetForEach(entry, [&](std::string_view member) { elements.Add(member); });
}

void StateOps::PutSession(const SessionKey& key, TimeMs now, WriteBatch& out) {
  if (!keys_.sessions().PlaceOf(key, now, slots_, placed_)) return;
  if (placed_.op.form == SessionPlaceOp::Form::kEnded && InjectBug(Bug::kLeavesTombstones)) return;
  Add(out, placed_.op);
}

void StateOps::PutPolicy(std::string_view ns, WriteBatch& out) const {
  const Namespace* const found = keys_.sessions().FindNamespace(ns);
  if (found != nullptr && found->policy) Add(out, SessionPolicyOp{found->name, *found->policy});
}

void StateOps::PutRevoked(const StatePart& part, TimeMs now, WriteBatch& out) const {
  const Namespace* const ns = keys_.sessions().FindNamespace(part.element);
  if (ns == nullptr) return;
  const UserRevokedOp revoked = keys_.sessions().users().RevocationOf(*ns, part.key, now);
  if (revoked.at != 0) Add(out, revoked);
}

bool StateOps::Put(const StatePart& part, TimeMs now, WriteBatch& out) {
  if (part.kind == Kind::kSession) {
    PutSession(SessionKey::FromBytes(part.key), now, out);
    return true;
  }
  if (part.kind == Kind::kPolicy) {
    PutPolicy(part.key, out);
    return true;
  }
  if (part.kind == Kind::kRevoked) {
    PutRevoked(part, now, out);
    return true;
  }
  const KeyRef key = keys_.Ref(part.key);
  const Entry* const entry = keys_.Find(part.db, key, now);
  if (entry == nullptr) {
    out.Delete(part.db, key);
    return true;
  }
  const bool large = IsSentInParts(*entry);
  if (!large)
    PutKey(part.db, keys_.Plain(*entry), now, out);
  else if (part.kind != Kind::kKey)
    PutChanged(part, *entry, now, out);
  else
    return false;
  return true;
}

void StateOps::PutDeadline(const StatePart& part, bool is_final, TimeMs now, WriteBatch& out) {
  const KeyRef key = keys_.Ref(part.key);
  if (!Put(part, now, out))
    out.SetDeadline(part.db, key,
                    is_final ? keys_.Find(part.db, key, now)->deadline() : kNoDeadline);
}

/// Says a changed part of a large value. PutDeadline says its deadline.
void StateOps::PutChanged(const StatePart& part, const Entry& entry, TimeMs now,
                          WriteBatch& out) const {
  const KeyRef key = keys_.Ref(part.key);
  if (part.kind == Kind::kDeadline) return;
  if (part.kind == Kind::kBytes) {
    if (entry.type() != ValueType::kString || part.offset >= entry.value_size()) return;
    return out.WriteString(part.db, key, part.offset,
                           entry.value().substr(part.offset, part.size_bytes));
  }
  const std::string_view element[] = {part.element};
  if (entry.type() == ValueType::kHash) {
    if (const std::optional<Element> field = HashFind(entry, part.element, now))
      ElementsOp(out, part.db, key, true).Add(*field);
    else
      out.HashDelete(part.db, key, element);
  } else if (entry.type() == ValueType::kSet) {
    if (SetContains(entry, part.element))
      out.SetAdd(part.db, key, element);
    else
      out.SetRemove(part.db, key, element);
  }
}

bool StateOps::PutPiece(const StatePart& part, Progress& progress, TimeMs now, WriteBatch& out) {
  const KeyRef key = keys_.Ref(part.key);
  const Entry* const entry = keys_.Find(part.db, key, now);
  if (entry == nullptr || !IsSentInParts(*entry)) return Put(part, now, out);
  if (!progress.begun) {
    progress = {.begun = true, .type = entry->type()};
    out.Delete(part.db, key);
  } else if (entry->type() != progress.type) {
    return true;
  }
  if (entry->type() == ValueType::kString) {
    const std::string_view value = entry->value();
    if (progress.at >= value.size()) return true;
    const std::string_view piece = value.substr(progress.at, kPieceBytes);
    out.WriteString(part.db, key, progress.at, piece);
    progress.at += piece.size();
    return progress.at == value.size();
  }
  const bool hash = entry->type() == ValueType::kHash;
  size_t bytes = 0;
  ElementsOp elements(out, part.db, key, hash);
  const auto add_field = [&](const Element& field) {
    elements.Add(field);
    bytes += field.name.size() + field.value.size();
  };
  const auto add_member = [&](std::string_view member) {
    elements.Add(member);
    bytes += member.size();
  };
  do {
    progress.at = hash ? HashScan(*entry, now, progress.at, add_field)
                       : SetScan(*entry, progress.at, add_member);
  } while (progress.at != 0 && bytes < kPieceBytes);
  return progress.at == 0;
}

}  // namespace cloakroom
