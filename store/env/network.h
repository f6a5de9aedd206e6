#pragma once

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

/// The events of a stream. None is called from within a call to the stream.
class StreamEvents {
 public:
  virtual ~StreamEvents() = default;

  /// Returns where to put the next bytes. Empty: nothing is read now, and the next poll asks again.
  [[nodiscard]] virtual std::span<char> ReadSpace() = 0;
  /// The first `size_bytes` of the last ReadSpace were filled. Never 0.
  virtual void Received(size_t size_bytes) = 0;
  /// The peer has ended its side. It sends nothing more, but may still read. Called at most once.
  virtual void Ended() = 0;
  /// The stream can no longer be read or written. Called at most once, as the last event.
  virtual void Broken() = 0;
  /// Everything that Write was given has been sent.
  virtual void Written() = 0;
};

/// A byte stream to one peer: a TCP connection or a unix socket.
class Stream {
 public:
  struct Info {
    std::string peer;   // "127.0.0.1:50412", "[::1]:50412" or "/path/of.sock:0"
    std::string local;  // our end, in the same forms
    int fd = -1;        // -1: the stream has none
    bool unix_socket = false;
    bool loopback = false;  // the peer is on this machine
  };

  [[nodiscard]] virtual Info info() const = 0;
  virtual void SetEvents(StreamEvents* events) = 0;

  /// Nothing is read before StartReading. While reading is stopped, bytes wait in the kernel.
  virtual void StartReading() = 0;
  virtual void StopReading() = 0;

  /// Hands the kernel as much of `bytes` as it takes at once, and returns how many. Takes none
  /// while a Write is under way, or after the peer has gone. If anything is written after that, it
  /// must begin with the rest: with TLS a part of it may have been encrypted already.
  [[nodiscard]] virtual size_t TryWrite(std::string_view bytes) = 0;
  /// Writes bytes[from..] as the kernel takes them. Written or Broken follows. One Write at a time.
  virtual void Write(std::string bytes, size_t from) = 0;
  /// How many bytes of the present Write are not sent yet. It is not 0 before Written is called.
  [[nodiscard]] virtual size_t Unwritten() const = 0;
  /// Sends `bytes` and leaves them empty, unless a Write is under way. False: not all are sent yet,
  /// and Written or Broken follows.
  bool Send(std::string& bytes) {
    if (Unwritten() > 0) return false;
    const size_t taken = bytes.empty() ? 0 : TryWrite(bytes);
    const bool all = taken == bytes.size();
    if (!all) Write(std::exchange(bytes, {}), taken);
    bytes.clear();
    return all;
  }

  /// Probes a TCP peer that has been silent for `seconds`. 0: never.
  virtual void SetKeepAlive(int seconds) = 0;

  /// Why the stream is broken, for people. Precondition: the event Broken has come.
  [[nodiscard]] virtual std::string failure() const { return "the connection broke"; }

  /// Closes the stream at once. Unsent bytes are lost. No event follows, and the pointer is
  /// invalid.
  virtual void Close() = 0;

 protected:
  ~Stream() = default;
};
using StreamPtr = std::unique_ptr<Stream, Closer>;

/// Where to listen: a TCP address, or a unix socket.
struct ListenAddress {
  std::string host;          // numeric or a name; "*": all IPv4, "::*": all IPv6
  uint16_t port = 0;         // 0: any free one
  std::string path;          // not empty: a unix socket, which replaces an old one there
  uint32_t path_mode = 0;    // permissions of the unix socket; 0: those of the umask
  std::string path_group{};  // name of the unix socket's group; empty: that of the process
  int backlog = 511;
  bool optional = false;  // whoever listens goes on if this machine has no such address
  // How many new peers one poll accepts. Accepting one costs more than a command, and connected
  // peers must not wait for a storm of new ones.
  int batch = 64;
};

/// Accepts connections until it is closed.
class Listener {
 public:
  [[nodiscard]] virtual uint16_t port() const = 0;  // 0 for a unix socket
  /// Stops listening at once, and removes the unix socket. The pointer is invalid.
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

/// A connection that is being made.
class Connecting {
 public:
  /// Gives up. `done` is not called any more. The pointer is invalid.
  virtual void Close() = 0;

 protected:
  ~Connecting() = default;
};
using ConnectingPtr = std::unique_ptr<Connecting, Closer>;

/// The machine's network.
class Network {
 public:
  virtual ~Network() = default;

  /// Listens at `address`. `accepted` gets each new stream, at most `batch` of them in one poll.
  ///   errors  kUnavailable  this machine has no such address, or no such family
  ///           kInvalid      anything else, with the system's message
  [[nodiscard]] virtual Result<ListenerPtr> Listen(
      const ListenAddress& address, std::function<void(StreamPtr stream)> accepted) = 0;

  /// Connects to `peer`. A name is looked up first, and all its addresses are tried. `done` is
  /// called once, from the loop and never within this call. If the Connecting is closed before, it
  /// is not called at all. `done` may destroy the Connecting. There is no timeout but the kernel's.
  /// A caller that wants an answer sooner must give up.
  ///   errors  kUnavailable  with the system's message
  [[nodiscard]] virtual ConnectingPtr Connect(const PeerAddress& peer,
                                              std::function<void(Result<StreamPtr>)> done) = 0;
};

}  // namespace cloakroom
