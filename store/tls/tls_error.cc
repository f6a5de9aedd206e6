#include "store/tls/tls_error.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "store/tls/shared_keys.h"

namespace cloakroom {
namespace {

/// Whether OpenSSL's `reason` means that the peer's bytes are not TLS records.
bool IsPlaintext(int reason) {
  return reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST ||
         reason == SSL_R_HTTPS_PROXY_REQUEST || reason == SSL_R_PACKET_LENGTH_TOO_LONG;
}

/// Explains a TLS failure caused by a wrong setting or peer. Returns nullptr for other failures.
const char* Explained(int reason) {
  if (IsPlaintext(reason)) return "the peer does not speak TLS";
  switch (reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
      return "the peers have no TLS version in common";
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
      return "the peer has refused the handshake: the two have no common key or cipher suite";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "the peer presented no certificate";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return "the peer requires a certificate, and none was presented";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "the peer does not trust the CA of the presented certificate";
    case SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC:
      return "the received data failed its integrity check";
    default:
      return nullptr;
  }
}

std::string ErrorText(unsigned long error) {
  const bool of_tls = ERR_GET_LIB(error) == ERR_LIB_SSL;
  if (const char* const explained = of_tls ? Explained(ERR_GET_REASON(error)) : nullptr)
    return explained;
  const char* const reason = ERR_reason_error_string(error);
  return std::string("TLS failed: ") + (reason != nullptr ? reason : "unknown error");
}

}  // namespace

bool IsKeyMismatch(const SSL* connection) {
  const unsigned long first = ERR_peek_error();
  const int reason = ERR_GET_LIB(first) == ERR_LIB_SSL ? ERR_GET_REASON(first) : 0;
  return SharedKeys::Unknown(connection) || IsPlaintext(reason) ||
         reason == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE;
}

std::string TakeTlsError(const SSL* connection) {
  const unsigned long first = ERR_peek_error();  // The first queued error is the root cause.
  ERR_clear_error();
  if (SharedKeys::Unknown(connection)) return "the peer has offered a key that is not known here";
  if (const long verdict = SSL_get_verify_result(connection); verdict != X509_V_OK)
    return std::string("the peer's certificate is refused: ") +
           X509_verify_cert_error_string(verdict);
  return ErrorText(first);
}

// Checking an empty OpenSSL error queue is cheaper than clearing it.
void ForgetTlsErrors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

}  // namespace cloakroom
