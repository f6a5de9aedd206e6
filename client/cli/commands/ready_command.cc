#include "client/cli/commands/ready_command.h"

#include <fmt/format.h>

#include <array>
#include <string>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom {
namespace {

/// Sends the request, and returns everything received until the peer disconnects or times out.
Result<std::string> Ask(Endpoint endpoint, std::string_view request) {
  endpoint.timeout = std::chrono::seconds(5);
  TRY(Link link, Link::Connect(endpoint));
  TRY_VOID(link.Write(request));
  std::string text;
  std::array<char, 4096> part{};
  Result<size_t> size = link.Read(part);
  if (!size && endpoint.tls)  // TLS 1.3 refuses a certificate after the handshake
    return Fail(Code::kUnavailable, "cannot connect to {}: {}", endpoint.Address(),
                size.error().message);
  for (; size; size = link.Read(part)) text.append(part.data(), *size);
  return text;
}

}  // namespace

int RunReadyCommand(const Endpoint& endpoint, std::string_view label) {
  const std::string request =
      fmt::format("GET /{} HTTP/1.0\r\n\r\n", label == "alive" ? "healthz" : "readyz");
  const Result<std::string> asked = Ask(endpoint, request);
  if (!asked) {
    fmt::print(stderr, "cloakroom-cli: {}\n", asked.error().message);
    return 1;
  }
  const std::string& answer = *asked;
  const size_t body = answer.find("\r\n\r\n");
  if (!answer.starts_with("HTTP/1.1 ") || body == answer.npos) {
    fmt::print(
        stderr, "cloakroom-cli: {} is not an admin-port{}\n", endpoint.Address(),
        answer.empty() && !endpoint.tls && endpoint.socket.empty() ? ", or needs --tls" : "");
    return 1;
  }
  fmt::print("{}", std::string_view(answer).substr(body + 4));
  return answer.starts_with("HTTP/1.1 200 ") ? 0 : 1;
}

}  // namespace cloakroom
