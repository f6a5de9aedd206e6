#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_connection.h"
#include "store/tls/tls_layer.h"
#include "store/tls/tls_wire.h"

namespace cloakroom {

/// TLS over another stream; see TlsLayer::Secure. It deletes itself after Close.
///
/// Events may only come from the loop, but a call to the stream may have something to tell: bytes
/// that were decrypted before, or an error. Then the layer resumes the stream from the loop.
class TlsStream final : public Stream, private StreamEvents {
 public:
  ///   between_nodes  the ends share a key
  TlsStream(TlsLayer& layer, StreamPtr plain, bool between_nodes, TlsLayer::Done done);

  /// Begins the handshake.
  void Begin(TlsSide side, const TlsContext& context, const std::string& host);
  /// Tells what calls have left to tell. Only the layer calls it, from the loop.
  void Resume();

  [[nodiscard]] Info info() const override { return wire_.plain().info(); }
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override;
  void StopReading() override;
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override;
  void Write(std::string bytes, size_t from) override;
  [[nodiscard]] size_t Unwritten() const override;
  void SetKeepAlive(int seconds) override { wire_.plain().SetKeepAlive(seconds); }
  [[nodiscard]] std::string failure() const override { return failure_; }
  void Close() override;

 private:
  friend class TlsLayer;

  enum class State : uint8_t {
    kUndecided,  // the peer's first byte will show whether it speaks TLS
    kHandshake,
    kOpen,
    kFailed,  // within a call; the loop has yet to tell
    kBroken,
    kClosed,
  };
  class FromLoop;

  ~TlsStream() override = default;

  // Events of the plain stream
  [[nodiscard]] std::span<char> ReadSpace() override { return layer_.received_; }
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Broken() override;
  void Written() override;

  [[nodiscard]] bool opening() const { return state_ <= State::kHandshake; }
  void Decide(char first);
  void BeginHandshake();
  void Handshake();
  void Open(const TlsPeer& peer);
  [[nodiscard]] bool has_input() const {
    return wire_.has_input() || (tls_ && tls_->has_decrypted());
  }
  void Deliver();
  [[nodiscard]] size_t Decrypt(std::span<char> space);
  [[nodiscard]] bool Encrypt(std::string_view bytes);
  void EncryptPart();
  void WriteOn();
  void SetPlainReading();
  void Break(const std::string& reason);

  TlsLayer& layer_;
  TlsWire wire_;
  std::optional<TlsConnection> tls_;  // no value: the peer speaks in the clear
  StreamEvents* events_ = nullptr;
  TlsLayer::Done done_;
  std::unique_ptr<Timer> limit_;  // of the handshake; nullptr after it
  std::string failure_;           // why the state is kFailed or kBroken

  std::string write_;           // the present Write
  size_t encrypted_bytes_ = 0;  // of write_
  size_t ahead_bytes_ = 0;      // encrypted by TryWrite, but not reported as taken

  State state_ = State::kHandshake;
  const bool between_nodes_;
  bool resumes_ = false;    // the layer will call Resume
  bool from_loop_ = false;  // in an event of the plain stream, or in Resume
  bool plain_reading_ = false;
  bool reading_ = false;
  bool writing_ = false;     // Written is yet to be told
  bool ended_ = false;       // by the peer
  bool ended_bare_ = false;  // without close_notify
  bool heard_ = false;       // the peer has sent a byte
};

}  // namespace cloakroom
