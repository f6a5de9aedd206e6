#pragma once

#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/table/element.h"

namespace cloakroom {

/// Iterates over a compact hash with field deadlines. Fields are contiguous, in insertion order:
///
///   varint size | name | varint size | value | varint deadline, 0: none
///
/// This form exists in memory only, so its bytes are trusted.
///
///   TimedWalk walk(packed);
///   for (Element field; walk.Next(field);) ...
class TimedWalk {
 public:
  explicit TimedWalk(std::string_view compact) : bytes_(compact) {}

  [[nodiscard]] bool Next(Element& field) {
    if (bytes_.left() == 0) return false;
    field.name = bytes_.Sized();
    field.value = bytes_.Sized();
    field.deadline = static_cast<TimeMs>(bytes_.Varint());
    return true;
  }

 private:
  ByteReader bytes_;
};

inline void AppendTimed(std::string& compact, const Element& field) {
  AppendSized(compact, field.name);
  AppendSized(compact, field.value);
  AppendVarint(compact, static_cast<uint64_t>(field.deadline));
}

}  // namespace cloakroom
