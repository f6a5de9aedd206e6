#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/rdb/rdb_format.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Writes the elements of one collection into a dump.
class ElementWriter {
 public:
  virtual ~ElementWriter() = default;
  /// Appends an element without its deadline. May hold it back until a later call, but not beyond
  /// the last.
  virtual void Append(std::string& out, const Element& element) = 0;
  /// The output that follows that of the last Append, in pieces because it may be too much to copy
  /// at once. The caller must take it before the next Append.
  [[nodiscard]] virtual std::vector<std::string> TakePieces() { return {}; }
};

/// How one collection type is exported to Redis, in a dump and as commands. Only the compact
/// encoding is optional.
class RedisForm {
 public:
  /// The command that adds elements. ForEachString gives each element's arguments, after the key.
  [[nodiscard]] virtual std::string_view put_command() const = 0;
  virtual void ForEachString(const Element& element,
                             FunctionRef<void(std::string_view text)> visit) const = 0;
  /// The command that removes elements by name. Empty unless the type is a NamedType.
  [[nodiscard]] virtual std::string_view remove_command() const = 0;

  /// The RDB type of a collection that is written element by element.
  ///   timed  the dialect for element deadlines; no value if no element has one
  [[nodiscard]] virtual uint8_t ElementsType(std::optional<RdbDialect> timed) const = 0;
  /// Appends the beginning of such a collection, which has `count` elements. The writer does not
  /// keep `entry`.
  [[nodiscard]] virtual std::unique_ptr<ElementWriter> BeginElements(std::string& out,
                                                                     const Entry& entry,
                                                                     uint64_t count,
                                                                     TimeMs wall_offset_ms,
                                                                     ListpackForm form) const = 0;

  /// The RDB type of `entry` in a compact encoding, or no value if it is too large for one.
  [[nodiscard]] virtual std::optional<uint8_t> CompactType(const Entry& /*entry*/) const {
    return std::nullopt;
  }
  /// Appends the compact encoding. Precondition: no element that is live at `now` has a deadline.
  virtual void AppendCompact(std::string& /*out*/, const Entry& /*entry*/, TimeMs /*now*/) const {}

 protected:
  ~RedisForm() = default;
};

/// Precondition: `type` is a collection type.
[[nodiscard]] const RedisForm& RedisFormOf(ValueType type);

/// Writes one collection into a dump, element by element.
class RdbElements {
 public:
  /// For `timed` see RedisForm::ElementsType. No element has a deadline before `earliest`.
  /// `wall_offset_ms` is the wall clock minus store time.
  RdbElements(ValueType type, std::optional<RdbDialect> timed, TimeMs earliest,
              TimeMs wall_offset_ms);

  [[nodiscard]] uint8_t type() const { return type_; }
  /// Appends the beginning of the value. The `count` elements that `entry` has now must follow.
  void Begin(std::string& out, const Entry& entry, uint64_t count, ListpackForm form);
  /// See ElementWriter.
  void Append(std::string& out, const Element& element);
  [[nodiscard]] std::vector<std::string> TakePieces() { return writer_->TakePieces(); }

 private:
  const RedisForm& form_;
  const uint8_t type_;
  const TimeMs earliest_;  // by the wall clock
  const TimeMs wall_offset_ms_;
  std::unique_ptr<ElementWriter> writer_;
};

/// The time of an export. Hash fields that have expired by `now` are omitted.
struct RdbTimes {
  TimeMs now = 0;
  TimeMs wall_offset_ms = 0;  // wall clock minus store time
};

/// The RDB type that AppendRdbValue uses for `entry`. Redis 7.0 knows all these types except for
/// hashes with field deadlines, the only case in which `dialect` matters.
///   precondition  the key is live at `now` and not compressed
[[nodiscard]] uint8_t RdbTypeOf(const Entry& entry, TimeMs now, RdbDialect dialect);

/// Appends the value of `entry`: see RdbTypeOf. O(size).
void AppendRdbValue(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect,
                    ListpackForm listpack_form);

}  // namespace cloakroom
