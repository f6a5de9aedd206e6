#include "client/cli/ready_command.h"

#include <fmt/format.h>

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>
#include <string_view>

#include "client/tls_socket.h"
#include "store/base/result.h"

namespace cloakroom {
namespace {

constexpr timeval kTimeout = {.tv_sec = 5, .tv_usec = 0};

/// Sends the request. Returns all that the peer sends until it ends the connection, or is silent
/// for too long.
std::string Ask(int fd, std::string_view request) {
  std::string text;
  if (send(fd, request.data(), request.size(), 0) <= 0) return text;
  std::array<char, 4096> part{};
  for (ssize_t size = 0; (size = read(fd, part.data(), part.size())) > 0;)
    text.append(part.data(), static_cast<size_t>(size));
  return text;
}

Result<std::string> AskOverTls(int fd, const std::string& host, const TlsOptions& options,
                               std::string_view request) {
  TRY(const std::unique_ptr<TlsSocket> tls, TlsSocket::Open(fd, host, options));
  TRY_VOID(tls->Write(request));
  std::string text;
  std::array<char, 4096> part{};
  Result<size_t> size_bytes = tls->Read(part);
  if (!size_bytes) return tl::unexpected(size_bytes.error());
  for (; size_bytes; size_bytes = tls->Read(part)) text.append(part.data(), *size_bytes);
  return text;
}

}  // namespace

int RunReadyCommand(const Endpoint& endpoint, std::string_view word) {
  const std::string request =
      fmt::format("GET /{} HTTP/1.0\r\n\r\n", word == "alive" ? "healthz" : "readyz");
  const bool is_unix = !endpoint.socket.empty();
  const std::string place =
      is_unix ? endpoint.socket : fmt::format("{}:{}", endpoint.host, endpoint.port);
  const std::unique_ptr<redisContext, decltype(&redisFree)> context(
      is_unix ? redisConnectUnixWithTimeout(endpoint.socket.c_str(), kTimeout)
              : redisConnectWithTimeout(endpoint.host.c_str(), endpoint.port, kTimeout),
      redisFree);
  if (context == nullptr || context->err != 0) {
    fmt::print(stderr, "cloakroom-cli: cannot connect to {}: {}\n", place,
               context == nullptr ? "no memory" : context->errstr);
    return 1;
  }
  redisSetTimeout(context.get(), kTimeout);
  const Result<std::string> asked =
      endpoint.tls && !is_unix ? AskOverTls(context->fd, endpoint.host, *endpoint.tls, request)
                               : Result<std::string>(Ask(context->fd, request));
  if (!asked) {
    fmt::print(stderr, "cloakroom-cli: cannot connect to {}: {}\n", place, asked.error().message);
    return 1;
  }
  const std::string& answer = *asked;
  const size_t body = answer.find("\r\n\r\n");
  if (!answer.starts_with("HTTP/1.1 ") || body == answer.npos) {
    fmt::print(stderr, "cloakroom-cli: {} is no admin-port{}\n", place,
               answer.empty() && !endpoint.tls && !is_unix ? ", or needs --tls" : "");
    return 1;
  }
  fmt::print("{}", std::string_view(answer).substr(body + 4));
  return answer.starts_with("HTTP/1.1 200 ") ? 0 : 1;
}

}  // namespace cloakroom
