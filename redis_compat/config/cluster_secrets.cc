#include "redis_compat/config/cluster_secrets.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "redis_compat/config/config_file.h"
#include "store/base/text/text_lines.h"

namespace cloakroom {
namespace {

constexpr size_t kSecretsMax = 2;
constexpr size_t kSecretBytesMin = 32;

}  // namespace

Result<std::vector<std::string>> ParseClusterSecrets(std::string_view text) {
  std::vector<std::string> secrets;
  for (size_t line = 1; !text.empty(); ++line) {
    const std::string_view raw = NextLine(text);
    if (const std::string_view fault = EncodingFault(raw); !fault.empty())
      return Fail(Code::kInvalid, "cannot be read in line {}: {}", line, fault);
    const std::string_view secret = Trimmed(raw);
    if (secret.empty()) continue;
    if (std::any_of(secret.begin(), secret.end(), [](char c) { return c <= ' ' || c > '~'; }))
      return Fail(
          Code::kInvalid,
          "has a space or a special character in line {}: use only letters, digits and punctuation",
          line);
    if (secret.size() < kSecretBytesMin)
      return Fail(Code::kInvalid,
                  "has a secret of {} characters in line {}, at least {} are needed", secret.size(),
                  line, kSecretBytesMin);
    secrets.emplace_back(secret);
  }
  if (secrets.empty()) return Fail(Code::kInvalid, "is empty");
  if (secrets.size() > kSecretsMax)
    return Fail(Code::kInvalid, "has {} lines, at most {} are allowed", secrets.size(),
                kSecretsMax);
  return secrets;
}

Result<std::vector<std::string>> ReadClusterSecrets(const std::string& path) {
  if (path.empty()) return std::vector<std::string>();
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0)
    return Fail(Code::kInvalid, "cluster-secret-file '{}' cannot be read: {}", path,
                std::strerror(errno));
  if ((file.st_mode & S_IRWXO) != 0)
    return Fail(
        Code::kInvalid,
        "cluster-secret-file '{}' is open to all users of this machine: run chmod 600 on it", path);
  const Result<std::string> text = ReadConfigFile(path);
  if (!text)
    return Fail(Code::kInvalid, "cluster-secret-file '{}': {}", path, text.error().message);
  Result<std::vector<std::string>> secrets = ParseClusterSecrets(*text);
  if (!secrets)
    return Fail(Code::kInvalid, "cluster-secret-file '{}' {}", path, secrets.error().message);
  return secrets;
}

}  // namespace cloakroom
