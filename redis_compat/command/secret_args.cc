#include "redis_compat/command/secret_args.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/edit_distance.h"

namespace cloakroom {
namespace {

constexpr size_t kShortName = 5;
constexpr size_t kLettersMin = 3;

bool IsLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

}  // namespace

bool Resembles(std::string_view arg, std::string_view name) {
  const size_t wrong_max = name.size() > kShortName ? 2 : 1;
  arg = arg.substr(0, name.size() + wrong_max);
  const auto letters =
      static_cast<size_t>(std::find_if_not(arg.begin(), arg.end(), IsLetter) - arg.begin());
  if (letters >= kLettersMin && EqualsIgnoreCase(arg.substr(0, letters), name.substr(0, letters)))
    return true;
  const std::vector<size_t> errors = EditDistances(arg, name);
  return *std::min_element(errors.begin(), errors.end()) <= wrong_max;
}

bool IsSecretOption(std::string_view name) {
  constexpr std::string_view kSecrets[] = {"requirepass",       "masterauth",
                                           "masteruser",        "copy-out",
                                           "tls-key-file-pass", "tls-client-key-file-pass",
                                           "primaryauth",       "primaryuser"};
  // Match "user" and "rename-command" exactly, because many harmless options have similar names.
  if (EqualsIgnoreCase(name, "user") || EqualsIgnoreCase(name, "rename-command")) return true;
  return std::any_of(std::begin(kSecrets), std::end(kSecrets),
                     [name](std::string_view secret) { return Resembles(name, secret); });
}

}  // namespace cloakroom
