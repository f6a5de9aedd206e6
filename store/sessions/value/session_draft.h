#pragma once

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

/// Items by name, in order. A few items are searched one by one, many through a tree.
class SessionItems {
 public:
  void Clear();
  void Append(const SessionItem& item);
  /// The item of `name`, or nullptr.
  [[nodiscard]] SessionItem* Find(std::string_view name);
  /// Sets the item of `name`. Appends it if there is none.
  void Set(std::string_view name, std::string_view value, uint32_t version = 0);
  /// Marks `item` as deleted, with `version` as the version that deleted it.
  static void Delete(SessionItem& item, uint32_t version);
  /// Removes the items for which `gone` returns true.
  void RemoveIf(FunctionRef<bool(const SessionItem&)> gone);

  [[nodiscard]] std::vector<SessionItem>& all() { return items_; }
  [[nodiscard]] const std::vector<SessionItem>& all() const { return items_; }
  /// How many bytes the names and values of items take that are not deleted. max-bytes limits this.
  [[nodiscard]] uint64_t Bytes() const;

 private:
  std::vector<SessionItem> items_;
  std::map<std::string_view, size_t> places_;  // used from kSearched items on
  static constexpr size_t kSearched = 32;
};

/// A session taken apart, so that it can be changed and encoded again.
struct SessionDraft {
  SessionView head;                         // without its meta, fields, spent keys and handle
  std::optional<SessionHandle> own_handle;  // without a value, it is derived from the key
  std::string spent;
  SessionItems meta;  // stored items have `stored_value` instead of `value`
  SessionItems fields;

  /// Loads a stored session. Its bytes must stay valid while the draft is used.
  void Load(const SessionView& session, const FieldNames& names);
  void Clear();

  /// Change meta and fields as an op says. The op's bytes must stay valid while the draft is used.
  void SetItems(const SessionPutOp& op);
  void SetItems(const SessionMergeOp& op);
  void SetItems(const SessionPlaceOp& op);
  /// What CountedBytes will say of the encoded session. O(items).
  [[nodiscard]] uint64_t CountedBytes() const;

  /// Drops the oldest deletions if their names take too much room. `forgotten` notes up to which
  /// version.
  void ForgetDeletions();

  /// Appends the session's value to `out`. If a session was loaded, the new value takes over its
  /// use of a shape and of names. So the caller must replace the old value, or stop counting it.
  /// Returns the size of the head.
  size_t Encode(SessionShapes& shapes, FieldNames& names, std::string& out) const;

 private:
  /// Whether the draft has the shape of the loaded session.
  [[nodiscard]] bool KeepsShape() const;
  /// Whether the draft has the shape `shape`.
  [[nodiscard]] bool Fits(const SessionShape& shape, const FieldNames& names) const;
  void AppendShape(SessionShapes& shapes, FieldNames& names, std::string& shape,
                   std::string& description) const;

  std::optional<SessionView> loaded_;
};

/// Writes the new value of `entry` to `out`, which it replaces, with some fields set by `version`.
/// This is what most updates need. False: the session lacks one of the fields, and must be taken
/// apart. Then the contents of `out` are undefined.
///   pairs  names and values; if a name comes twice, the last value counts
///   cost   O(fields * pairs)
[[nodiscard]] bool ReplaceFields(const Entry& entry, const SessionView& session,
                                 const FieldNames& names, uint32_t version, WordSpan pairs,
                                 std::string& out);

}  // namespace cloakroom
