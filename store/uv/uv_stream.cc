#include "store/uv/uv_stream.h"

#include <arpa/inet.h>
#include <fmt/compile.h>
#include <fmt/format.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "store/base/check.h"
#include "store/uv/uv_loop.h"

namespace cloakroom {
namespace {

constexpr size_t kWriteBytesMax = size_t{1} << 30;  // the size limit for one write system call
constexpr int kInheritedKeepAliveS = 300;           // the default of the tcp-keepalive option

bool IsLoopback(const SocketAddress& address) {
  if (address.any.sa_family == AF_INET) return (ntohl(address.v4.sin_addr.s_addr) >> 24) == 127;
  const in6_addr& host = address.v6.sin6_addr;
  return IN6_IS_ADDR_LOOPBACK(&host) || (IN6_IS_ADDR_V4MAPPED(&host) && host.s6_addr[12] == 127);
}

std::string PipePath(const uv_pipe_t* pipe, int (*name_of)(const uv_pipe_t*, char*, size_t*)) {
  std::array<char, 256> path{};
  size_t size = path.size();
  if (name_of(pipe, path.data(), &size) != 0) size = 0;
  return {path.data(), size};
}

/// Returns "host:port", "[host]:port" for IPv6, or an empty string if the address is not known.
std::string FormatAddress(const SocketAddress& address) {
  if (address.any.sa_family == AF_UNSPEC) return {};
  if (address.any.sa_family == AF_INET) {  // uv_ip4_name would call the much slower snprintf
    const uint32_t ip = ntohl(address.v4.sin_addr.s_addr);
    return fmt::format(FMT_COMPILE("{}.{}.{}.{}:{}"), ip >> 24, (ip >> 16) & 255, (ip >> 8) & 255,
                       ip & 255, ntohs(address.v4.sin_port));
  }
  std::array<char, INET6_ADDRSTRLEN> host{};
  uv_ip6_name(&address.v6, host.data(), host.size());
  return fmt::format("[{}]:{}", host.data(), ntohs(address.v6.sin6_port));
}

void SetSocketOption(int fd, int level, int option, int value) {
  setsockopt(fd, level, option, &value, sizeof value);
}

void SetSocketKeepAlive(int fd, int seconds) {
  SetSocketOption(fd, SOL_SOCKET, SO_KEEPALIVE, seconds > 0 ? 1 : 0);
  if (seconds <= 0) return;
  // The first of three keepalive probes is sent after `seconds`, so a dead peer is detected in
  // twice that time.
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, seconds);
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, std::max(seconds / 3, 1));
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

}  // namespace

void UvStream::SetInheritedOptions(int fd) {
  // Disable Nagle's algorithm, so that a reply never waits for the previous reply's ACK.
  SetSocketOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  SetSocketKeepAlive(fd, kInheritedKeepAliveS);
}

// Adopting a new socket cannot fail, because libuv only sets flags and stores the descriptor.
StreamPtr UvStream::Adopt(uv_loop_t* loop, int fd, const SocketAddress& peer) {
  auto* stream = new UvStream;
  if (peer.any.sa_family == AF_UNIX) {
    CHECK(uv_pipe_init(loop, &stream->handle_.pipe, 0) == 0);
    CHECK(uv_pipe_open(&stream->handle_.pipe, fd) == 0);
  } else {
    CHECK(uv_tcp_init(loop, &stream->handle_.tcp) == 0);
    CHECK(uv_tcp_open(&stream->handle_.tcp, fd) == 0);
    stream->peer_ = peer;
    stream->keep_alive_s_ = kInheritedKeepAliveS;
  }
  stream->handle()->data = stream;
  return StreamPtr(stream);
}

Result<StreamPtr> UvStream::Connect(uv_loop_t* loop, const sockaddr* address, uv_connect_t* request,
                                    uv_connect_cb connected) {
  auto* stream = new UvStream;
  CHECK(uv_tcp_init(loop, &stream->handle_.tcp) == 0);
  stream->handle()->data = stream;
  StreamPtr owner(stream);
  const int failed = uv_tcp_connect(request, &stream->handle_.tcp, address, connected);
  if (failed != 0) return Fail(Code::kUnavailable, uv_strerror(failed));
  uv_tcp_nodelay(&stream->handle_.tcp, 1);
  return owner;
}

Stream::Info UvStream::info() const {
  Info info;
  uv_fileno(reinterpret_cast<uv_handle_t*>(handle()), &info.fd);
  if (is_pipe()) {
    info.unix_socket = true;
    info.loopback = true;
    info.local = PipePath(&handle_.pipe, uv_pipe_getsockname) + ":0";
    info.peer = info.local;  // The client end of a Unix socket has no name.
    return info;
  }
  socklen_t size = sizeof peer_;
  if (peer_.any.sa_family == AF_UNSPEC) getpeername(info.fd, &peer_.any, &size);
  size = sizeof local_;
  if (local_.any.sa_family == AF_UNSPEC) getsockname(info.fd, &local_.any, &size);
  info.peer = FormatAddress(peer_);
  info.local = FormatAddress(local_);
  info.loopback = IsLoopback(peer_);
  return info;
}

