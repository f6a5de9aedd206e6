#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/tls/openssl_ptr.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_records.h"
#include "store/tls/tls_wire.h"
#include "store/tls/traffic_key.h"

namespace cloakroom {

/// The handshake of one connection, which OpenSSL makes. It hands over to the connection's records.
class TlsHandshake {
 public:
  ///   host  that of TlsContext::NewConnection
  TlsHandshake(TlsContext context, TlsWire& wire, bool is_client, const std::string& host);
  TlsHandshake(const TlsHandshake&) = delete;
  TlsHandshake& operator=(const TlsHandshake&) = delete;

  /// Goes on as far as the bytes on the wire allow.
  ///   returns  the peer when the handshake has succeeded; no value: more bytes must arrive
  ///   errors   kUnavailable  the message is for the log
  [[nodiscard]] Result<std::optional<TlsPeer>> Continue();
  /// The records of a handshake that has succeeded. Only the destructor may follow.
  ///   records_max  see TlsLayer
  [[nodiscard]] std::unique_ptr<TlsRecords> HandOver(uint32_t records_max);

 private:
  static void NoteSecret(const SSL* connection, const char* line);
  static void NoteMessage(int written, int version, int type, const void* bytes, size_t size_bytes,
                          SSL* connection, void* unused);
  void AskForSecrets(bool asks);

  TlsContext context_;
  TlsWire& wire_;
  bool finishes_ = false;  // TLS 1.3's message Finished has passed, so the last secrets follow
  uint32_t tickets_ = 0;   // that were sent, each in a record of its own
  TrafficSecret own_;      // of size 0 until OpenSSL tells it
  TrafficSecret peer_;
  SslPtr connection_;
};

}  // namespace cloakroom
