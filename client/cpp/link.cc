#include "client/link.h"

#include <poll.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cpp/dialer.h"
#include "client/cpp/tls_socket.h"
#include "store/base/result.h"

namespace cloakroom {
namespace {

constexpr size_t kPartBytes = size_t{16} << 10;  // the maximum payload of a TLS record
constexpr std::chrono::milliseconds kProbeTimeout{1000};
// The handshake timeout applies only to endpoints that set no timeout of their own.
constexpr std::chrono::milliseconds kHandshakeTimeout{10'000};

const char* SocketError() {
  return errno == EAGAIN ? "the server has not answered in time" : std::strerror(errno);
}

timeval ToTimeval(std::chrono::milliseconds span) {
  return {.tv_sec = span.count() / 1000, .tv_usec = span.count() % 1000 * 1000};
}

bool IsAnyOf(std::string_view command, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [command](std::string_view name) {
    return command.size() == name.size() &&
           strncasecmp(command.data(), name.data(), name.size()) == 0;
  });
}

/// Whether the command is safe to execute twice.
bool IsRepeatable(std::string_view command) {
  return IsAnyOf(
      command, {"PING", "GET", "SESSION.GET", "SESSION.LIST", "SESSION.WHY", "SESSION.ENDED",
                "SESSION.CHECK", "USER.GET", "USER.FIND", "USER.SCAN", "USER.COUNT", "FRIEND.CHECK",
                "FRIEND.LIST", "FRIEND.COUNT", "FRIEND.SCAN"});
}

/// The first word of an error reply. Empty for other replies.
std::string_view ErrorCodeOf(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_ERROR) return {};
  const std::string_view error(reply.str, reply.len);
  return error.substr(0, error.find(' '));
}

/// Whether the targets lead to one server, such as the IPv4 and IPv6 addresses of localhost.
bool IsOneServer(const std::vector<DialTarget>& targets) {
  return targets.size() == 1 || (targets.size() == 2 && targets[0].host == targets[1].host &&
                                 targets[0].family != targets[1].family);
}

redisContext* ConnectUnix(const Endpoint& endpoint) {
  const char* const path = endpoint.socket.c_str();
  return endpoint.timeout.count() > 0
             ? redisConnectUnixWithTimeout(path, ToTimeval(endpoint.timeout))
             : redisConnectUnix(path);
}

}  // namespace

std::string Endpoint::Address() const {
  if (!socket.empty()) return socket;
  if (nodes.empty()) return fmt::format("{}:{}", host, port);
  std::string all;
  for (const Node& node : nodes)
    all += fmt::format("{}{}:{}", all.empty() ? "" : ", ", node.host, node.port);
  return all;
}

Result<Link> Link::Connect(const Endpoint& endpoint) { return Connect(endpoint, {}); }

/// Connects to the endpoint, trying `last_peer` after all other addresses.
Result<Link> Link::Connect(const Endpoint& endpoint, std::string_view last_peer) {
  Result<Link> link = endpoint.socket.empty() ? ConnectTcp(endpoint, last_peer)
                                              : Adopt(ConnectUnix(endpoint), endpoint, nullptr);
  if (link) return link;
  return Fail(link.error().code, "cannot connect to {}: {}", endpoint.Address(),
              link.error().message);
}

Result<Link> Link::ConnectTcp(const Endpoint& endpoint, std::string_view last_peer) {
  TRY(std::vector<DialTarget> targets, ResolveTargets(endpoint));
  if (!IsOneServer(targets)) {
    const auto last = std::ranges::find(targets, last_peer, &DialTarget::address);
    if (last != targets.end()) std::rotate(targets.begin(), std::next(last), targets.end());
    // Prefer a server that answers a probe, because the kernel also accepts connections for a
    // frozen one.
    Endpoint brief = endpoint;
    if (brief.timeout.count() == 0 || brief.timeout > kProbeTimeout) brief.timeout = kProbeTimeout;
    std::span<const DialTarget> left = targets;
    while (const Result<Dialed> dialed = DialAny(left, brief.timeout)) {
      left = left.subspan(dialed->index);
      Result<Link> probe = Adopt(redisConnectFd(dialed->fd), brief, &left.front());
      // Probe with QUIT, which needs no authentication and also gets a response from an HTTP port.
      if (probe && probe->Write("QUIT\r\n\r\n") && probe->Receive()) {
        std::rotate(targets.begin(), targets.end() - std::ssize(left), targets.end());
        break;
      }
      left = left.subspan(1);
    }
  }
  TRY(const Dialed dialed, DialAny(targets, endpoint.timeout));
  TRY(Link link, Adopt(redisConnectFd(dialed.fd), endpoint, &targets[dialed.index]));
  link.peers_ = targets.size();
  return link;
}

