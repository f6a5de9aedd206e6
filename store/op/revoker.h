#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cloakroom {

/// Who has ended a session, and the reason that they gave. Ops, snapshots and history records store
/// both in their string `by`:
///   account | unless the detail is empty: a NUL byte, which no account's name has, and the detail
struct Revoker {
  static constexpr size_t kDetailBytesMax = 200;

  std::string_view account;
  std::string_view detail;

  /// The views point into `by`.
  [[nodiscard]] static Revoker Read(std::string_view by) {
    const size_t end = by.find('\0');
    return {by.substr(0, end), end == std::string_view::npos ? "" : by.substr(end + 1)};
  }
  [[nodiscard]] std::string Encode() const {
    std::string by(account);
    if (!detail.empty()) by.append(1, '\0').append(detail);
    return by;
  }
};

}  // namespace cloakroom
