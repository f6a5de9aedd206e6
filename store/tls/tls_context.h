#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/result.h"
#include "store/tls/certificates.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX
struct ssl_st;      // OpenSSL's SSL

namespace cloakroom {

/// Who has been authenticated at the other end.
struct TlsPeer {
  size_t key = 0;  // which of TlsContext::WithKeys's keys the connection uses
  // The names in the peer's certificate. Empty: it has shown none, or that has no such name.
  std::string common_name{};
  std::vector<std::string> uris{};
  bool is_clear = false;                      // it does not speak TLS: see TlsSide::kServerOrClear
  std::optional<CertificateExpiry> expiry{};  // see PeerExpiryOf
};

/// The settings of TLS connections: how both ends prove who they are. A connection keeps the
/// settings it was made with. So the owner may replace a context at any time, and the next
/// connections use the new one.
class TlsContext {
 public:
  static constexpr size_t kKeysMax = 2;
  static constexpr size_t kKeyBytesMin = 32;

  /// Connections between nodes that share a secret key, without certificates. Each end proves to
  /// the other that it has the key. A fresh key exchange protects what was sent before the key
  /// leaks. The context serves clients and servers alike, with TLS 1.3.
  ///
  /// `keys` are one key, or two while keys are replaced: a client uses the first, and a server
  /// accepts both. To replace a key, add the new one as the second on all nodes. Then swap the two
  /// on all nodes. Then remove the old one, and close the connections that still use it.
  ///
  /// The key proves that the peer is some node, but not which one. Whoever can redirect connections
  /// may lead one to another node, or back to the node itself. So the nodes must also tell each
  /// other who they are and whom they expect.
  ///
  /// A key must be random. Whoever sees a handshake can test guesses against it.
  ///   errors  kInvalid  no keys, too many, or one shorter than kKeyBytesMin
  [[nodiscard]] static Result<TlsContext> WithKeys(std::span<const std::string> keys);
  /// The name by which a handshake refers to `key`. Guesses can be tested against it, so only those
  /// may get it who see such handshakes.
  [[nodiscard]] static std::string NameOfKey(std::string_view key);

  /// Connections that a server accepts, which proves who it is by a certificate. Sessions can only
  /// be resumed with the context that has begun them. Precondition: there is a certificate.
  ///   errors  kInvalid  the message names the input and the cause
  [[nodiscard]] static Result<TlsContext> OfServer(const CertificateOptions& options);
  /// Connections to servers whose certificates an authority has signed. The authorities of the
  /// system sign for anybody, so with them the certificate must also name the server's host.
  ///   errors  kInvalid  the message names the input and the cause
  [[nodiscard]] static Result<TlsContext> OfClient(const CertificateOptions& options);

  /// Whether the peers are nodes that share a key. Others are programs of any origin.
  [[nodiscard]] bool has_keys() const { return proof_ == Proof::kKey; }
  /// The own certificate. Nothing: there is none.
  [[nodiscard]] std::optional<CertificateFacts> certificate() const {
    return OwnCertificateOf(settings_.get());
  }
  /// For the functions of certificates.h.
  [[nodiscard]] ssl_ctx_st* settings() const { return settings_.get(); }

  /// A new connection with these settings. The caller frees it.
  ///   host  of a client: the name or the address to which it has connected
  [[nodiscard]] ssl_st* NewConnection(const std::string& host = {}) const;
  /// The peer of a connection whose handshake has succeeded.
  ///   errors  kUnavailable  the peer has not proved what it must
  [[nodiscard]] Result<TlsPeer> PeerOf(const ssl_st* connection) const;

 private:
  enum class Proof : uint8_t { kKey, kCertificate, kCertificateOfHost };
  TlsContext(std::shared_ptr<ssl_ctx_st> settings, Proof proof)
      : settings_(std::move(settings)), proof_(proof) {}

  std::shared_ptr<ssl_ctx_st> settings_;
  Proof proof_;
};

}  // namespace cloakroom
