#include "store/keyspace/changed_parts.h"

#include <functional>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/collections/collection.h"
#include "store/collections/value_types.h"
#include "store/keyspace/list_mirror.h"
#include "store/keyspace/stream_mirror.h"
#include "store/op/session_history_op.h"
#include "store/op/session_place_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

using PartKind = StatePart::Kind;

// Above this size, sending a changed part is cheaper than sending the whole value.
constexpr size_t kLargeBytes = size_t{64} << 10;
// The approximate memory overhead of each name in a set, excluding its characters.
constexpr size_t kNameBytes = 72;

}  // namespace

std::string StatePart::Name() const {
  std::string name(1, static_cast<char>(kind));
  AppendVarint(name, db);
  AppendSized(name, key);
  if (kind == PartKind::kElement || kind == PartKind::kRevoked || kind == PartKind::kHistory)
    name += element;
  if (kind == PartKind::kBytes) {
    AppendVarint(name, offset);
    AppendVarint(name, size_bytes);
  }
  return name;
}

StatePart StatePart::Of(std::string_view name) {
  StatePart part;
  part.kind = static_cast<PartKind>(name.front());
  ByteReader bytes(name.substr(1));
  part.db = static_cast<uint32_t>(bytes.Varint());
  part.key = bytes.Sized();
  if (part.kind == PartKind::kElement || part.kind == PartKind::kRevoked ||
      part.kind == PartKind::kHistory)
    part.element = bytes.Bytes(bytes.left());
  if (part.kind == PartKind::kBytes) {
    part.offset = bytes.Varint();
    part.size_bytes = bytes.Varint();
  }
  CHECK(bytes.ok());
  return part;
}

bool IsSentInParts(const Entry& entry) {
  if (entry.type() == ValueType::kString) return entry.value_size() > kLargeBytes;
  return entry.encoding() == Encoding::kTable &&
         CollectionOf(entry)->memory().block_bytes > kLargeBytes;
}

ChangedParts::ChangedParts(Keyspace& keys, uint64_t hash_seed, size_t bytes_max,
                           const SlotSet* slots)
    : keys_(keys),
      bytes_max_(bytes_max),
      slots_(slots),
      recorded_(0, KeyedHash{hash_seed}),
      taken_(0, KeyedHash{hash_seed}) {
  keys_.AddChangeObserver(*this);
}

ChangedParts::~ChangedParts() { keys_.RemoveChangeObserver(*this); }

bool ChangedParts::Concerns(const StatePart& part) const {
  if (slots_ == nullptr) return !IsRowDb(part.db);
  if (part.kind == PartKind::kPolicy || part.kind == PartKind::kHistory) return true;
  if (part.kind == PartKind::kRevoked && part.key == kEveryUser) return true;
  if (part.kind == PartKind::kSession) return (*slots_)[SessionKey::FromBytes(part.key).slot()];
  return (*slots_)[SlotIn(part.db, SlotOf(part.key))];
}

void ChangedParts::Add(std::string name) {
  if (overrun_) return;
  if (!mirrors_.empty()) mirrors_.erase(name);
  const size_t bytes = kNameBytes + name.size();
  if (!recorded_.insert(std::move(name)).second) return;
  bytes_ += bytes;
  if (bytes_ <= bytes_max_) return;
  Clear();
  overrun_ = true;
}

bool ChangedParts::Take(std::string& name) {
  if (taken_.empty()) std::swap(taken_, recorded_);
  if (taken_.empty()) return false;
  name = std::move(taken_.extract(taken_.begin()).value());
  bytes_ -= kNameBytes + name.size();
  return true;
}

void ChangedParts::BeginMirror(const std::string& name, ValueType type) {
  if (type == ValueType::kList) mirrors_[name] = std::make_unique<ListMirror>();
  if (type == ValueType::kStream) mirrors_[name] = std::make_unique<StreamMirror>();
}

ValueMirror* ChangedParts::FindMirror(const std::string& name) {
  const auto found = mirrors_.find(name);
  return found == mirrors_.end() ? nullptr : found->second.get();
}

void ChangedParts::RecordFlushed(uint32_t db) {
  flushed.insert(db);
  std::erase_if(mirrors_, [db](const auto& each) { return StatePart::Of(each.first).db == db; });
}

void ChangedParts::Clear() {
  // Replace the sets instead of clearing them, to release their memory.
  recorded_ = Names(0, recorded_.hash_function());
  taken_ = Names(0, taken_.hash_function());
  mirrors_.clear();
  flushed.clear();
  replaced.clear();
  bytes_ = 0;
  overrun_ = false;
}

