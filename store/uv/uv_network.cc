#include "store/uv/uv_network.h"

#include <grp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "store/base/log.h"
#include "store/base/text/host_name.h"
#include "store/uv/uv_connecting.h"
#include "store/uv/uv_stream.h"

namespace cloakroom {
namespace {

constexpr TimeMs kPauseMs = 100;  // the retry delay after accept() runs out of resources

tl::unexpected<Error> SystemError(int error) {
  const bool absent = error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == EPROTONOSUPPORT ||
                      error == EINVAL;
  return Fail(absent ? Code::kUnavailable : Code::kInvalid, std::string_view(strerror(error)));
}

/// Whether accept() failed for lack of descriptors or memory. The connection then stays queued.
bool IsShortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

/// A socket that is closed by the destructor, unless it was released.
class Socket {
 public:
  explicit Socket(int family)
      : fd_(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {}
  ~Socket() {
    if (fd_ >= 0) close(fd_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  [[nodiscard]] int fd() const { return fd_; }
  [[nodiscard]] int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// Replaces libuv's listener, which retries in a busy loop when file descriptors run out.
class UvListener final : public Listener {
 public:
  /// Takes ownership of the listening socket `fd`. `path` is set only for a Unix socket.
  UvListener(UvLoop& loop, int fd, std::string path, int batch,
             std::function<void(StreamPtr)> accepted)
      : loop_(loop),
        fd_(fd),
        path_(std::move(path)),
        batch_(batch),
        accepted_(std::move(accepted)),
        resume_(loop.MakeTimer([this] { Resume(); })) {
    poll_.data = this;
  }

  /// Starts accepting connections. Returns 0 or errno. After an error, only Discard may be called.
  [[nodiscard]] int Start() {
    const int failed = uv_poll_init(loop_.raw(), &poll_, fd_);
    if (failed != 0) return -failed;
    Resume();
    return 0;
  }
  void Discard() {
    CloseSocket();
    delete this;
  }

  [[nodiscard]] uint16_t port() const override {
    if (!path_.empty()) return 0;
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    if (getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
    return ntohs(address.ss_family == AF_INET6
                     ? reinterpret_cast<const sockaddr_in6*>(&address)->sin6_port
                     : reinterpret_cast<const sockaddr_in*>(&address)->sin_port);
  }

  void Close() override {
    uv_close(reinterpret_cast<uv_handle_t*>(&poll_),
             [](uv_handle_t* handle) { delete static_cast<UvListener*>(handle->data); });
    resume_.reset();
    CloseSocket();
  }

 private:
  ~UvListener() = default;

  void CloseSocket() {
    if (!path_.empty()) unlink(path_.c_str());
    close(std::exchange(fd_, -1));
  }

  void Resume() {
    uv_poll_start(&poll_, UV_READABLE, [](uv_poll_t* poll, int /*status*/, int /*events*/) {
      static_cast<UvListener*>(poll->data)->Incoming();
    });
  }

  // Accepts a batch of connections. Any that remain make the next poll return immediately.
  void Incoming() {
    for (int taken = 0; taken < batch_ && fd_ >= 0; ++taken) {
      SocketAddress address{};
      socklen_t size = sizeof address;
      const int peer = accept4(fd_, &address.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (peer >= 0) {
        is_short_ = false;
        accepted_(UvStream::Adopt(loop_.raw(), peer, address));
      } else if (IsShortage(errno)) {
        return Pause(errno);
      } else if (errno == EAGAIN) {
        return;
      }  // Any other error means that the peer has disconnected or is unreachable.
    }
  }

  void Pause(int error) {
    if (!std::exchange(is_short_, true))
      Log(LogLevel::kWarning, "Cannot accept new connections for now: {}", strerror(error));
    uv_poll_stop(&poll_);
    resume_->Start(kPauseMs);
  }

  UvLoop& loop_;
  int fd_;
  const std::string path_;
  const int batch_;
  std::function<void(StreamPtr)> accepted_;
  std::unique_ptr<Timer> resume_;
  uv_poll_t poll_{};
  bool is_short_ = false;  // whether accept() has lacked resources since its last success
};

/// Resolves `host` and returns its first address.
Result<sockaddr_storage> ResolveHost(std::string host, uint16_t port) {
  if (host == "*") host = "0.0.0.0";
  if (host == "::*") host = "::";
  if (const std::string_view fault = HostNameFault(host); !fault.empty())
    return Fail(Code::kInvalid, fault);
  if (const auto numeric = NumericAddress(host)) return WithPort(*numeric, port);
  TRY(const HostAddresses found, LookUpNow(host));
  return WithPort(found.front(), port);
}

bool Set(int fd, int level, int option) {
  const int on = 1;
  return setsockopt(fd, level, option, &on, sizeof on) == 0;
}

/// Creates a TCP socket and binds it to `address`.
Result<int> BindTcp(const ListenAddress& address) {
  TRY(const sockaddr_storage where, ResolveHost(address.host, address.port));
  const bool v6 = where.ss_family == AF_INET6;
  Socket made(where.ss_family);
  const bool bound = made.fd() >= 0 && Set(made.fd(), SOL_SOCKET, SO_REUSEADDR) &&
                     (!v6 || Set(made.fd(), IPPROTO_IPV6, IPV6_V6ONLY)) &&
                     bind(made.fd(), reinterpret_cast<const sockaddr*>(&where),
                          v6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in)) == 0;
  if (!bound) return SystemError(errno);
  UvStream::SetInheritedOptions(made.fd());
  return made.Release();
}

/// Sets the group and permissions of a Unix socket.
Result<void> SetAccess(const ListenAddress& address) {
  const char* const path = address.path.c_str();
  if (!address.path_group.empty()) {
    const group* const found = getgrnam(address.path_group.c_str());
    if (found == nullptr) return Fail(Code::kInvalid, "there is no group {}", address.path_group);
    if (lchown(path, static_cast<uid_t>(-1), found->gr_gid) != 0)
      return Fail(Code::kInvalid, "group {}: {}", address.path_group, strerror(errno));
  }
  if (address.path_mode != 0 && chmod(path, static_cast<mode_t>(address.path_mode)) != 0)
    return SystemError(errno);
  return {};
}

/// Creates a Unix socket and binds it to its path, replacing any existing socket file.
Result<int> BindUnix(const ListenAddress& address) {
  const std::string& path = address.path;
  sockaddr_un where{};
  where.sun_family = AF_UNIX;
  if (path.size() >= sizeof where.sun_path)
    return Fail(Code::kInvalid, "its path is longer than {} bytes", sizeof where.sun_path - 1);
  path.copy(where.sun_path, path.size());
  struct stat status {};
  if (lstat(path.c_str(), &status) == 0 && S_ISSOCK(status.st_mode)) unlink(path.c_str());
  Socket made(AF_UNIX);
  if (made.fd() < 0 ||
      bind(made.fd(), reinterpret_cast<const sockaddr*>(&where), sizeof where) != 0)
    return SystemError(errno);
  if (const Result<void> granted = SetAccess(address); !granted) {
    unlink(path.c_str());
    return tl::unexpected(granted.error());
  }
  return made.Release();
}

}  // namespace

Result<ListenerPtr> UvNetwork::Listen(const ListenAddress& address,
                                      std::function<void(StreamPtr stream)> accepted) {
  TRY(const int fd, address.path.empty() ? BindTcp(address) : BindUnix(address));
  auto* listener = new UvListener(loop_, fd, address.path, address.batch, std::move(accepted));
  const int error = listen(fd, address.backlog) == 0 ? listener->Start() : errno;
  if (error == 0) return ListenerPtr(listener);
  listener->Discard();
  return SystemError(error);
}

ConnectingPtr UvNetwork::Connect(const PeerAddress& peer,
                                 std::function<void(Result<StreamPtr>)> done) {
  return ConnectToPeer(loop_, resolver_, peer, std::move(done));
}

}  // namespace cloakroom
