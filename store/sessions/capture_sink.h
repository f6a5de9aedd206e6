#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "store/base/time.h"
#include "store/op/database_binding.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/sessions/value/field_names.h"
#include "store/sessions/value/rotated_token.h"
#include "store/sessions/value/session_value.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

struct CapturedSession {
  std::string_view value;  // of the session's entry, as SessionView describes it
  TimeMs deadline;
  const SessionView& view;
  const FieldNames& names;                // of the session's namespace
  std::span<const RotatedToken> rotated;  // one for each key in view.spent
};

/// A string or collection whose value is emitted in parts.
struct LargeEntry {
  uint64_t number = 0;  // counted from 0 in the order in which large entries begin
  uint32_t db = 0;
  std::string_view key;
  ValueType type{};
  Encoding encoding{};
  TimeMs deadline = kNoDeadline;
  uint64_t size = 0;             // bytes of a string, elements of a collection
  const Entry* entry = nullptr;  // set by a capture
};

/// Receives the output of a KeyspaceCapture. Views are valid only during the call.
/// Implementations must not modify the views or the keyspace.
class CaptureSink {
 public:
  virtual ~CaptureSink() = default;

  // Called first: once for the serial, and once per namespace.
  virtual void OnSerial(uint64_t serial) = 0;
  /// Sessions and revocations refer to `id`. `policy` is nullptr if the default policy applies.
  virtual void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                           DatabaseBinding binding) = 0;

  // Called afterwards, in any order.
  virtual void OnSession(const CapturedSession& session) = 0;
  /// The token of an ended session, which cannot be reused until `until`.
  virtual void OnTombstone(const SessionKey& key, TimeMs until) = 0;
  /// A token that was rotated to a client-chosen one, and whose session moved to another shard.
  virtual void OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) = 0;
  /// A history record (see EncodeEnded). A user's records may exceed the per-user limit.
  virtual void OnEnded(std::string_view record) = 0;
  /// All sessions of a user were revoked at `at`, which is remembered until `until`.
  virtual void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) = 0;
  /// A string or small collection that is stored inline. A hash with field deadlines is emitted
  /// as a large entry instead, whatever its size.
  virtual void OnEntry(uint32_t db, const Entry& entry) = 0;
  virtual void OnLarge(const LargeEntry& entry) = 0;
  /// The next part of a large string, in order. Equal strings are split at equal offsets.
  virtual void OnBytes(uint64_t number, std::string_view bytes) = 0;
  /// One element of a large collection. The elements of a hash table arrive in any order.
  virtual void OnElement(uint64_t number, ValueType type, const Element& element) = 0;
};

}  // namespace cloakroom
