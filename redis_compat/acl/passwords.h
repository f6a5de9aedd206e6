#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// Returns a password's SHA-256 as 64 lower-case hex digits, the format of Redis's ACL files.
[[nodiscard]] std::string PasswordHash(std::string_view password);

/// Whether `text` has the form of a PasswordHash.
[[nodiscard]] bool IsPasswordHash(std::string_view text);

/// Whether a password ends in CR or LF, which is almost always left over from reading a file.
[[nodiscard]] inline bool EndsInLineBreak(std::string_view password) {
  return password.ends_with('\n') || password.ends_with('\r');
}

/// The passwords that AUTH accepts.
struct Passwords {
  std::vector<std::string> hashes;             // the PasswordHash of each password
  std::vector<std::string> with_line_break{};  // hashes of passwords known to end in CR or LF

  [[nodiscard]] bool empty() const { return hashes.empty(); }
  /// Whether `password` matches any of the hashes. The timing reveals nothing about them.
  [[nodiscard]] bool Has(std::string_view password) const;
};

}  // namespace cloakroom
