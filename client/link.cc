#include "client/link.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>
#include <vector>

#include "client/tls_socket.h"
#include "store/base/result.h"

namespace cloakroom {
namespace {

constexpr size_t kPartBytes = size_t{16} << 10;  // a record of TLS

const char* SocketError() {
  return errno == EAGAIN ? "the server has not answered in time" : std::strerror(errno);
}

timeval ToTimeval(std::chrono::milliseconds span) {
  return {.tv_sec = span.count() / 1000, .tv_usec = span.count() % 1000 * 1000};
}

// Sends a command and fails if the reply is an error.
Result<void> CallChecked(Link& link, const std::vector<std::string>& words) {
  TRY(const ReplyPtr reply, link.Call(words));
  if (reply->type == REDIS_REPLY_ERROR)
    return Fail(Code::kVerbatim, "{}", std::string_view(reply->str, reply->len));
  return {};
}

}  // namespace

std::string Endpoint::Address() const {
  return socket.empty() ? fmt::format("{}:{}", host, port) : socket;
}

Result<Link> Link::Connect(const Endpoint& endpoint) {
  const bool by_path = !endpoint.socket.empty();
  const std::string where = endpoint.Address();
  const timeval timeout = ToTimeval(endpoint.timeout);
  const bool bounded = endpoint.timeout.count() > 0;
  redisContext* context = nullptr;
  if (by_path) {
    context = bounded ? redisConnectUnixWithTimeout(endpoint.socket.c_str(), timeout)
                      : redisConnectUnix(endpoint.socket.c_str());
  } else {
    context = bounded ? redisConnectWithTimeout(endpoint.host.c_str(), endpoint.port, timeout)
                      : redisConnect(endpoint.host.c_str(), endpoint.port);
  }
  if (context == nullptr) return Fail(Code::kUnavailable, "cannot connect to {}: no memory", where);
  Link link(context);
  if (context->err != 0)
    return Fail(Code::kUnavailable, "cannot connect to {}: {}", where, context->errstr);
  if (bounded) redisSetTimeout(context, timeout);
  if (bounded) link.timeout_ms_ = static_cast<int>(endpoint.timeout.count());
  if (endpoint.tls && !by_path) {
    auto tls = TlsSocket::Open(context->fd, endpoint.host, *endpoint.tls);
    if (!tls) return Fail(tls.error().code, "cannot connect to {}: {}", where, tls.error().message);
    link.tls_.reset(tls->release());
  }
  return link;
}

Result<Link> Link::Open(const Endpoint& endpoint) {
  TRY(Link link, Connect(endpoint));
  if (!endpoint.password.empty() || !endpoint.user.empty()) {
    std::vector<std::string> words = {"AUTH"};
    if (!endpoint.user.empty()) words.push_back(endpoint.user);
    words.push_back(endpoint.password);
    if (const auto done = CallChecked(link, words); !done)
      return Fail(done.error().code, "{}: {}", endpoint.Address(), done.error().message);
  }
  if (endpoint.database != 0)
    TRY_VOID(CallChecked(link, {"SELECT", std::to_string(endpoint.database)}));
  return link;
}

Link Link::OnSocket(int fd) { return Link(redisConnectFd(fd)); }

Result<ReplyPtr> Link::Call(std::span<const std::string> words) {
  TRY_VOID(Send(words));
  return Next();
}

Result<void> Link::Send(std::span<const std::string> words) {
  std::string request = fmt::format("*{}\r\n", words.size());
  for (const std::string& word : words) request += fmt::format("${}\r\n{}\r\n", word.size(), word);
  return Write(request);
}

Result<void> Link::Transmit(std::string_view bytes, bool receives) {
  if (lost_) return tl::unexpected(*lost_);
  while (!bytes.empty()) {
    pollfd file{.fd = socket(), .events = POLLIN | POLLOUT, .revents = 0};
    if (receives && poll(&file, 1, timeout_ms_) == 0) return Lose("the server does not read");
    if (file.revents == POLLIN) {
      TRY_VOID(Receive());
    } else if (tls_ != nullptr) {
      const std::string_view part = bytes.substr(0, kPartBytes);
      if (const Result<void> sent = tls_->Write(part); !sent) return Lose(sent.error().message);
      bytes.remove_prefix(part.size());
    } else {
      const ssize_t size = send(file.fd, bytes.data(), bytes.size(), receives ? MSG_DONTWAIT : 0);
      if (size < 0 && errno != EINTR && !(receives && errno == EAGAIN)) return Lose(SocketError());
      if (size > 0) bytes.remove_prefix(static_cast<size_t>(size));
    }
  }
  return {};
}

bool Link::HasReply(std::chrono::milliseconds patience) const {
  pollfd file{.fd = context_->fd, .events = POLLIN, .revents = 0};
  return poll(&file, 1, static_cast<int>(patience.count())) > 0;
}

Result<ReplyPtr> Link::Next() {
  if (lost_) return tl::unexpected(*lost_);
  void* reply = nullptr;
  while (redisReaderGetReply(context_->reader, &reply) == REDIS_OK) {
    if (reply != nullptr) return ReplyPtr(static_cast<redisReply*>(reply));
    TRY_VOID(Receive());
  }
  return Lose(context_->reader->errstr, "the port is not one for clients");
}

Result<void> Link::Receive() {
  std::array<char, kPartBytes> part;
  TRY(const size_t size_bytes, Read(part));
  if (redisReaderFeed(context_->reader, part.data(), size_bytes) == REDIS_OK) return {};
  return Lose(context_->reader->errstr);
}

Result<size_t> Link::Read(std::span<char> out) {
  if (tls_ != nullptr) {
    const Result<size_t> size_bytes = tls_->Read(out);
    return size_bytes ? size_bytes : Lose(size_bytes.error().message);
  }
  ssize_t size_bytes = 0;
  do {
    size_bytes = read(socket(), out.data(), out.size());
  } while (size_bytes < 0 && errno == EINTR);
  if (size_bytes > 0) return static_cast<size_t>(size_bytes);
  return Lose(size_bytes == 0 ? "Server closed the connection" : SocketError());
}

void Link::FreeTls::operator()(TlsSocket* tls) const { delete tls; }

/// A reply that comes late must not be taken for that of the next command.
tl::unexpected<Error> Link::Lose(std::string_view reason, const char* what) {
  if (!lost_) lost_ = Fail(Code::kUnavailable, "{}: {}", what, reason).value();
  return tl::unexpected(*lost_);
}

}  // namespace cloakroom
