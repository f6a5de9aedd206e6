#include "store/sessions/session_load.h"

#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/sessions/value/session_text.h"

namespace cloakroom {
namespace {

// Exceeds any snapshot's namespace count, and bounds the memory that a damaged id can claim.
constexpr uint32_t kNamespaceIdMax = 1 << 22;

bool IsTime(uint64_t ms) { return ms <= static_cast<uint64_t>(kDeadlineMax); }

}  // namespace

SessionLoader::~SessionLoader() {
  for (const Loaded& shape : shapes_) Release(shape);
}

void SessionLoader::SetSerial(uint64_t serial) { space_.set_serial(serial); }

Result<void> SessionLoader::AddNamespace(uint32_t id, std::string_view name,
                                         const SessionPolicy* policy) {
  if (id > kNamespaceIdMax) return Fail(Code::kDamaged, "a namespace has the number {}", id);
  if (id >= namespaces_.size()) namespaces_.resize(id + size_t{1});
  if (namespaces_[id] != 0) return Fail(Code::kDamaged, "two namespaces have the number {}", id);
  Namespace& ns = space_.namespaces().Make(name);
  if (!named_.insert(ns.id).second) return Fail(Code::kDamaged, "a namespace appears twice");
  namespaces_[id] = ns.id + 1;
  if (policy != nullptr) space_.namespaces().LoadPolicy(ns, *policy);
  if (policy != nullptr && policy->history_ms != 0) space_.RecordStoreFeature();
  return {};
}

Result<void> SessionLoader::SetBinding(uint32_t id, DatabaseBinding binding) {
  TRY(const uint32_t ns, FindNamespace(id));
  space_.namespaces().SetBinding(space_.namespaces().At(ns), binding);
  return {};
}

Result<uint32_t> SessionLoader::FindNamespace(uint32_t id) const {
  if (id >= namespaces_.size() || namespaces_[id] == 0)
    return Fail(Code::kDamaged, "there is no namespace with the number {}", id);
  return namespaces_[id] - 1;
}

Result<void> SessionLoader::AddShape(const Shape& shape) {
  TRY(const uint32_t ns, FindNamespace(shape.ns));
  if (!IsTime(shape.idle_ms) || !IsTime(shape.abs_ms) || shape.meta_count > shape.names.size())
    return Fail(Code::kDamaged, "the lifetimes or numbers of a shape are invalid");
  FieldNames& names = *space_.namespaces().At(ns).names;
  SessionShape whole;
  whole.ns = ns;
  whole.idle_ms = static_cast<TimeMs>(shape.idle_ms);
  whole.abs_ms = static_cast<TimeMs>(shape.abs_ms);
  whole.meta_count = shape.meta_count;
  whole.field_count = static_cast<uint32_t>(shape.names.size()) - shape.meta_count;
  Loaded loaded{ns, 0, {}, whole.meta_count, whole.field_count};
  while (loaded.agent_at < shape.meta_count && shape.names[loaded.agent_at] != kAgentMeta)
    ++loaded.agent_at;
  for (uint32_t i = loaded.agent_at + 1; i < shape.meta_count; ++i)
    if (shape.names[i] == kAgentMeta) return Fail(Code::kDamaged, "a shape has two agents");
  whole.AppendHead(loaded.description);
  for (const std::string_view name : shape.names) names.Append(loaded.description, name);
  loaded.id = space_.namespaces().shapes().Use(loaded.description, names, shape.is_shared);
  if (loaded.id != 0) loaded.description.clear();
  shapes_.push_back(std::move(loaded));
  return {};
}

void SessionLoader::DropShape() {
  Release(shapes_.back());
  shapes_.pop_back();
}

void SessionLoader::Release(const Loaded& shape) {
  Namespaces& namespaces = space_.namespaces();
  FieldNames& names = *namespaces.At(shape.ns).names;
  if (shape.id != 0)
    namespaces.shapes().Release(shape.id, names);
  else
    ReleaseNames(SessionShape::Read(shape.description), names);
}

/// Adds a reference to a shared shape, or to each name of another.
void SessionLoader::UseShape(const Loaded& shape) {
  Namespaces& namespaces = space_.namespaces();
  if (shape.id != 0) return namespaces.shapes().UseAgain(shape.id);
  FieldNames& names = *namespaces.At(shape.ns).names;
  const SessionShape whole = SessionShape::Read(shape.description);
  std::string again;
  const char* at = whole.names;
  for (uint32_t left = shape.meta_count + shape.field_count; left > 0; --left)
    names.Append(again, names.Read(at));
}

void SessionLoader::Encode(uint8_t flags, const Loaded& shape, std::string_view bytes,
                           const SessionBody& body) {
  uint32_t number = 0;
  std::string_view agent;
  if (shape.agent_at < shape.meta_count) {
    agent = StoredText(bytes.data() + body.values_at).bytes();
    for (uint32_t left = shape.agent_at; left > 0; --left) agent = StoredText(agent.end()).bytes();
    number = space_.namespaces().At(shape.ns).names->UseAgent(agent);
  }
  UseShape(shape);
  value_.assign(1, static_cast<char>(flags));
  AppendShapeId(value_, shape.id, number);
  value_ += bytes.substr(0, body.options_at);
  if (shape.id == 0) AppendSized(value_, shape.description);
  value_.append(bytes.begin() + body.options_at, number == 0 ? bytes.end() : agent.begin());
  if (number != 0) value_.append(SessionView::kSharedAgent).append(agent.end(), bytes.end());
}

Result<void> SessionLoader::CheckPlace(const SessionKey& key) const {
  if (key.slot() >= kSlotCount) return Fail(Code::kDamaged, "a token has the slot {}", key.slot());
  if (space_.table().Find(key.ref()) != nullptr)
    return Fail(Code::kDamaged, "a token appears twice");
  return {};
}

Result<void> SessionLoader::Add(const Session& session) {
  if (session.shape == 0 || session.shape > shapes_.size())
    return Fail(Code::kDamaged, "there is no shape with the number {}", session.shape);
  const Loaded& shape = shapes_[session.shape - 1];
  const auto flags = static_cast<uint8_t>(session.flags & ~SessionView::kOrdered);
  const auto body = CheckSessionBody(flags, session.body, shape.meta_count, shape.field_count);
  if (!body) return Fail(Code::kDamaged, "the bytes of a session are malformed");
  if (session.deadline <= time_ || session.deadline > kDeadlineMax)
    return Fail(Code::kDamaged, "a session has the invalid expiry time {}", session.deadline);
  if (body->serial == 0 || body->serial > space_.serial())
    return Fail(Code::kDamaged, "a session has the serial {} of {}", body->serial, space_.serial());
  if (body->rotated.size() != session.rotated.size() * SessionKey::kBytes)
    return Fail(Code::kDamaged, "a session lacks some of its rotated tokens");
  TRY_VOID(CheckPlace(session.key));
  if (body->is_logged_out) space_.RecordStoreFeature();

  Encode(flags, shape, session.body, *body);
  Entry* entry = space_.writer().Insert(session.key, value_, session.deadline);
  if (!session.rotated.empty()) {
    TRY_VOID(AddRotated(session, body->rotated));
    entry = space_.At(session.key);
  }
  if (!space_.writer().AddToIndex(session.key, entry))
    return Fail(Code::kDamaged, "two sessions of a user have one handle or serial");
  return {};
}

Result<void> SessionLoader::AddRotated(const Session& session, std::string_view keys) {
  for (const RotatedToken& given : session.rotated) {
    const SessionKey key = SessionKey::FromBytes(keys);
    keys.remove_prefix(SessionKey::kBytes);
    TRY_VOID(CheckPlace(key));
    if (given.grace_until < 0 || given.grace_until > kDeadlineMax || given.rotated_at < 0 ||
        given.rotated_at > kDeadlineMax)
      return Fail(Code::kDamaged, "a rotated token has an invalid time");
    RotatedToken rotated = given;
    rotated.session = session.key;
    space_.AddRotated(key, rotated);
  }
  return {};
}

Result<void> SessionLoader::AddTombstone(const SessionKey& key, TimeMs until,
                                         const RotatedToken* rotated) {
  if (until <= time_ || until > kDeadlineMax)
    return Fail(Code::kDamaged, "a tombstone has the invalid expiry time {}", until);
  TRY_VOID(CheckPlace(key));
  if (rotated != nullptr && (rotated->session.slot() >= kSlotCount || rotated->session == key))
    return Fail(Code::kDamaged, "a rotated token refers to a missing session");
  space_.AddTombstone(key, until, rotated);
  return {};
}

Result<void> SessionLoader::AddEnded(std::string_view record) {
  if (EndedSession read; !DecodeEnded(record, read) || read.until <= time_)
    return Fail(Code::kDamaged, "the record of an ended session is malformed");
  space_.AddEnded(record);
  return {};
}

Result<void> SessionLoader::AddUserRevoked(uint32_t ns, std::string_view user, TimeMs at,
                                           TimeMs until) {
  TRY(const uint32_t id, FindNamespace(ns));
  if (at <= 0 || at > kDeadlineMax || until <= time_ || until > kDeadlineMax)
    return Fail(Code::kDamaged, "a user's sessions were revoked at {}, until {}", at, until);
  if (space_.users().index().Find(id, user).revoked_at != 0)
    return Fail(Code::kDamaged, "a user's sessions were revoked twice");
  space_.users().index().RecordRevoked(id, user, at, until);
  return {};
}

}  // namespace cloakroom
