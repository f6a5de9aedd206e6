#include "client/cpp/name_check.h"

#include <arpa/inet.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>

#include "store/base/result.h"

namespace cloakroom {
namespace {

bool IsNumeric(const std::string& host) {
  in6_addr address{};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

/// Neither a certificate nor SNI has the dot that may end an absolute name.
std::string WithoutFinalDot(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  return name;
}

/// OpenSSL takes a name with a leading dot for all the names below it.
bool IsOneName(const std::string& name) { return !name.empty() && !name.starts_with('.'); }

bool HasName(X509* certificate, const std::string& name) {
  if (IsNumeric(name)) return X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
  return X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1;
}

/// A name that is safe to print. It is the server's own choice, because OpenSSL compares the names
/// before it verifies the signatures.
std::string PrintableName(const ASN1_STRING* name) {
  constexpr int kNameBytesMax = 255;
  const unsigned char* const bytes = ASN1_STRING_get0_data(name);
  std::string text(bytes, bytes + std::min(ASN1_STRING_length(name), kNameBytesMax));
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

std::string AddressText(const ASN1_OCTET_STRING* address) {
  const int size_bytes = ASN1_STRING_length(address);
  if (size_bytes != sizeof(in_addr) && size_bytes != sizeof(in6_addr)) return "?";
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(size_bytes == sizeof(in_addr) ? AF_INET : AF_INET6, ASN1_STRING_get0_data(address),
            text.data(), text.size());
  return text.data();
}

/// Lists what OpenSSL compares: the alternative names, and without a DNS name the common name.
std::string NamesOf(const X509* certificate) {
  constexpr size_t kListedNamesMax = 16;
  std::vector<std::string> names;
  bool has_dns_name = false;
  auto* const others = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(others); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(others, i);
    has_dns_name = has_dns_name || name->type == GEN_DNS;
    if (name->type == GEN_DNS) names.push_back("DNS:" + PrintableName(name->d.dNSName));
    if (name->type == GEN_IPADD) names.push_back("IP:" + AddressText(name->d.iPAddress));
  }
  GENERAL_NAMES_free(others);
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  if (const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
      at >= 0 && !has_dns_name)
    names.push_back("CN=" +
                    PrintableName(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at))));
  std::string text = names.empty() ? "no name" : names.front();
  for (size_t i = 1; i < std::min(names.size(), kListedNamesMax); ++i) text += ", " + names[i];
  if (names.size() > kListedNamesMax)
    text += fmt::format(" and {} more", names.size() - kListedNamesMax);
  return text;
}

}  // namespace

NameCheck::NameCheck(SSL* connection, const std::string& host, const TlsOptions& options)
    : connection_(connection),
      options_(options),
      wanted_{WithoutFinalDot(options.server_name.empty() ? host : options.server_name)} {
  const std::string other = WithoutFinalDot(options.other_name);
  if (IsOneName(other) && other != wanted_.front()) wanted_.push_back(other);
}

// A renegotiation then accepts only the first name.
NameCheck::~NameCheck() { SSL_set_app_data(connection_, nullptr); }

Result<void> NameCheck::Install() {
  // SNI does not allow addresses.
  if (const auto sent = std::ranges::find_if_not(wanted_, IsNumeric); sent != wanted_.end())
    SSL_set_tlsext_host_name(connection_, sent->c_str());
  if (options_.check != TlsOptions::Check::kAuthorityAndName) return {};
  accepted_ = wanted_.front();
  if (!IsOneName(accepted_) || SSL_set1_host(connection_, accepted_.c_str()) != 1)
    return Fail(Code::kInvalid, "'{}' is not a valid server name", accepted_);
  SSL_set_app_data(connection_, this);
  SSL_set_verify(connection_, SSL_VERIFY_PEER, OnVerified);
  return {};
}

// SSL_add1_host cannot add the second name: OpenSSL takes only one address, and requires a
// certificate to match both that address and a host name.
int NameCheck::OnVerified(int is_valid, X509_STORE_CTX* chain) {
  const auto* const connection =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const self = static_cast<NameCheck*>(SSL_get_app_data(connection));
  const int error = X509_STORE_CTX_get_error(chain);
  if (is_valid == 1 || self == nullptr ||
      (error != X509_V_ERR_HOSTNAME_MISMATCH && error != X509_V_ERR_IP_ADDRESS_MISMATCH))
    return is_valid;
  X509* const certificate = X509_STORE_CTX_get0_cert(chain);
  if (self->wanted_.size() == 1 || !HasName(certificate, self->wanted_.back())) {
    self->refused_ = NamesOf(certificate);
    return 0;
  }
  self->accepted_ = self->wanted_.back();
  X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;  // OpenSSL goes on to verify the signatures and dates
}

std::string NameCheck::Explanation() const {
  if (refused_.empty()) return "";
  return fmt::format(". It has {}, but not {}{}{}{}", refused_, wanted_.front(),
                     wanted_.size() > 1 ? " or " + wanted_.back() : "",
                     options_.name_advice.empty() ? "" : ". ", options_.name_advice);
}

}  // namespace cloakroom
