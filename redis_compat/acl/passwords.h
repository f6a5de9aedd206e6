#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// The SHA-256 of a password in 64 lower-case hex digits, as Redis writes it into its files.
[[nodiscard]] std::string PasswordHash(std::string_view password);

/// Whether `text` has the form of a PasswordHash.
[[nodiscard]] bool IsPasswordHash(std::string_view text);

/// Whether a password ends as a line does, which is nearly always an accident of reading a file.
[[nodiscard]] inline bool EndsInLineBreak(std::string_view password) {
  return password.ends_with('\n') || password.ends_with('\r');
}

/// The passwords that AUTH accepts.
struct Passwords {
  std::vector<std::string> hashes;             // each is a PasswordHash
  std::vector<std::string> with_line_break{};  // hashes of those given in the clear that end in one

  [[nodiscard]] bool empty() const { return hashes.empty(); }
  /// Whether `password` is one of them. Its time tells nothing about them.
  [[nodiscard]] bool Has(std::string_view password) const;
};

}  // namespace cloakroom
