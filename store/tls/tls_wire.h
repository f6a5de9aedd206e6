#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "store/env/network.h"

struct bio_st;  // OpenSSL's BIO

namespace cloakroom {

/// Buffers the ciphertext of a TLS connection between OpenSSL, which uses it through a BIO, and the
/// plain stream. It accepts every write in full, so OpenSSL never has to retry one.
class TlsWire {
 public:
  explicit TlsWire(StreamPtr plain) : plain_(std::move(plain)) {}

  /// Creates a BIO, which the caller frees. This object must outlive it.
  [[nodiscard]] bio_st* NewBio();

  [[nodiscard]] Stream& plain() const { return *plain_; }
  /// Closes the plain stream. Do not use the object afterwards.
  void Close() { plain_.reset(); }

  /// Makes received bytes available for reading. They are borrowed until Keep.
  void Offer(std::string_view bytes);
  /// Copies the unread part of the borrowed input, so that it stays available.
  void Keep();
  [[nodiscard]] bool has_input() const { return !input_.empty(); }
  /// Moves input into `out` and returns the byte count.
  [[nodiscard]] size_t Take(std::span<char> out);
  /// Sends any held bytes and then `bytes`, buffering the unsent rest until Flush. See set_holds.
  void Put(std::string_view bytes);

  /// While `holds` is set, output is held back until a later Put or SendHeld, which saves a packet.
  /// The functions below do not count held bytes.
  void set_holds(bool holds) { holds_ = holds; }
  /// Sends and flushes the held bytes.
  void SendHeld();

  /// Buffers all output until Flush, so that the plain stream reports Written. `size_bytes` is the
  /// expected amount.
  void Gather(size_t size_bytes);
  /// Starts a Write of the buffered output. Call it after every step that may produce output.
  void Flush();
  /// Whether output is pending. If so, the plain stream will report Written.
  [[nodiscard]] bool busy() const { return !output_.empty() || plain_->Unwritten() > 0; }
  /// Buffered bytes that have not been passed to the plain stream yet.
  [[nodiscard]] size_t output_bytes() const { return output_.size(); }
  [[nodiscard]] size_t unwritten_bytes() const { return output_.size() + plain_->Unwritten(); }

 private:
  static int Read(bio_st* bio, char* out, size_t size_bytes, size_t* read_bytes);
  static int Write(bio_st* bio, const char* bytes, size_t size_bytes, size_t* written_bytes);

  StreamPtr plain_;
  std::string_view input_;  // borrowed, or in kept_
  bool borrowed_ = false;
  std::string kept_;
  std::string output_;
  std::string held_;
  bool holds_ = false;
  bool gathering_ = false;
};

}  // namespace cloakroom
