#pragma once

#include <string>

struct ssl_st;  // OpenSSL's SSL

namespace cloakroom {

/// Whether the last failure on `connection` suggests that the peer has another pre-shared key, or
/// none. Call it before TakeTlsError.
[[nodiscard]] bool IsKeyMismatch(const ssl_st* connection);
/// Describes the last failure on `connection` for the log, without secrets. Clears OpenSSL's error
/// queue.
[[nodiscard]] std::string TakeTlsError(const ssl_st* connection);
/// Clears OpenSSL's error queue.
void ForgetTlsErrors();

}  // namespace cloakroom