/// Sets up a new connection. `target` is nullptr for a unix socket.
Result<Link> Link::Adopt(redisContext* context, const Endpoint& endpoint,
                         const DialTarget* target) {
  if (context == nullptr) return Fail(Code::kUnavailable, "out of memory");
  Link link(context);
  if (context->err != 0) return Fail(Code::kUnavailable, "{}", context->errstr);
  link.endpoint_ = std::make_unique<Endpoint>(endpoint);
  const bool has_timeout = endpoint.timeout.count() > 0;
  if (has_timeout) {
    redisSetTimeout(context, ToTimeval(endpoint.timeout));
    link.timeout_ms_ = static_cast<int>(endpoint.timeout.count());
  }
  if (target == nullptr) return link;
  link.peer_ = target->address;
  if (endpoint.tls) {
    // A port without TLS may take the handshake for an unfinished command, and never answer.
    if (!has_timeout) redisSetTimeout(context, ToTimeval(kHandshakeTimeout));
    TRY(std::unique_ptr<TlsSocket> tls, TlsSocket::Open(context->fd, target->host, *endpoint.tls));
    link.tls_.reset(tls.release());
    if (!has_timeout) redisSetTimeout(context, {});
  }
  return link;
}

Result<void> Link::LogIn() {
  const auto call = [this](const std::vector<std::string>& args) -> Result<void> {
    TRY(const ReplyPtr reply, Exchange(args));
    if (reply->type != REDIS_REPLY_ERROR) return {};
    return Fail(Code::kVerbatim, "{}", std::string_view(reply->str, reply->len));
  };
  const Endpoint& endpoint = *endpoint_;
  if (!endpoint.password.empty() || !endpoint.user.empty()) {
    std::vector<std::string> args = {"AUTH"};
    if (!endpoint.user.empty()) args.push_back(endpoint.user);
    args.push_back(endpoint.password);
    if (const auto done = call(args); !done)
      return Fail(done.error().code, "{}: {}", endpoint.Address(), done.error().message);
  }
  if (endpoint.database == 0) return {};
  return call({"SELECT", std::to_string(endpoint.database)});
}

Result<Link> Link::Open(const Endpoint& endpoint) {
  TRY(Link link, Connect(endpoint));
  TRY_VOID(link.LogIn());
  return link;
}

Link Link::OnSocket(int fd) { return Link(redisConnectFd(fd)); }

Result<void> Link::Reconnect() {
  if (endpoint_ == nullptr) return Fail(Code::kUnavailable, "cannot reconnect without an address");
  TRY(Link next, Connect(*endpoint_, peer_));
  peer_ = next.peer_;  // if this node refuses the login, the next attempt goes to another
  TRY_VOID(next.LogIn());
  std::swap(*this, next);
  return {};
}

/// Whether the connection has failed, or was closed by the server while it was idle.
bool Link::IsBroken() const {
  pollfd file{.fd = socket(), .events = POLLRDHUP, .revents = 0};
  return lost_ || poll(&file, 1, 0) > 0;
}

void Link::TrackTransaction(std::string_view command) {
  if (IsAnyOf(command, {"EXEC", "DISCARD", "RESET"})) transaction_ = Transaction::kNone;
  if (transaction_ == Transaction::kQueuing) return;
  if (IsAnyOf(command, {"MULTI"})) transaction_ = Transaction::kQueuing;
  if (IsAnyOf(command, {"WATCH"})) transaction_ = Transaction::kWatching;
  if (IsAnyOf(command, {"UNWATCH"})) transaction_ = Transaction::kNone;
}

