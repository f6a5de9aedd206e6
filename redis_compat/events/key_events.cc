#include "redis_compat/events/key_events.h"

#include <iterator>

#include "store/base/check.h"
#include "store/base/format.h"
#include "store/base/text/json_text.h"
#include "store/op/revoker.h"

namespace cloakroom {
namespace {

struct Letter {
  char letter;
  EventClass type;
};

// The event class letters, in the order in which Redis prints them. "A" is an alias for the first
// ten.
constexpr Letter kLetters[] = {
    {'g', EventClass::kGeneric},  {'$', EventClass::kString},  {'l', EventClass::kList},
    {'s', EventClass::kSet},      {'h', EventClass::kHash},    {'z', EventClass::kZset},
    {'x', EventClass::kExpired},  {'e', EventClass::kEvicted}, {'t', EventClass::kStream},
    {'d', EventClass::kModule},   {'n', EventClass::kNew},     {'K', EventClass::kKeyspace},
    {'E', EventClass::kKeyevent}, {'m', EventClass::kMiss},
};
constexpr size_t kLettersOfAll = 10;
// The number of event class letters, including "n", that Redis omits when it prints the alias "A".
constexpr size_t kLettersHiddenByAll = 11;

constexpr uint32_t kAll = [] {
  uint32_t bits = 0;
  for (size_t i = 0; i < kLettersOfAll; ++i) bits |= BitOf(kLetters[i].type);
  return bits;
}();
constexpr uint32_t kChannels = BitOf(EventClass::kKeyspace) | BitOf(EventClass::kKeyevent);
// The classes of the events that an expiry causes. Hash fields cause `hexpired` and `del`.
constexpr uint32_t kOfExpiry = BitOf(EventClass::kExpired) | BitOf(EventClass::kModule) |
                               BitOf(EventClass::kHash) | BitOf(EventClass::kGeneric);
constexpr uint32_t kObserved = kOfExpiry | BitOf(EventClass::kEvicted);

constexpr std::string_view NameOf(SessionChange change) {
  switch (change) {
    case SessionChange::kCreated:
      return "session.create";
    case SessionChange::kSet:
      return "session.set";
    case SessionChange::kRotated:
      return "session.rotate";
    case SessionChange::kDestroyed:
      return "session.destroy";
    case SessionChange::kRevoked:
      return "session.revoke";
    case SessionChange::kEvicted:
      return "session.evicted";
    case SessionChange::kExpired:
      break;
  }
  return "session.expired";
}

}  // namespace

std::optional<uint32_t> ParseEventClasses(std::string_view letters) {
  uint32_t classes = 0;
  for (const char c : letters) {
    uint32_t bits = c == 'A' ? kAll : 0;
    for (const Letter& row : kLetters)
      if (row.letter == c) bits = BitOf(row.type);
    if (bits == 0) return std::nullopt;
    classes |= bits;
  }
  return classes;
}

std::string EventClassLetters(uint32_t classes) {
  const bool all = (classes & kAll) == kAll;
  std::string letters = all ? "A" : "";
  for (size_t i = all ? kLettersHiddenByAll : 0; i < std::size(kLetters); ++i)
    if ((classes & BitOf(kLetters[i].type)) != 0) letters += kLetters[i].letter;
  return letters;
}

KeyEvents::~KeyEvents() {
  if (observes_ || watches_logins_) shard_.keys().set_event_observer(nullptr);
}

void KeyEvents::set_classes(uint32_t classes) {
  on_ = (classes & kChannels) != 0 && (classes & ~kChannels) != 0;
  pending_.set_classes(classes);
  expiry_enabled_ = on_ && (classes & kOfExpiry) != 0;
  const bool observes = on_ && (classes & kObserved) != 0;
  if (observes == observes_) return;
  observes_ = observes;
  SetKeyObserver(key_observer_);
}

void KeyEvents::SetKeyObserver(EventObserver* observer) {
  key_observer_ = observer;
  shard_.keys().set_event_observer(observes_ || watches_logins_ ? this : observer);
}

void KeyEvents::UpdateSessionChannels() {
  const bool has_local = pubsub_.HasSessionListeners();
  publishes_logins_ = remote_ == nullptr ? has_local : remote_->WantsLogins(has_local);
  const bool watches =
      publishes_logins_ || (audit_.is_open() && (remote_ == nullptr || remote_->WantsLogins(true)));
  if (watches == watches_logins_) return;
  watches_logins_ = watches;
  SetKeyObserver(key_observer_);
}

void KeyEvents::PublishPending() {
  for (const KeyEventList::Event& event : pending_.events())
    Publish(event.type, event.name, event.db, event.key);
  pending_.Clear();
}

void KeyEvents::KeyExpired(uint32_t db, std::string_view key) {
  if (key_observer_ != nullptr) key_observer_->KeyExpired(db, key);
  Publish(EventClass::kExpired, "expired", db, key);
}

void KeyEvents::FieldsExpired(uint32_t db, std::string_view key, bool key_ends) {
  if (key_observer_ != nullptr) key_observer_->FieldsExpired(db, key, key_ends);
  Publish(EventClass::kHash, "hexpired", db, key);
  if (key_ends) Publish(EventClass::kGeneric, "del", db, key);
}

void KeyEvents::KeyEvicted(uint32_t db, std::string_view key) {
  if (key_observer_ != nullptr) key_observer_->KeyEvicted(db, key);
  Publish(EventClass::kEvicted, "evicted", db, key);
}

void KeyEvents::SessionChanged(std::string_view ns, const SessionHandle& handle,
                               SessionChange change) {
  if (!pending_.Wants(EventClass::kModule) || !HasListeners()) return;
  std::string name;
  name.reserve(ns.size() + 1 + kHandleChars);
  name.append(ns).append(":").append(HandleText(handle));
  Publish(EventClass::kModule, NameOf(change), 0, name);
}

void KeyEvents::LoginChanged(const LoginEvent& event) {
  constexpr std::string_view kKinds[] = {"login", "reauth",        "end",
                                         "check", "impersonation", "reconnect"};
  if (audit_.is_open()) audit_.RecordLogin(event);
  if (!publishes_logins_ || event.is_local() || IsMuted()) return;
  DCHECK(event.user.empty() == (event.kind == LoginEvent::Kind::kEndAll));
  std::string json = "{";
  AppendJsonMember(json, "event", kKinds[static_cast<size_t>(event.kind)]);
  AppendJsonMember(json, "user", event.user);
  AppendJsonMember(json, "handle", event.user.empty() ? "" : HandleText(event.handle));
  AppendJsonMember(json, "reason", event.reason);
  AppendJsonMember(json, "by", Revoker::Read(event.by).account);
  AppendFormat(json, "\"time\":{}}}",
               ToWall(event.at != 0 ? event.at : shard_.now(), shard_.wall_offset_ms()));
  channel_.assign(kSessionChannel).append(event.ns);
  Deliver(json);
}

void KeyEvents::Deliver(std::string_view payload) {
  (void)pubsub_.Deliver(channel_, payload, false);
  if (remote_ != nullptr && remote_->any()) remote_->Deliver(channel_, payload);
}

void KeyEvents::Publish(EventClass type, std::string_view event, uint32_t db,
                        std::string_view key) {
  if (!pending_.Wants(type) || !HasListeners() || IsMuted()) return;
  if (pending_.Wants(EventClass::kKeyspace)) {
    channel_.clear();
    AppendFormat(channel_, "__keyspace@{}__:{}", db, key);
    Deliver(event);
  }
  if (pending_.Wants(EventClass::kKeyevent)) {
    channel_.clear();
    AppendFormat(channel_, "__keyevent@{}__:{}", db, event);
    Deliver(key);
  }
}

}  // namespace cloakroom