void UvStream::StartReading() {
  if (!ended_) uv_read_start(handle(), Allocate, Read);
}

void UvStream::StopReading() { uv_read_stop(handle()); }

void UvStream::Allocate(uv_handle_t* handle, size_t /*suggested*/, uv_buf_t* buffer) {
  const std::span<char> space = static_cast<UvStream*>(handle->data)->events_->ReadSpace();
  *buffer =
      uv_buf_init(space.data(), static_cast<unsigned>(std::min(space.size(), kWriteBytesMax)));
}

void UvStream::Read(uv_stream_t* handle, ssize_t size, const uv_buf_t* buffer) {
  auto* self = static_cast<UvStream*>(handle->data);
  if (size > 0) {
    UvLoop::Of(handle->loop).coalescer().Received(self->window_);
    self->events_->Received(static_cast<size_t>(size));
  } else if (size == UV_EOF) {
    self->ended_ = true;
    uv_read_stop(handle);
    self->events_->Ended();
  } else if (size < 0 && buffer->len > 0) {  // An empty read buffer is not a connection error.
    self->Break();
  }
}

void UvStream::Break() {
  if (broken_) return;
  ended_ = true;
  broken_ = true;
  uv_read_stop(handle());
  events_->Broken();
}

/// Bypasses libuv, whose write() call goes through the kernel's file checks, unlike send().
size_t UvStream::TryWrite(std::string_view bytes) {
  int fd = -1;
  if (write_ != nullptr || broken_ || bytes.empty() ||
      uv_fileno(reinterpret_cast<uv_handle_t*>(handle()), &fd) != 0)
    return 0;
  const ssize_t taken =
      send(fd, bytes.data(), std::min(bytes.size(), kWriteBytesMax), MSG_DONTWAIT | MSG_NOSIGNAL);
  return taken > 0 ? static_cast<size_t>(taken) : 0;
}

size_t UvStream::TryWriteParts(const Parts& parts) {
  int fd = -1;
  if (write_ != nullptr || broken_ || uv_fileno(reinterpret_cast<uv_handle_t*>(handle()), &fd) != 0)
    return 0;
  std::array<iovec, std::tuple_size_v<Parts>> vectors{};
  std::ranges::transform(parts, vectors.begin(), [](std::string_view part) {
    return iovec{const_cast<char*>(part.data()), part.size()};
  });
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = vectors.size();
  const ssize_t taken = sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  return taken > 0 ? static_cast<size_t>(taken) : 0;
}

void UvStream::Write(std::string bytes, size_t from) {
  CHECK(write_ == nullptr && from < bytes.size());
  // libuv accepts no writes after a read error. The Broken event notifies the caller.
  if (broken_) return;
  write_ = std::make_unique<WriteRequest>();
  write_->bytes = std::move(bytes);
  write_->request.data = this;
  // Submit all data as one buffer. libuv handles partial writes.
  uv_buf_t buffer{};
  buffer.base = write_->bytes.data() + from;
  buffer.len = write_->bytes.size() - from;
  // Connection errors are reported to the Wrote callback. uv_write itself fails only if the stream
  // is closed or broken, or on an allocation that only more than four buffers need.
  CHECK(uv_write(&write_->request, handle(), &buffer, 1, Wrote) == 0);
}

void UvStream::Wrote(uv_write_t* request, int status) {
  auto* self = static_cast<UvStream*>(request->data);
  self->write_.reset();
  if (self->events_ == nullptr) return;  // The stream was closed during the write.
  if (status == 0)
    self->events_->Written();
  else
    self->Break();
}

/// A write counts as pending until the loop calls Written, even if the kernel accepted it at once.
size_t UvStream::Unwritten() const {
  return write_ == nullptr ? 0 : std::max<size_t>(uv_stream_get_write_queue_size(handle()), 1);
}

void UvStream::SetKeepAlive(int seconds) {
  int fd = -1;
  if (is_pipe() || uv_fileno(reinterpret_cast<uv_handle_t*>(handle()), &fd) != 0) return;
  if (std::exchange(keep_alive_s_, seconds) != seconds) SetSocketKeepAlive(fd, seconds);
}

void UvStream::SetCorked(bool corked) {
  int fd = -1;
  if (is_pipe() || uv_fileno(reinterpret_cast<uv_handle_t*>(handle()), &fd) != 0) return;
  SetSocketOption(fd, IPPROTO_TCP, TCP_CORK, corked ? 1 : 0);
}

void UvStream::Close() {
  events_ = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(handle()),
           [](uv_handle_t* closed) { delete static_cast<UvStream*>(closed->data); });
}

}  // namespace cloakroom
