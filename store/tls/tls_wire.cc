#include "store/tls/tls_wire.h"

#include <openssl/bio.h>

#include <algorithm>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {

BIO* TlsWire::NewBio() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* const made =
        BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cloakroom stream");
    CHECK(made != nullptr);
    BIO_meth_set_read_ex(made, Read);
    BIO_meth_set_write_ex(made, Write);
    // Flush is the only BIO control request that must succeed.
    BIO_meth_set_ctrl(made, [](BIO*, int request, long, void*) -> long {
      return request == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  BIO* const bio = BIO_new(method);
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

void TlsWire::Offer(std::string_view bytes) {
  borrowed_ = input_.empty();
  if (borrowed_) {
    input_ = bytes;
  } else {
    input_ = kept_.erase(0, kept_.size() - input_.size()).append(bytes);
  }
}

void TlsWire::Keep() {
  if (input_.empty()) {
    std::string().swap(kept_);
  } else if (std::exchange(borrowed_, false) || input_.size() < kept_.size() / 2) {
    std::string(input_).swap(kept_);
    input_ = kept_;
  }
}

size_t TlsWire::Take(std::span<char> out) {
  const size_t size_bytes = input_.copy(out.data(), out.size());
  input_.remove_prefix(size_bytes);
  return size_bytes;
}

void TlsWire::Put(std::string_view bytes) {
  std::string all;
  if (holds_ || !held_.empty()) {
    held_.append(bytes);
    if (holds_) return;
    all.swap(held_);
    bytes = all;
  }
  const bool direct = !gathering_ && output_.empty();
  output_.append(bytes.substr(direct ? plain_->TryWrite(bytes) : 0));
}

void TlsWire::SendHeld() {
  if (held_.empty()) return;
  Put({});
  Flush();
}

int TlsWire::Read(BIO* bio, char* out, size_t size_bytes, size_t* read_bytes) {
  auto* const self = static_cast<TlsWire*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (!self->has_input()) {
    BIO_set_retry_read(bio);
    return 0;
  }
  *read_bytes = self->Take(std::span(out, size_bytes));
  return 1;
}

int TlsWire::Write(BIO* bio, const char* bytes, size_t size_bytes, size_t* written_bytes) {
  static_cast<TlsWire*>(BIO_get_data(bio))->Put({bytes, size_bytes});
  *written_bytes = size_bytes;
  return 1;
}

void TlsWire::Gather(size_t size_bytes) {
  gathering_ = true;
  output_.reserve(size_bytes + size_bytes / 256 + 64);  // Each TLS record adds 22 bytes.
}

void TlsWire::Flush() {
  gathering_ = false;
  if (!output_.empty() && plain_->Unwritten() == 0) plain_->Write(std::exchange(output_, {}), 0);
}

}  // namespace cloakroom
