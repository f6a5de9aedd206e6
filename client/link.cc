#include "client/link.h"

#include <poll.h>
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

Result<Link> Link::Open(const Endpoint& endpoint) {
  const bool by_path = !endpoint.socket.empty();
  const std::string where =
      by_path ? endpoint.socket : fmt::format("{}:{}", endpoint.host, endpoint.port);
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
  if (endpoint.tls && !by_path) {
    auto tls = TlsSocket::Open(context->fd, endpoint.host, *endpoint.tls);
    if (!tls) return Fail(tls.error().code, "cannot connect to {}: {}", where, tls.error().message);
    link.tls_.reset(tls->release());
  }

  if (!endpoint.password.empty() || !endpoint.user.empty()) {
    std::vector<std::string> words = {"AUTH"};
    if (!endpoint.user.empty()) words.push_back(endpoint.user);
    words.push_back(endpoint.password);
    if (const auto done = CallChecked(link, words); !done)
      return Fail(done.error().code, "{}: {}", where, done.error().message);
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
  if (tls_ != nullptr) return SendOverTls(words);
  if (context_->err != 0) return Fail(Code::kUnavailable, "connection lost: {}", context_->errstr);
  std::vector<const char*> starts;
  std::vector<size_t> sizes;
  starts.reserve(words.size());
  sizes.reserve(words.size());
  for (const std::string& word : words) {
    starts.push_back(word.data());
    sizes.push_back(word.size());
  }
  redisAppendCommandArgv(context_.get(), static_cast<int>(words.size()), starts.data(),
                         sizes.data());
  for (int is_sent = 0; is_sent == 0;)
    if (redisBufferWrite(context_.get(), &is_sent) != REDIS_OK)
      return Fail(Code::kUnavailable, "connection lost: {}", context_->errstr);
  return {};
}

bool Link::HasReply(std::chrono::milliseconds patience) const {
  pollfd file{.fd = context_->fd, .events = POLLIN, .revents = 0};
  return poll(&file, 1, static_cast<int>(patience.count())) > 0;
}

Result<ReplyPtr> Link::Next() {
  if (tls_ != nullptr) return NextOverTls();
  void* reply = nullptr;
  if (redisGetReply(context_.get(), &reply) != REDIS_OK) {
    if (context_->err == REDIS_ERR_IO && errno == EAGAIN)
      return Fail(Code::kUnavailable, "connection lost: the server has not answered in time");
    const bool is_other = context_->err == REDIS_ERR_PROTOCOL;
    return Fail(Code::kUnavailable, "{}: {}",
                is_other ? "the port is not one for clients" : "connection lost", context_->errstr);
  }
  return ReplyPtr(static_cast<redisReply*>(reply));
}

Result<size_t> Link::Read(std::span<char> out) {
  if (tls_ != nullptr) {
    const Result<size_t> size_bytes = tls_->Read(out);
    return size_bytes ? size_bytes : LoseTls("connection lost: " + size_bytes.error().message);
  }
  ssize_t size_bytes = 0;
  do {
    size_bytes = read(socket(), out.data(), out.size());
  } while (size_bytes < 0 && errno == EINTR);
  if (size_bytes > 0) return static_cast<size_t>(size_bytes);
  return Fail(Code::kUnavailable, "connection lost: {}",
              size_bytes == 0   ? "Server closed the connection"
              : errno == EAGAIN ? "the server has not answered in time"
                                : std::strerror(errno));
}

void Link::FreeTls::operator()(TlsSocket* tls) const { delete tls; }

/// A reply that comes late must not be taken for that of the next command.
tl::unexpected<Error> Link::LoseTls(const std::string& reason) {
  if (tls_lost_.empty()) tls_lost_ = reason;
  return Fail(Code::kUnavailable, "{}", tls_lost_);
}

Result<void> Link::SendOverTls(std::span<const std::string> words) {
  if (!tls_lost_.empty()) return LoseTls("");
  std::string request = fmt::format("*{}\r\n", words.size());
  for (const std::string& word : words) request += fmt::format("${}\r\n{}\r\n", word.size(), word);
  const Result<void> sent = tls_->Write(request);
  if (!sent) return LoseTls("connection lost: " + sent.error().message);
  return {};
}

Result<ReplyPtr> Link::NextOverTls() {
  if (!tls_lost_.empty()) return LoseTls("");
  redisReader* const reader = context_->reader;
  std::array<char, 16 << 10> part;
  void* reply = nullptr;
  while (redisReaderGetReply(reader, &reply) == REDIS_OK) {
    if (reply != nullptr) return ReplyPtr(static_cast<redisReply*>(reply));
    TRY(const size_t size_bytes, Read(part));
    if (redisReaderFeed(reader, part.data(), size_bytes) != REDIS_OK) break;
  }
  return LoseTls(fmt::format("the port is not one for clients: {}", reader->errstr));
}

}  // namespace cloakroom
