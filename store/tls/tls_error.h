#pragma once

#include <string>

struct ssl_st;  // OpenSSL's SSL

namespace cloakroom {

/// Why the last call for `connection` has failed, for a log line. It contains no secrets. Empties
/// OpenSSL's queue of errors.
[[nodiscard]] std::string TakeTlsError(const ssl_st* connection);
/// Empties OpenSSL's queue of errors.
void ForgetTlsErrors();

}  // namespace cloakroom
