#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "store/env/network.h"

struct bio_st;  // OpenSSL's BIO

namespace cloakroom {

/// The encrypted side of a TLS connection: what has arrived and is not decrypted yet, and what the
/// plain stream has not taken yet. OpenSSL reads and writes here through a BIO. It never has to
/// repeat a write, because a TlsWire takes all.
class TlsWire {
 public:
  explicit TlsWire(StreamPtr plain) : plain_(std::move(plain)) {}

  /// A BIO for this object, which must outlive it. The caller frees it.
  [[nodiscard]] bio_st* NewBio();

  [[nodiscard]] Stream& plain() const { return *plain_; }
  /// Closes the plain stream. After that nothing here may be used.
  void Close() { plain_.reset(); }

  /// Offers received bytes for reading. They are borrowed until Keep.
  void Offer(std::string_view bytes);
  /// Copies what was not read of the bytes on offer. They are offered on.
  void Keep();
  [[nodiscard]] bool has_input() const { return !input_.empty(); }
  /// Moves bytes that are on offer into `out`, and returns how many.
  [[nodiscard]] size_t Take(std::span<char> out);
  /// Sends what was held and `bytes`, or keeps them until Flush. See also set_holds.
  void Put(std::string_view bytes);

  /// While `holds`, written bytes are not sent. They go with the next bytes after that, or with
  /// SendHeld. That saves a packet. The functions below do not count held bytes.
  void set_holds(bool holds) { holds_ = holds; }
  /// Sends what was held, and flushes.
  void SendHeld();

  /// From now until Flush written bytes are gathered, about `size_bytes`. So Written will follow
  /// from the plain stream.
  void Gather(size_t size_bytes);
  /// Begins to write what the plain stream has not taken at once. Call it after each step that may
  /// have written.
  void Flush();
  /// Whether the plain stream is still writing. If so, its event Written follows.
  [[nodiscard]] bool busy() const { return !output_.empty() || plain_->Unwritten() > 0; }
  /// How many bytes were written that the plain stream was not given yet.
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
