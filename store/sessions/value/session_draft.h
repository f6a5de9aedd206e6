#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// A session's fields or meta in insertion order. Lookup is linear for few items, else by tree.
class SessionItems {
 public:
  void Clear();
  void Append(const SessionItem& item);
  /// The item of `name`, or nullptr.
  [[nodiscard]] SessionItem* Find(std::string_view name);
  /// Sets the item of `name`, appending it if absent.
  void Set(std::string_view name, std::string_view value, uint32_t version = 0);
  /// Marks `item` as deleted, with `version` as the version that deleted it.
  static void Delete(SessionItem& item, uint32_t version);
  void RemoveIf(FunctionRef<bool(const SessionItem&)> gone);
  /// Precondition: the item exists.
  void MoveToFront(std::string_view name);

  [[nodiscard]] std::vector<SessionItem>& all() { return items_; }
  [[nodiscard]] const std::vector<SessionItem>& all() const { return items_; }
  /// The total size of the names and values of undeleted items, which max-bytes limits.
  [[nodiscard]] uint64_t Bytes() const;

 private:
  std::vector<SessionItem> items_;
  std::map<std::string_view, size_t> places_;  // used from kSearched items on
  static constexpr size_t kSearched = 32;
};

/// A decoded session that can be modified and encoded again.
struct SessionDraft {
  SessionView head;                         // without its meta, fields, rotated keys and handle
  std::optional<SessionHandle> own_handle;  // nullopt: derived from the key
  std::string rotated;
  SessionItems meta;  // stored items have `stored_value` instead of `value`
  SessionItems fields;

  /// Loads a stored session. Its bytes must stay valid while the draft is used.
  void Load(const SessionView& session, const FieldNames& names);
  void Clear();

  /// Apply an op's changes to meta and fields. The op's bytes must outlive the draft's use.
  void SetItems(const SessionPutOp& op);
  void SetItems(const SessionMergeOp& op);
  void SetItems(const SessionPlaceOp& op);
  /// Removes the SessionDevice, for a session that continues as a new one.
  void RemoveDevice();
  /// The deadline of the session's entry.
  [[nodiscard]] TimeMs deadline() const {
    return std::max(head.deadline(), head.created + remembered_until_);
  }
  /// The bytes that will be charged to the encoded session. O(items).
  [[nodiscard]] uint64_t CountedBytes() const;
  /// The part of CountedBytes that the fields need for versions above 127.
  [[nodiscard]] uint64_t VersionBytes() const;

  /// Drops the oldest deletion markers if their names take too much space, and records the
  /// newest dropped version in `forgotten`.
  void ForgetDeletions();

  /// Appends the encoded session to `out` and returns the size of its head. The new value takes
  /// over a loaded session's references to its shape, names and agent, so the caller must replace
  /// the old value or stop counting it.
  size_t Encode(SessionShapes& shapes, FieldNames& names, std::string& out) const;

 private:
  /// Whether the draft has the shape of the loaded session.
  [[nodiscard]] bool KeepsShape() const;
  [[nodiscard]] bool Fits(const SessionShape& shape, const FieldNames& names) const;
  /// Returns the id of the shape. If that is 0, sets `description` to the sized description.
  [[nodiscard]] uint32_t UseShape(SessionShapes& shapes, FieldNames& names,
                                  std::string& description) const;

  std::optional<SessionView> loaded_;
  TimeMs remembered_until_ = 0;  // SessionDevice::RememberedUntil of the device in `meta`
};

/// The fast path for updates: replaces `out` with the value of `entry` in which existing fields
/// are set at `version`. Returns false if a field is missing, in which case `out` is undefined
/// and the caller must use a SessionDraft.
///   pairs  names and values; for a repeated name, the last value wins
///   cost   O(fields * pairs)
[[nodiscard]] bool ReplaceFields(const Entry& entry, const SessionView& session,
                                 const FieldNames& names, uint32_t version, StringSpan pairs,
                                 std::string& out);

}  // namespace cloakroom
