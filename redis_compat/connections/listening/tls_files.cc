#include "redis_compat/connections/listening/tls_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <vector>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr off_t kTlsFileBytesMax = off_t{16} << 20;

TlsInput InputOf(std::string_view option, const std::string& value) {
  if (value.empty()) return {};
  return {fmt::format("{} '{}'", option, value), value};
}

void Wipe(TlsInput& key) { OPENSSL_cleanse(key.text.data(), key.text.size()); }

/// Reads all of `fd` into `text`. Returns an error message, or nullptr on success. No intermediate
/// buffer is used, because the file may contain a private key.
const char* ReadWhole(int fd, std::string& text) {
  struct stat file {};
  if (fd < 0 || ::fstat(fd, &file) != 0) return std::strerror(errno);
  if (!S_ISREG(file.st_mode)) return "it is not a regular file";
  if (file.st_size > kTlsFileBytesMax) return "it is larger than 16 MiB";
  text.resize(static_cast<size_t>(file.st_size));
  const ssize_t size_bytes = ::read(fd, text.data(), text.size());
  if (size_bytes < 0) return std::strerror(errno);
  text.resize(static_cast<size_t>(size_bytes));
  return nullptr;
}

/// Puts the contents of the file at `path` into `input`, unless the path is empty.
Result<void> ReadInput(std::string_view option, const std::string& path, TlsInput& input) {
  if (path.empty()) return {};
  input.name = InputOf(option, path).name;
  // O_NONBLOCK keeps open() from hanging if the path is a named pipe.
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  const char* const why = ReadWhole(fd, input.text);
  if (fd >= 0) ::close(fd);
  if (why != nullptr) return Fail(Code::kInvalid, "{} cannot be read: {}", input.name, why);
  return {};
}

std::string DigestOf(std::string_view text) { return fmt::format("{:016x}", HashBytes(text, 0)); }

/// Returns a digest of the hashed CA files in a directory, such as "5ad8a5d6.0", or "" if there are
/// none.
Result<std::string> DigestOfFolder(const TlsInput& folder) {
  DIR* const listing = ::opendir(folder.text.c_str());
  if (listing == nullptr)
    return Fail(Code::kInvalid, "{} cannot be read: {}", folder.name, std::strerror(errno));
  std::vector<std::string> names;
  while (const dirent* const entry = ::readdir(listing))
    if (const std::string_view name = entry->d_name;
        name.find_first_not_of("0123456789abcdef") == 8 && name[8] == '.')
      names.emplace_back(name);
  ::closedir(listing);
  std::sort(names.begin(), names.end());
  std::string digest;
  for (const std::string& name : names)
    if (TlsInput file; ReadInput("", folder.text + "/" + name, file))
      digest = DigestOf(fmt::format("{}{}{}", digest, name, file.text));
  return digest;
}

}  // namespace

TlsFiles::TlsFiles(const TlsSettings& settings) : settings_(settings) {
  using enum TlsSettings::AuthClients;
  server_.key_password = settings.own.key_password;
  server_.authority_folder = InputOf("tls-ca-cert-dir", settings.ca_folder);
  server_.protocols = InputOf("tls-protocols", settings.protocols);
  server_.ciphers = InputOf("tls-ciphers", settings.ciphers);
  server_.cipher_suites = InputOf("tls-ciphersuites", settings.cipher_suites);
  server_.clients = settings.auth_clients == kNo         ? ClientCertificates::kIgnored
                    : settings.auth_clients == kOptional ? ClientCertificates::kOptional
                                                         : ClientCertificates::kRequired;
  server_.prefers_own_ciphers = settings.prefers_own_ciphers;
  server_.resumes = settings.resumes;
  server_.sessions_max = settings.sessions_max;
  server_.session_s = settings.session_s;
}

TlsFiles::~TlsFiles() {
  Wipe(server_.key);
  Wipe(client_key_);
}

Result<void> TlsFiles::Read() {
  TRY_VOID(ReadInput("tls-cert-file", settings_.own.cert_file, server_.certificate));
  TRY_VOID(ReadInput("tls-key-file", settings_.own.key_file, server_.key));
  TRY_VOID(ReadInput("tls-client-cert-file", settings_.as_client.cert_file, client_certificate_));
  TRY_VOID(ReadInput("tls-client-key-file", settings_.as_client.key_file, client_key_));
  TRY_VOID(ReadInput("tls-ca-cert-file", settings_.ca_file, server_.authorities));
  TRY_VOID(ReadInput("tls-dh-params-file", settings_.dh_file, server_.dh_parameters));
  if (!server_.authority_folder.given()) return {};
  TRY(folder_digest_, DigestOfFolder(server_.authority_folder));
  if (!folder_digest_.empty() || server_.authorities.given()) return {};
  return Fail(Code::kInvalid, "{} has no certificate under its hash: run openssl rehash on it",
              server_.authority_folder.name);
}

std::string TlsFiles::Digest() const {
  std::string digest = folder_digest_;
  for (const TlsInput* const file : {&server_.certificate, &server_.key, &client_certificate_,
                                     &client_key_, &server_.authorities, &server_.dh_parameters})
    digest += DigestOf(file->text);
  return digest;
}

Result<TlsContext> TlsFiles::ForConnecting() const {
  if (!client_certificate_.given()) return TlsContext::OfClient(server_);
  CertificateOptions client = server_;
  Wipe(client.key);
  client.certificate = client_certificate_;
  client.key = client_key_;
  client.key_password = settings_.as_client.key_password;
  Result<TlsContext> context = TlsContext::OfClient(client);
  Wipe(client.key);
  return context;
}

}  // namespace cloakroom
