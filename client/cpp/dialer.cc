#include "client/cpp/dialer.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "store/base/result.h"

namespace cloakroom {
namespace {

constexpr int kNextTargetMs = 250;

/// Non-blocking connection attempts. Closes any sockets that the caller has not taken.
class Attempts {
 public:
  Attempts() = default;
  ~Attempts() {
    for (const pollfd& each : sockets_)
      if (each.fd >= 0) close(each.fd);
  }
  Attempts(const Attempts&) = delete;
  Attempts& operator=(const Attempts&) = delete;

  void Begin(const DialTarget& target) {
    const int fd = socket(target.family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    sockets_.push_back({.fd = fd, .events = POLLOUT, .revents = 0});
    const auto* const address = reinterpret_cast<const sockaddr*>(target.address.data());
    const auto size_bytes = static_cast<socklen_t>(target.address.size());
    if (fd < 0 || (connect(fd, address, size_bytes) != 0 && errno != EINPROGRESS))
      End(sockets_.back(), errno);
  }

  /// Waits until an attempt succeeds, all have failed, or nothing happens for `timeout_ms`.
  [[nodiscard]] std::optional<Dialed> Await(int timeout_ms) {
    while (std::ranges::any_of(sockets_, [](const pollfd& each) { return each.fd >= 0; })) {
      const int ready = poll(sockets_.data(), sockets_.size(), timeout_ms);
      if (ready < 0 && errno == EINTR) continue;
      if (ready <= 0) break;
      for (size_t i = 0; i < sockets_.size(); ++i) {
        if (sockets_[i].revents == 0) continue;
        int error = 0;
        socklen_t size_bytes = sizeof error;
        if (getsockopt(sockets_[i].fd, SOL_SOCKET, SO_ERROR, &error, &size_bytes) != 0)
          error = errno;
        if (error == 0) return Dialed{std::exchange(sockets_[i].fd, -1), i};
        End(sockets_[i], error);
      }
    }
    return std::nullopt;
  }

  [[nodiscard]] int error() const { return first_error_.value_or(ETIMEDOUT); }

 private:
  void End(pollfd& attempt, int error) {
    if (!first_error_) first_error_ = error;
    if (attempt.fd >= 0) close(std::exchange(attempt.fd, -1));
  }

  std::vector<pollfd> sockets_;  // one socket per target, with fd -1 once its attempt has ended
  std::optional<int> first_error_;
};

}  // namespace

Result<std::vector<DialTarget>> ResolveTargets(const Endpoint& endpoint) {
  std::vector<Endpoint::Node> nodes = endpoint.nodes;
  if (nodes.empty()) nodes.push_back({endpoint.host, endpoint.port});
  std::vector<DialTarget> targets;
  int error = 0;
  for (const auto& [host, port] : nodes) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    error = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
    if (error != 0) continue;
    for (const int family : {AF_INET, AF_INET6}) {
      for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
        std::string address(reinterpret_cast<const char*>(each->ai_addr), each->ai_addrlen);
        if (each->ai_family == family &&
            std::ranges::count(targets, address, &DialTarget::address) == 0)
          targets.push_back({host, std::move(address), family});
      }
    }
    freeaddrinfo(found);
  }
  if (targets.empty()) return Fail(Code::kUnavailable, "{}", gai_strerror(error));
  return targets;
}

Result<Dialed> DialAny(std::span<const DialTarget> targets, std::chrono::milliseconds timeout) {
  const int last_ms = timeout.count() > 0 ? static_cast<int>(timeout.count()) : -1;
  Attempts attempts;
  for (const DialTarget& target : targets) {
    attempts.Begin(target);
    const auto dialed = attempts.Await(&target == &targets.back() ? last_ms : kNextTargetMs);
    if (!dialed) continue;
    const int on = 1;
    setsockopt(dialed->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    fcntl(dialed->fd, F_SETFL, 0);
    return *dialed;
  }
  return Fail(Code::kUnavailable, "{}", std::strerror(attempts.error()));
}

}  // namespace cloakroom
