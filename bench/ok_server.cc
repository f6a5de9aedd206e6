// A baseline server that answers +OK to each request with one read and one write, to measure the
// kernel's share of CPU time. Each '*' counts as a request, so arguments must not contain one.

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <string_view>

namespace {

bool Watch(int poller, int descriptor) {
  epoll_event event{.events = EPOLLIN, .data = {.fd = descriptor}};
  return epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

bool Listen(int listener, uint16_t port) {
  const int on = 1;
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
         setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
         bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
         listen(listener, SOMAXCONN) == 0;
}

/// Returns false when the client has gone.
bool Answer(int client) {
  constexpr std::string_view kOk = "+OK\r\n";
  std::array<char, 4096> bytes;
  const ssize_t size = recv(client, bytes.data(), bytes.size(), 0);
  if (size <= 0) return false;
  for (auto left = std::count(bytes.begin(), bytes.begin() + size, '*'); left > 0; --left) {
    if (send(client, kOk.data(), kOk.size(), MSG_NOSIGNAL) < 0) return false;
  }
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view text = argc > 2 && std::string_view(argv[1]) == "--port" ? argv[2] : "";
  uint16_t port = 0;
  if (std::from_chars(text.begin(), text.end(), port).ptr != text.end() || port == 0) {
    std::fputs("usage: ok_server --port 1..65535 [IGNORED ...]\n", stderr);
    return 2;
  }
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  const int poller = epoll_create1(0);
  if (!Listen(listener, port) || !Watch(poller, listener)) {
    std::perror("ok_server: cannot listen");
    return 1;
  }
  std::array<epoll_event, 256> events;
  while (true) {
    const int count = epoll_wait(poller, events.data(), events.size(), -1);
    for (int i = 0; i < count; ++i) {
      const int ready = events[i].data.fd;
      if (ready == listener) {
        Watch(poller, accept(listener, nullptr, nullptr));
      } else if (!Answer(ready)) {
        close(ready);
      }
    }
  }
}