void ChangedParts::WillApply(const Op& op) {
  if (op.ForSessions()) return RecordSession(op);
  switch (op.kind) {
    case OpKind::kFlushDb:
      if (slots_ != nullptr || !IsRowDb(op.db)) RecordFlushed(op.db);
      break;
    case OpKind::kFlushAll:
      flushed.insert(0);  // Sessions are copied to database 0.
      keys_.ForEachDatabase([this](uint32_t db) { RecordFlushed(db); });
      break;
    case OpKind::kSwapDb:
      for (const uint32_t db : {op.db, op.db2}) {
        RecordFlushed(db);
        replaced.insert(db);
      }
      break;
    case OpKind::kSetOrigin:
      break;
    case OpKind::kRename:
      Add({.db = op.db, .key = op.key});
      [[fallthrough]];
    case OpKind::kCopy:
      Add({.db = op.db2, .key = op.key2});
      break;
    default:
      RecordValue(op);
  }
}

/// Records the changed part of a large value, or the whole key if the value is small.
void ChangedParts::RecordValue(const Op& op) {
  const Entry* const entry = keys_.Find(op.db, keys_.Ref(op.key), keys_.applied_time());
  StatePart part{.db = op.db, .key = op.key};
  if (entry == nullptr || !IsSentInParts(*entry)) return Add(part);
  if (const std::optional<CollectionOp> edit = CollectionOpOf(op.kind)) {
    if (const NamedType* const type = TypeOf(edit->type).named())
      return type->ReadOp(op, entry, [&](const Element& element) {
        Add({.kind = PartKind::kElement, .db = op.db, .key = op.key, .element = element.name});
      });
    if (ValueMirror* const mirror = FindMirror(part.Name())) {
      mirror->WillApply(op, *entry);
      part.kind = PartKind::kMirrored;
    }
  }
  switch (op.kind) {
    case OpKind::kSetDeadline:
      part.kind = PartKind::kDeadline;
      break;
    case OpKind::kAppendString:
    case OpKind::kWriteString:
      if (op.payload.size() > kLargeBytes) break;
      part.kind = PartKind::kBytes;
      part.offset = op.offset;
      part.size_bytes = op.payload.size();
      break;
    default:
      break;
  }
  Add(part);
}

void ChangedParts::RecordSession(const Op& op) {
  StatePart part{.kind = PartKind::kSession, .key = op.key};
  if (op.kind == kOpSessionPut || op.kind == kOpSessionSlide || op.kind == kOpSessionMerge ||
      op.kind == kOpSessionPlace || op.kind == kOpSessionLogout || op.kind == kOpSessionFirstUse)
    return Add(part);
  if (SessionPolicyOp next; slots_ != nullptr && op.kind == kOpSessionPolicy) {
    CHECK(Decode(op, next));
    // The tombstone and history settings determine what each ended or expired session leaves
    // behind, in the copy as well.
    const SessionPolicy& old = keys_.sessions().PolicyOf(keys_.sessions().FindNamespace(next.ns));
    if (old.tombstone_ms != next.policy.tombstone_ms || old.history_ms != next.policy.history_ms ||
        old.history_max != next.policy.history_max)
      overrun_ = true;
    return Add({.kind = StatePart::Kind::kPolicy, .key = op.key});
  }
  if (slots_ != nullptr && op.kind == kOpSessionDatabase)
    return Add({.kind = StatePart::Kind::kPolicy, .key = op.key});
  if (slots_ != nullptr && (op.kind == kOpSessionMarkUser || op.kind == kOpSessionBlockUser)) {
    SessionMarkUserOp mark;
    CHECK(Decode(op, mark));
    return Add({.kind = StatePart::Kind::kRevoked, .key = mark.user, .element = mark.ns});
  }
  if (SessionForgetOp forget; slots_ != nullptr && op.kind == kOpSessionForget) {
    CHECK(Decode(op, forget));
    if (!forget.handle) Add({.kind = PartKind::kHistory, .key = forget.user, .element = forget.ns});
  }
  if (op.kind != kOpSessionRotate) return;  // Ended sessions are handled by SessionEnded.
  Add(part);
  SessionRotateOp rotate;
  CHECK(Decode(op, rotate));
  if (slots_ != nullptr && Concerns(part)) {
    // The copy of the session under its old token may expire before it is replaced, which would
    // leave a false history record.
    const SessionSpace& sessions = keys_.sessions();
    const SessionView old = sessions.View(*sessions.At(rotate.key));
    const Namespace& ns = sessions.NamespaceOf(old);
    if (!old.anonymous() && sessions.PolicyOf(&ns).history_ms != 0)
      Add({.kind = PartKind::kHistory, .key = old.user, .element = ns.name});
  }
  part.key = rotate.next.view();
  Add(part);
}

void ChangedParts::SessionEnded(const SessionKey& key) {
  Add({.kind = PartKind::kSession, .key = key.view()});
}

void ChangedParts::TokenChanged(const SessionKey& key) {
  if (slots_ != nullptr) Add({.kind = PartKind::kSession, .key = key.view()});
}

}  // namespace cloakroom