/// Remembers the account or database that a successful command has selected, for use after a
/// reconnect.
void Link::TrackLogin(std::span<const std::string> words) {
  const std::string& last = words.back();
  if (IsAnyOf(words[0], {"SELECT"}))
    std::from_chars(last.data(), last.data() + last.size(), endpoint_->database);
  if (IsAnyOf(words[0], {"HELLO"})) {
    // Step by two to skip HELLO's only other option, SETNAME name.
    for (size_t i = 2; i + 2 < words.size(); i += 2)
      if (IsAnyOf(words[i], {"AUTH"})) return TrackLogin(words.subspan(i, 3));
  }
  if (IsAnyOf(words[0], {"RESET"})) {
    endpoint_->database = 0;
    endpoint_->user = endpoint_->password = "";
  }
  if (!IsAnyOf(words[0], {"AUTH"})) return;
  endpoint_->user = words.size() > 2 ? words[1] : "";
  endpoint_->password = last;
}

Result<ReplyPtr> Link::Call(std::span<const std::string> words) {
  if (endpoint_ == nullptr || words.empty()) return Exchange(words);
  // Never reconnect inside a transaction, because the remaining commands would run without its
  // WATCH or MULTI.
  const bool reconnects = endpoint_->reconnect && transaction_ == Transaction::kNone;
  TrackTransaction(words[0]);  // update the transaction state even if the call fails
  for (size_t attempt = 1;; ++attempt) {
    if (reconnects && IsBroken()) TRY_VOID(Reconnect());
    Result<ReplyPtr> reply = Exchange(words);
    const std::string_view error = reply ? ErrorCodeOf(**reply) : "";
    if (reply && error.empty() && transaction_ != Transaction::kQueuing) TrackLogin(words);
    if (!reconnects) return reply;
    const bool is_refused = IsAnyOf(error, {"LOADING", "READONLY", "MASTERDOWN"});
    if (is_refused || error == "CLUSTERDOWN") static_cast<void>(Lose((*reply)->str));
    if (!lost_) return reply;
    // Do not retry scripts, because a script can return any error after it has already written
    // data.
    const bool tries_all = is_refused && !IsAnyOf(words[0], {"EVAL", "EVALSHA", "FCALL"});
    if (tries_all ? attempt >= peers_ : attempt > 1 || !IsRepeatable(words[0])) return reply;
  }
}

Result<ReplyPtr> Link::Exchange(std::span<const std::string> words) {
  TRY_VOID(Send(words));
  return Next();
}

Result<void> Link::Send(std::span<const std::string> words) {
  if (!words.empty()) TrackTransaction(words[0]);
  std::string request = fmt::format("*{}\r\n", words.size());
  for (const std::string& arg : words) request += fmt::format("${}\r\n{}\r\n", arg.size(), arg);
  return Write(request);
}

Result<void> Link::Transmit(std::string_view bytes, bool receives) {
  if (lost_) return tl::unexpected(*lost_);
  while (!bytes.empty()) {
    pollfd file{.fd = socket(), .events = POLLIN | POLLOUT, .revents = 0};
    if (receives && poll(&file, 1, timeout_ms_) == 0)
      return Lose("the server is not reading requests");
    if (file.revents == POLLIN) {
      TRY_VOID(Receive());
    } else if (tls_ != nullptr) {
      const std::string_view part = bytes.substr(0, kPartBytes);
      if (const Result<void> sent = tls_->Write(part); !sent) return Lose(sent.error().message);
      bytes.remove_prefix(part.size());
    } else {
      const ssize_t size =
          send(file.fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | (receives ? MSG_DONTWAIT : 0));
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
  return Lose(context_->reader->errstr, "the port is not a client port");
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
    saw_eof_ = !size_bytes && size_bytes.error().code == Code::kClosed;
    return size_bytes ? size_bytes : Lose(size_bytes.error().message);
  }
  ssize_t size_bytes = 0;
  do {
    size_bytes = read(socket(), out.data(), out.size());
  } while (size_bytes < 0 && errno == EINTR);
  if (size_bytes > 0) return static_cast<size_t>(size_bytes);
  saw_eof_ = size_bytes == 0;
  return Lose(saw_eof_ ? "Server closed the connection" : SocketError());
}

std::string Link::verified_name() const { return tls_ != nullptr ? tls_->verified_name() : ""; }

void Link::FreeTls::operator()(TlsSocket* tls) const { delete tls; }

/// Marks the connection as lost, so that a late reply is not mistaken for the reply to the next
/// command.
tl::unexpected<Error> Link::Lose(std::string_view reason, const char* what) {
  if (!lost_) lost_ = Fail(Code::kUnavailable, "{}: {}", what, reason).value();
  return tl::unexpected(*lost_);
}

}  // namespace cloakroom
