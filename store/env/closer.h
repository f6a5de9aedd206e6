#pragma once

namespace cloakroom {

/// A std::unique_ptr deleter that calls Close(). The event loop may free the object later.
struct Closer {
  template <typename T>
  void operator()(T* object) const {
    object->Close();
  }
};

}  // namespace cloakroom
