#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/sessions/value/field_names.h"
#include "store/sessions/value/session_value.h"
#include "store/sessions/value/spent_token.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

/// A live session with everything that belongs to it.
struct CapturedSession {
  std::string_view value;  // of the session's entry, as SessionView describes it
  TimeMs deadline;
  const SessionView& view;
  const FieldNames& names;            // of the session's namespace
  std::span<const SpentToken> spent;  // one for each key in view.spent
};

/// An entry whose value follows in parts: the bytes of a string, or the elements of a collection.
struct LargeEntry {
  uint64_t number = 0;  // counted from 0 in the order in which large entries begin
  uint32_t db = 0;
  std::string_view key;
  ValueType type{};
  Encoding encoding{};
  TimeMs deadline = kNoDeadline;
  uint64_t size = 0;  // bytes of a string, elements of a collection
};

/// Gets what a KeyspaceCapture hands out. Views are valid during the call only. The functions must
/// change neither the views nor the keyspace.
class CaptureSink {
 public:
  virtual ~CaptureSink() = default;

  // These come first, and each thing once.
  virtual void OnSerial(uint64_t serial) = 0;
  /// Sessions and revocations name the namespace by `id`. `policy` is nullptr if the namespace has
  /// none of its own.
  virtual void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy) = 0;

  // These come after that, in any order.
  virtual void OnSession(const CapturedSession& session) = 0;
  /// The token of an ended session, which no new session may have until `until`.
  virtual void OnTombstone(const SessionKey& key, TimeMs until) = 0;
  /// A token whose chosen successor is not listed with it, because it has gone to another shard.
  virtual void OnSpentToken(const SessionKey& key, TimeMs until, const SpentToken& spent) = 0;
  /// The record of an ended session: see EncodeEnded. A user may have more than count.
  virtual void OnEnded(std::string_view record) = 0;
  /// All sessions of a user were revoked at `at`, which is remembered until `until`.
  virtual void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) = 0;
  /// A key whose value is stored in its entry: a string, or a small collection.
  /// A hash whose fields have deadlines comes as a large entry instead, whatever its size.
  virtual void OnEntry(uint32_t db, const Entry& entry) = 0;
  virtual void OnLarge(const LargeEntry& entry) = 0;
  /// The next part of a large string. Parts come in order. Equal strings are cut at equal places.
  virtual void OnBytes(uint64_t number, std::string_view bytes) = 0;
  /// One element of a large collection of `type`. The elements of a table come in any order.
  virtual void OnElement(uint64_t number, ValueType type, const Element& element) = 0;
};

}  // namespace cloakroom
