#include "redis_compat/config/tls_settings.h"

#include <string>
#include <string_view>

#include "redis_compat/resp/redis_url.h"

namespace cloakroom {
namespace {

/// Checks that a certificate and its key are configured together.
Result<void> CheckPair(const TlsIdentity& identity, std::string_view prefix) {
  if (identity.cert_file.empty() == identity.key_file.empty()) return {};
  const bool has_key = identity.cert_file.empty();
  return Fail(Code::kInvalid, "{0}-{1}-file is missing: {0}-{2}-file needs it", prefix,
              has_key ? "cert" : "key", has_key ? "key" : "cert");
}

Result<void> CheckPairs(const TlsSettings& tls) {
  TRY_VOID(CheckPair(tls.own, "tls"));
  return CheckPair(tls.as_client, "tls-client");
}

}  // namespace

Result<void> CheckCopyOutTls(const Settings& settings, bool with_tls) {
  if (with_tls) return CheckPairs(settings.tls);
  if (!HasOnlyTls(settings)) return {};
  return Fail(Code::kInvalid,
              "with port 0 and a tls-port all traffic must be encrypted, so the address to copy "
              "out to must begin with rediss://");
}

Result<void> CheckTlsSettings(const Settings& settings) {
  const TlsSettings& tls = settings.tls;
  const Result<RedisUrl> copy_out = ParseRedisUrl(settings.copy_out);
  if (copy_out) TRY_VOID(CheckCopyOutTls(settings, copy_out->tls));
  if (tls.port != 0 || tls.replication) TRY_VOID(CheckPairs(tls));
  if (tls.port == 0) {
    if (!tls.cluster || !settings.cluster.enabled) return {};
    return Fail(Code::kInvalid, "tls-port is missing: tls-cluster yes needs it");
  }
  if (tls.port == settings.port)
    return Fail(Code::kInvalid,
                "port and tls-port are both {}: choose another tls-port, or set port 0", tls.port);
  if (tls.own.cert_file.empty())
    return Fail(Code::kInvalid, "tls-cert-file and tls-key-file are missing: tls-port needs them");
  if (tls.auth_clients != TlsSettings::AuthClients::kNo && tls.ca_file.empty() &&
      tls.ca_folder.empty())
    return Fail(Code::kInvalid,
                "tls-ca-cert-file or tls-ca-cert-dir is missing: the certificates of clients "
                "cannot be checked without one. With tls-auth-clients no, clients need none");
  return {};
}

}  // namespace cloakroom
