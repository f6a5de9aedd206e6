#include "redis_compat/resp/redis_url.h"

#include <charconv>
#include <limits>
#include <optional>

#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

constexpr std::string_view kScheme = "redis://";
constexpr std::string_view kTlsScheme = "rediss://";
constexpr uint16_t kPort = 6379;

/// Parses the whole text as a number up to `max`.
std::optional<uint32_t> ReadNumber(std::string_view text, uint32_t max, int base = 10) {
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size() || number > max) return std::nullopt;
  return number;
}

std::optional<std::string> Unescape(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      plain += text[i];
      continue;
    }
    const std::string_view digits = text.substr(i + 1, 2);
    const auto byte = digits.size() == 2 ? ReadNumber(digits, 255, 16) : std::nullopt;
    if (!byte) return std::nullopt;
    plain += static_cast<char>(*byte);
    i += 2;
  }
  return plain;
}

Result<void> ReadCredentials(std::string_view credentials, RedisUrl& url) {
  const size_t colon = credentials.find(':');
  const auto user = Unescape(colon == std::string_view::npos ? "" : credentials.substr(0, colon));
  const auto password =
      Unescape(colon == std::string_view::npos ? credentials : credentials.substr(colon + 1));
  if (!user || !password)
    return Fail(Code::kInvalid, "a % in user or password must be followed by two hex digits");
  if (password->empty()) return Fail(Code::kInvalid, "there is an @, but no password before it");
  url.user = *user;
  url.password = *password;
  return {};
}

/// Parses the host and port. Errors never quote the input, because a URL with a missing @ has its
/// password there.
Result<void> ReadAddress(std::string_view address, RedisUrl& url) {
  size_t colon = address.rfind(':');
  if (address.starts_with('[')) {  // IPv6 addresses contain colons
    const size_t close = address.find(']');
    if (close == std::string_view::npos)
      return Fail(Code::kInvalid, "the address has no closing bracket");
    url.address.host = address.substr(1, close - 1);
    colon = close + 1 == address.size() ? std::string_view::npos : close + 1;
    if (colon < address.size() && address[colon] != ':')
      return Fail(Code::kInvalid, "only a port may follow the closing bracket");
  } else {
    url.address.host = address.substr(0, colon);
  }
  url.address.port = kPort;
  if (url.address.host.empty()) return Fail(Code::kInvalid, "the host is missing");
  if (const std::string_view fault = HostNameFault(url.address.host); !fault.empty())
    return Fail(Code::kInvalid, "invalid host: {}", fault);
  if (colon == std::string_view::npos) return {};
  const auto port = ReadNumber(address.substr(colon + 1), std::numeric_limits<uint16_t>::max());
  if (!port || *port == 0)
    return Fail(
        Code::kInvalid,
        "expected a port from 1 to {} after the last colon (a password must be followed by @)",
        std::numeric_limits<uint16_t>::max());
  url.address.port = static_cast<uint16_t>(*port);
  return {};
}

}  // namespace

Result<RedisUrl> ParseRedisUrl(std::string_view text) {
  RedisUrl url;
  url.tls = text.starts_with(kTlsScheme);
  if (!url.tls && !text.starts_with(kScheme))
    return Fail(Code::kInvalid,
                "it must be of the form redis://[[user:]password@]host[:port][/db], or rediss:// "
                "for TLS");
  text.remove_prefix((url.tls ? kTlsScheme : kScheme).size());
  const size_t at = text.rfind('@');
  if (at != std::string_view::npos) {
    TRY_VOID(ReadCredentials(text.substr(0, at), url));
    text.remove_prefix(at + 1);
  }
  const size_t slash = text.find('/');
  TRY_VOID(ReadAddress(text.substr(0, slash), url));
  if (slash == std::string_view::npos || slash + 1 == text.size()) return url;
  constexpr uint32_t kDbMax = std::numeric_limits<int32_t>::max();
  const auto db = ReadNumber(text.substr(slash + 1), kDbMax);
  if (!db) return Fail(Code::kInvalid, "expected a database number after the slash");
  url.db = *db;
  return url;
}

}  // namespace cloakroom
