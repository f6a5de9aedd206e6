#include "client/cli/table/batch_link.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>

namespace cloakroom::tables {
namespace {

constexpr int kSilenceSecondsMax = 60;
constexpr size_t kPartBytes = size_t{16} << 10;  // a record of TLS

tl::unexpected<Error> Lost(std::string_view reason) {
  return Fail(Code::kUnavailable, "connection lost: {}", reason);
}

void AppendCount(std::string& out, char mark, size_t count) {
  std::array<char, 24> text{mark};
  char* end = std::to_chars(text.data() + 1, text.data() + text.size() - 2, count).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(text.data(), static_cast<size_t>(end - text.data()));
}

}  // namespace

std::string Request(const Words& words) {
  size_t size = 8;
  for (const std::string_view word : words) size += word.size() + 8;
  std::string request;
  request.reserve(size);
  AppendCount(request, '*', words.size());
  for (const std::string_view word : words) {
    AppendCount(request, '$', word.size());
    request.append(word).push_back('\r');
    request.push_back('\n');
  }
  return request;
}

Words WordsOf(std::string_view request) {
  Words words;
  for (size_t at = request.find('\n') + 1; at < request.size();) {
    size_t size = 0;
    std::from_chars(request.data() + at + 1, request.data() + request.size(), size);
    at = request.find('\n', at) + 1;
    words.push_back(request.substr(at, size));
    at += size + 2;
  }
  return words;
}

std::string_view TextIn(const redisReply& reply) {
  return reply.str == nullptr ? "" : std::string_view(reply.str, reply.len);
}

std::span<const redisReply* const> PartsOf(const redisReply& reply) {
  return {reply.element, reply.elements};
}

Result<std::unique_ptr<BatchLink>> BatchLink::Open(const Endpoint& endpoint) {
  const bool by_path = !endpoint.socket.empty();
  const std::string where =
      by_path ? endpoint.socket : fmt::format("{}:{}", endpoint.host, endpoint.port);
  const int64_t seconds = (endpoint.timeout.count() + 999) / 1000;
  const timeval timeout{.tv_sec = seconds > 0 ? seconds : kSilenceSecondsMax, .tv_usec = 0};
  auto link = std::make_unique<BatchLink>();
  link->context_.reset(
      by_path ? redisConnectUnixWithTimeout(endpoint.socket.c_str(), timeout)
              : redisConnectWithTimeout(endpoint.host.c_str(), endpoint.port, timeout));
  redisContext* const context = link->context_.get();
  if (context == nullptr || context->err != 0 || redisSetTimeout(context, timeout) != REDIS_OK)
    return Fail(Code::kUnavailable, "cannot connect to {}: {}", where,
                context == nullptr ? "no memory" : context->errstr);
  if (endpoint.tls && !by_path) {
    auto tls = TlsSocket::Open(context->fd, endpoint.host, *endpoint.tls);
    if (!tls) return Fail(tls.error().code, "cannot connect to {}: {}", where, tls.error().message);
    link->tls_ = *std::move(tls);
  }
  // A first reply also takes in what TLS sends after its handshake, which Send would wait on.
  Words greeting = {"PING"};
  if (!endpoint.password.empty()) greeting = {"AUTH", endpoint.password};
  if (!endpoint.user.empty()) greeting = {"AUTH", endpoint.user, endpoint.password};
  TRY_VOID(link->Send(Request(greeting)));
  TRY(const ReplyPtr reply, link->Next());
  if (reply->type == REDIS_REPLY_ERROR && !TextIn(*reply).starts_with("NOPERM") &&
      !TextIn(*reply).starts_with("LOADING"))
    return Fail(Code::kVerbatim, "{}: {}", where, TextIn(*reply));
  return link;
}

Result<void> BatchLink::Send(std::string_view requests) {
  while (!requests.empty()) {
    pollfd file{.fd = context_->fd, .events = POLLIN | POLLOUT, .revents = 0};
    if (poll(&file, 1, kSilenceSecondsMax * 1000) == 0) return Lost("the server does not read");
    if ((file.revents & POLLOUT) == 0) {
      TRY_VOID(Receive());
    } else if (tls_ != nullptr) {
      const std::string_view part = requests.substr(0, kPartBytes);
      if (const Result<void> sent = tls_->Write(part); !sent) return Lost(sent.error().message);
      requests.remove_prefix(part.size());
    } else {
      const ssize_t size = send(file.fd, requests.data(), requests.size(), MSG_DONTWAIT);
      if (size < 0 && errno != EAGAIN && errno != EINTR) return Lost(std::strerror(errno));
      if (size > 0) requests.remove_prefix(static_cast<size_t>(size));
    }
  }
  return {};
}

Result<ReplyPtr> BatchLink::Next() {
  void* reply = nullptr;
  while (redisReaderGetReply(context_->reader, &reply) == REDIS_OK) {
    if (reply != nullptr) return ReplyPtr(static_cast<redisReply*>(reply));
    TRY_VOID(Receive());
  }
  return Fail(Code::kInvalid, "the port is not one for clients: {}", context_->reader->errstr);
}

Result<void> BatchLink::Receive() {
  std::array<char, kPartBytes> part;
  size_t size = 0;
  if (tls_ != nullptr) {
    const Result<size_t> got = tls_->Read(part);
    if (!got) return Lost(got.error().message);
    size = *got;
  } else {
    const ssize_t got = recv(context_->fd, part.data(), part.size(), 0);
    if (got < 0 && errno == EINTR) return {};
    if (got < 0)
      return Lost(errno == EAGAIN ? "the server has not answered in time" : std::strerror(errno));
    if (got == 0) return Lost("the server has closed it");
    size = static_cast<size_t>(got);
  }
  if (redisReaderFeed(context_->reader, part.data(), size) != REDIS_OK)
    return Lost(context_->reader->errstr);
  return {};
}

}  // namespace cloakroom::tables
