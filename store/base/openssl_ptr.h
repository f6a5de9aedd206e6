#pragma once

#include <memory>

namespace cloakroom {

template <auto Free>
struct FreeBy {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};

/// Owns an OpenSSL object and releases it with `Free`.
template <typename T, auto Free>
using OpenSslPtr = std::unique_ptr<T, FreeBy<Free>>;

}  // namespace cloakroom
