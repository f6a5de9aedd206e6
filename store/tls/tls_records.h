#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "store/base/result.h"
#include "store/tls/tls_wire.h"

namespace cloakroom {

/// Turns the bytes of a connection into the records on its TlsWire, and back. It begins where the
/// handshake has ended. After an error only the destructor may be called.
class TlsRecords {
 public:
  /// The most bytes that one record carries.
  static constexpr size_t kPlainBytesMax = size_t{16} << 10;

  struct Taken {
    size_t size_bytes = 0;  // 0: no record is whole, or the one that was read has no data
    bool ended = false;     // the peer has said that it sends no more
  };

  TlsRecords() = default;
  virtual ~TlsRecords() = default;
  TlsRecords(const TlsRecords&) = delete;
  TlsRecords& operator=(const TlsRecords&) = delete;

  /// Whether Read can go on without more bytes from the peer.
  [[nodiscard]] virtual bool has_input() const = 0;
  /// Puts received bytes into `space`, which is not empty. It may overwrite the rest of `space`. It
  /// may write to the wire, such as an alert.
  ///   errors  kUnavailable  the message is for the log
  [[nodiscard]] virtual Result<Taken> Read(std::span<char> space) = 0;
  /// Writes all of `bytes` to the wire.
  ///   errors  kUnavailable  the message is for the log
  [[nodiscard]] virtual Result<void> Write(std::string_view bytes) = 0;
  /// Tells the peer that nothing follows.
  virtual void End() = 0;
};

/// The records of a peer that does not speak TLS: the bytes as they are.
class ClearRecords final : public TlsRecords {
 public:
  explicit ClearRecords(TlsWire& wire) : wire_(wire) {}

  [[nodiscard]] bool has_input() const override { return wire_.has_input(); }
  [[nodiscard]] Result<Taken> Read(std::span<char> space) override {
    return Taken{wire_.Take(space)};
  }
  [[nodiscard]] Result<void> Write(std::string_view bytes) override {
    wire_.Put(bytes);
    return {};
  }
  void End() override {}

 private:
  TlsWire& wire_;
};

}  // namespace cloakroom
