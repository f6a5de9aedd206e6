#pragma once

#include <openssl/ssl.h>

#include "store/base/check.h"
#include "store/base/openssl_ptr.h"

namespace cloakroom {

using SslPtr = OpenSslPtr<SSL, SSL_free>;

/// Attaches one object of type T to an SSL_CTX, which deletes the object when it is freed.
template <typename T>
class OwnedBySettings {
 public:
  static T& Give(SSL_CTX* settings, T* object) {
    CHECK(SSL_CTX_set_ex_data(settings, Slot(), object) == 1);
    return *object;
  }
  [[nodiscard]] static T& Of(const SSL_CTX* settings) {
    return *static_cast<T*>(SSL_CTX_get_ex_data(settings, Slot()));
  }

 private:
  static int Slot() {
    static const int slot =
        SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr,
                                 [](void* /*settings*/, void* object, CRYPTO_EX_DATA*, int, long,
                                    void*) { delete static_cast<T*>(object); });
    CHECK(slot >= 0);
    return slot;
  }
};

}  // namespace cloakroom
