#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/rdb/rdb_format.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

/// How Redis takes one type of collection: in a dump, and by commands. Every function is pure, so a
/// type that lacks one does not compile.
class RedisForm {
 public:
  /// The command that puts elements. After the key it takes the words of each.
  [[nodiscard]] virtual std::string_view put_command() const = 0;
  virtual void ForEachWord(const Element& element,
                           FunctionRef<void(std::string_view word)> visit) const = 0;
  /// The command that removes elements. After the key it takes their names. Empty: they have none.
  [[nodiscard]] virtual std::string_view remove_command() const = 0;

  /// The type in a dump of a collection that is written element by element.
  ///   timed  for whom deadlines of elements are written. No value: no element has one
  [[nodiscard]] virtual uint8_t ElementsType(std::optional<RdbDialect> timed) const = 0;
  /// Appends an element of such a collection, without its deadline.
  virtual void AppendElement(std::string& out, const Element& element) const = 0;

  /// The type in a dump if `entry` is written in a packed form. No value: it is too large for that.
  [[nodiscard]] virtual std::optional<uint8_t> PackedType(const Entry& entry) const = 0;
  /// Appends that form. Precondition: no element that lives at `now` has a deadline.
  virtual void AppendPacked(std::string& out, const Entry& entry, TimeMs now) const = 0;

 protected:
  ~RedisForm() = default;
};

/// Precondition: `type` is that of a collection.
[[nodiscard]] const RedisForm& RedisFormOf(ValueType type);

/// Writes one collection into a dump, element by element.
class RdbElements {
 public:
  /// For `timed` see RedisForm::ElementsType. No element has a deadline before `earliest`. The wall
  /// clock is `ahead_ms` ahead of store time.
  RdbElements(ValueType type, std::optional<RdbDialect> timed, TimeMs earliest, TimeMs ahead_ms);

  [[nodiscard]] uint8_t type() const { return type_; }
  /// Appends the beginning of the value. Exactly `count` elements must follow.
  void AppendCount(std::string& out, uint64_t count) const;
  void Append(std::string& out, const Element& element) const;

 private:
  const RedisForm& form_;
  const uint8_t type_;
  const TimeMs earliest_;  // by the wall clock
  const TimeMs ahead_ms_;
};

/// When values are written. Hash fields that are dead by then are left out.
struct RdbTimes {
  TimeMs now = 0;
  TimeMs ahead_ms = 0;  // the wall clock less store time
};

/// The type with which AppendRdbValue writes the value of `entry`. Redis 7.0 knows all types but
/// those of hashes whose fields have deadlines. Only for these does `dialect` matter.
///   precondition  a key that lives at `now`, and is not compressed
[[nodiscard]] uint8_t RdbTypeOf(const Entry& entry, TimeMs now, RdbDialect dialect);

/// Appends the value of `entry`: see RdbTypeOf. O(size).
void AppendRdbValue(std::string& out, const Entry& entry, const RdbTimes& times,
                    RdbDialect dialect);

}  // namespace cloakroom
