#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/result.h"
#include "store/env/closer.h"

namespace cloakroom {

/// The callbacks of a Stream. They are never invoked from within a call to the stream.
class StreamEvents {
 public:
  virtual ~StreamEvents() = default;

  /// Returns the buffer for the next read. An empty buffer skips reading until the next poll.
  [[nodiscard]] virtual std::span<char> ReadSpace() = 0;
  /// Reports that `size_bytes` > 0 bytes were read into the last ReadSpace.
  virtual void Received(size_t size_bytes) = 0;
  /// Reports end of input. The peer may still be reading. Called at most once.
  virtual void Ended() = 0;
  /// The stream can no longer be read or written. Called at most once, as the last event.
  virtual void Broken() = 0;
  /// Reports that the pending Write has completed.
  virtual void Written() = 0;
};

/// A byte stream to one peer: a TCP connection or a unix socket.
class Stream {
 public:
  struct Info {
    std::string peer;   // "127.0.0.1:50412", "[::1]:50412" or "/path/of.sock:0"
    std::string local;  // the local end, in the same format
    int fd = -1;        // -1 if there is no descriptor
    bool unix_socket = false;
    bool loopback = false;  // the peer is on this machine
  };

  [[nodiscard]] virtual Info info() const = 0;
  virtual void SetEvents(StreamEvents* events) = 0;

  /// Reading is initially stopped. While it is stopped, input stays in the kernel's buffer.
  virtual void StartReading() = 0;
  virtual void StopReading() = 0;

  /// Writes as much of `bytes` as possible without blocking, and returns the count. Returns 0
  /// during a Write or after the peer has disconnected. The next write must start with the
  /// unwritten remainder, because TLS may have encrypted part of it already.
  [[nodiscard]] virtual size_t TryWrite(std::string_view bytes) = 0;
  /// Like TryWrite, for the concatenation of `parts`.
  using Parts = std::array<std::string_view, 3>;
  [[nodiscard]] virtual size_t TryWriteParts(const Parts& parts) {
    size_t sum = 0;
    for (const std::string_view part : parts) {
      const size_t taken = part.empty() ? 0 : TryWrite(part);
      sum += taken;
      if (taken < part.size()) break;
    }
    return sum;
  }
  /// Writes bytes[from..] asynchronously, then reports Written or Broken. One Write at a time.
  virtual void Write(std::string bytes, size_t from) = 0;
  /// The unsent bytes of the pending Write. Nonzero until Written is called.
  [[nodiscard]] virtual size_t Unwritten() const = 0;
  /// Sends and clears `bytes`, unless a Write is pending. Returns true if everything was sent.
  /// Otherwise Written or Broken follows.
  bool Send(std::string& bytes) {
    if (Unwritten() > 0) return false;
    const size_t taken = bytes.empty() ? 0 : TryWrite(bytes);
    const bool all = taken == bytes.size();
    if (!all) Write(std::exchange(bytes, {}), taken);
    bytes.clear();
    return all;
  }

  /// Enables TCP keepalive probes after `seconds` of inactivity. 0 disables them.
  virtual void SetKeepAlive(int seconds) = 0;
  /// While a stream is corked, the kernel may hold small writes for up to 200 ms to send them
  /// together. Uncorking sends them. This is a hint, which only TCP connections follow.
  virtual void SetCorked(bool /*corked*/) {}

  /// A human-readable reason for the failure. Valid only after the Broken event.
  [[nodiscard]] virtual std::string failure() const { return "the connection broke"; }

  /// Closes the stream and drops unsent bytes. No events follow. Do not use the object afterwards.
  virtual void Close() = 0;

 protected:
  ~Stream() = default;
};
using StreamPtr = std::unique_ptr<Stream, Closer>;

/// A TCP address or Unix socket to listen on.
struct ListenAddress {
  std::string host;          // numeric or a name; "*": all IPv4, "::*": all IPv6
  uint16_t port = 0;         // 0: any free port
  std::string path;          // if set, a Unix socket; replaces an existing socket file
  uint32_t path_mode = 0;    // permissions of the Unix socket; 0: follow the umask
  std::string path_group{};  // group name of the Unix socket; empty: the process's group
  int backlog = 511;
  bool optional = false;  // the caller continues if this machine lacks the address
  // The maximum number of connections accepted per poll. An accept costs more than a command, and a
  // connection storm must not starve existing clients.
  int batch = 64;
};

/// Accepts connections until it is closed.
class Listener {
 public:
  [[nodiscard]] virtual uint16_t port() const = 0;  // 0 for a Unix socket
  /// Stops listening and removes the Unix socket file. Do not use the object afterwards.
  virtual void Close() = 0;

 protected:
  ~Listener() = default;
};
using ListenerPtr = std::unique_ptr<Listener, Closer>;

/// The address of a TCP peer. `host` is a numeric address or a name.
struct PeerAddress {
  std::string host;
  uint16_t port = 0;
  friend bool operator==(const PeerAddress&, const PeerAddress&) = default;
};

/// A connection attempt in progress.
class Connecting {
 public:
  /// Cancels the attempt without calling `done`. Do not use the object afterwards.
  virtual void Close() = 0;

 protected:
  ~Connecting() = default;
};
using ConnectingPtr = std::unique_ptr<Connecting, Closer>;

/// Creates listeners and outgoing connections.
class Network {
 public:
  virtual ~Network() = default;

  /// Listens at `address`. `accepted` gets each new stream, at most `batch` of them in one poll.
  ///   errors  kUnavailable  this machine has no such address or address family
  ///           kInvalid      anything else, with the system's message
  [[nodiscard]] virtual Result<ListenerPtr> Listen(
      const ListenAddress& address, std::function<void(StreamPtr stream)> accepted) = 0;

  /// Resolves `peer` and tries all its addresses. `done` is called once, from the event loop and
  /// never from within this call, unless the attempt is closed first. `done` may destroy the
  /// Connecting. Only the kernel's timeout applies, so close the attempt to time out sooner.
  ///   errors  kUnavailable  with the system's message
  [[nodiscard]] virtual ConnectingPtr Connect(const PeerAddress& peer,
                                              std::function<void(Result<StreamPtr>)> done) = 0;
};

}  // namespace cloakroom
