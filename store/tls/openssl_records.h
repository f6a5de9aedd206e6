#pragma once

#include <cstdint>

#include "store/tls/openssl_ptr.h"
#include "store/tls/tls_records.h"

namespace cloakroom {

/// Records that OpenSSL reads and writes: those of TLS 1.2, and the rare forms of TLS 1.3 that
/// Tls13Records does not know.
class OpenSslRecords final : public TlsRecords {
 public:
  ///   connection   has ended its handshake on `wire`
  ///   records_max  see TlsLayer
  OpenSslRecords(SslPtr connection, TlsWire& wire, uint32_t records_max);
  ~OpenSslRecords() override;

  [[nodiscard]] bool has_input() const override { return has_decrypted_ || wire_.has_input(); }
  [[nodiscard]] Result<Taken> Read(std::span<char> space) override;
  [[nodiscard]] Result<void> Write(std::string_view bytes) override;
  void End() override;

 private:
  void FreeWipedBuffers();

  SslPtr connection_;
  TlsWire& wire_;
  uint32_t records_max_;
  uint32_t records_ = 0;        // written with the present key
  bool has_decrypted_ = false;  // OpenSSL has the rest of a record
};

}  // namespace cloakroom
