#pragma once

#include <uv.h>

#include <memory>
#include <string>

#include "store/env/network.h"

namespace cloakroom {

/// An IP address and port. For a Unix socket, only the family is valid.
union SocketAddress {
  sockaddr_in6 v6;
  sockaddr_in v4;
  sockaddr any;
};

/// A TCP or Unix socket connection. After Close, it deletes itself once libuv releases the handle.
class UvStream final : public Stream {
 public:
  /// Sets the options that connections inherit from the TCP listener `fd`. That saves five system
  /// calls for each of them. Call it before listen.
  static void SetInheritedOptions(int fd);
  /// Wraps the socket `fd`, which was just accepted from `peer`.
  static StreamPtr Adopt(uv_loop_t* loop, int fd, const SocketAddress& peer);
  /// Starts connecting to `address`. `connected` is called on the loop with libuv's status, or with
  /// UV_ECANCELED if the stream is closed first. It is not called if this function fails.
  static Result<StreamPtr> Connect(uv_loop_t* loop, const sockaddr* address, uv_connect_t* request,
                                   uv_connect_cb connected);

  [[nodiscard]] Info info() const override;
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override;
  void StopReading() override;
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override;
  [[nodiscard]] size_t TryWriteParts(const Parts& parts) override;
  void Write(std::string bytes, size_t from) override;
  [[nodiscard]] size_t Unwritten() const override;
  void SetKeepAlive(int seconds) override;
  void SetCorked(bool corked) override;
  void Close() override;

 private:
  struct WriteRequest {
    uv_write_t request{};
    std::string bytes;
  };

  UvStream() = default;
  ~UvStream() = default;

  [[nodiscard]] uv_stream_t* handle() const {
    return const_cast<uv_stream_t*>(reinterpret_cast<const uv_stream_t*>(&handle_));
  }
  [[nodiscard]] bool is_pipe() const { return handle_.pipe.type == UV_NAMED_PIPE; }
  void Break();

  static void Allocate(uv_handle_t* handle, size_t suggested, uv_buf_t* buffer);
  static void Read(uv_stream_t* handle, ssize_t size, const uv_buf_t* buffer);
  static void Wrote(uv_write_t* request, int status);

  union {
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  } handle_{};
  // Cached by info(). AF_UNSPEC: not known yet.
  mutable SocketAddress peer_{};
  mutable SocketAddress local_{};
  int keep_alive_s_ = 0;
  StreamEvents* events_ = nullptr;
  std::unique_ptr<WriteRequest> write_;  // the pending Write
  uint32_t window_ = 0;                  // see PollCoalescer
  bool ended_ = false;                   // the peer has sent EOF
  bool broken_ = false;                  // Broken() was called
};

}  // namespace cloakroom
