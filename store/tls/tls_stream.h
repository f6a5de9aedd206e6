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
/// Events may only be delivered from the loop, but a call to the stream can produce one, such as
/// buffered plaintext or an error. TlsLayer then resumes the stream from the loop.
class TlsStream final : public Stream, private StreamEvents {
 public:
  ///   between_nodes  both ends use a pre-shared key
  TlsStream(TlsLayer& layer, StreamPtr plain, bool between_nodes, TlsLayer::Done done);

  /// Starts the handshake.
  void Begin(TlsSide side, const TlsContext& context, const std::string& host);
  /// Delivers deferred events. Only TlsLayer calls this, from the loop.
  void Resume();

  [[nodiscard]] Info info() const override { return wire_.plain().info(); }
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override;
  void StopReading() override;
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override;
  void Write(std::string bytes, size_t from) override;
  [[nodiscard]] size_t Unwritten() const override;
  void SetKeepAlive(int seconds) override { wire_.plain().SetKeepAlive(seconds); }
  void SetCorked(bool corked) override { wire_.plain().SetCorked(corked); }
  [[nodiscard]] std::string failure() const override { return failure_; }
  void Close() override;

 private:
  friend class TlsLayer;

  enum class State : uint8_t {
    kUndecided,  // waiting for the first byte, to detect TLS or plaintext
    kHandshake,
    kOpen,
    kFailed,  // failed within a call; Broken is not delivered yet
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
  void Break(const std::string& reason, Code code = Code::kUnavailable);

  TlsLayer& layer_;
  TlsWire wire_;
  std::optional<TlsConnection> tls_;  // nullopt for a plaintext peer
  StreamEvents* events_ = nullptr;
  TlsLayer::Done done_;
  std::unique_ptr<Timer> limit_;  // handshake timeout; nullptr afterwards
  std::string failure_;           // why the state is kFailed or kBroken

  std::string write_;           // the pending Write
  size_t encrypted_bytes_ = 0;  // prefix of write_ that is encrypted
  size_t ahead_bytes_ = 0;      // encrypted by TryWrite, but not reported as taken
  uint32_t reads_ = 0;          // see TlsLayer::CountRead

  State state_ = State::kHandshake;
  const bool between_nodes_;
  bool resumes_ = false;    // the layer will call Resume
  bool is_queued_ = false;  // the layer has not admitted the handshake yet
  bool from_loop_ = false;  // in an event of the plain stream, or in Resume
  bool keeps_buffers_ = false;
  bool plain_reading_ = false;
  bool reading_ = false;
  bool writing_ = false;     // the Written event is still due
  bool ended_ = false;       // the peer has closed its side
  bool ended_bare_ = false;  // it closed without close_notify
  bool has_input_ = false;   // the peer has sent a byte
};

}  // namespace cloakroom
