#include "store/tls/tls13_records.h"

#include <algorithm>

#include "store/tls/tls_error.h"

namespace cloakroom {
namespace {

constexpr size_t kHeaderBytes = TrafficKey::kHeaderBytes;
constexpr size_t kTagBytes = TrafficKey::kTagBytes;
// Some clients pad a full record, which the RFC forbids and OpenSSL allows up to this size.
constexpr size_t kBodyBytesMax = TlsRecords::kPlainBytesMax + 256;
// So many records in a row may bring nothing, as in OpenSSL.
constexpr uint8_t kEmptyRecordsMax = 32;

uint8_t ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

size_t BodyBytes(std::string_view header) {
  return size_t{ByteAt(header, 3)} << 8 | ByteAt(header, 4);
}

}  // namespace

Tls13Records::Tls13Records(const Secrets& secrets, TlsWire& wire, uint32_t records_max)
    : wire_(wire),
      own_key_(TrafficKey::Use::kSeal, secrets.suite, secrets.own),
      peer_key_(TrafficKey::Use::kOpen, secrets.suite, secrets.peer),
      records_max_(records_max),
      is_client_(secrets.is_client) {}

// Reading.

/// A header that will be refused counts as input, so that nobody waits for its body.
bool Tls13Records::has_input() const {
  if (!kept_.empty()) return true;
  const std::string_view input = wire_.input();
  if (input.size() < kHeaderBytes) return false;
  return input.size() >= kHeaderBytes + BodyBytes(input) || BodyBytes(input) > kBodyBytesMax ||
         ByteAt(input, 0) != SSL3_RT_APPLICATION_DATA;
}

/// Takes one record at a time. So a peer that sends many new keys cannot hold up the loop.
Result<TlsRecords::Taken> Tls13Records::Read(std::span<char> space) {
  if (!kept_.empty()) return Taken{TakeRest(space)};
  if (!has_input()) return Taken{};
  Result<Taken> taken = ReadRecord(space);
  if (kept_.empty()) FreeRest();
  return taken;
}

Result<TlsRecords::Taken> Tls13Records::ReadRecord(std::span<char> space) {
  const size_t body_bytes = BodyBytes(wire_.input());
  if (ByteAt(wire_.input(), 0) != SSL3_RT_APPLICATION_DATA)
    return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_BAD_RECORD_TYPE);
  if (body_bytes > kBodyBytesMax)
    return Refuse(SSL_AD_RECORD_OVERFLOW, SSL_R_ENCRYPTED_LENGTH_TOO_LONG);
  if (body_bytes <= kTagBytes) return Refuse(SSL_AD_BAD_RECORD_MAC, SSL_R_LENGTH_TOO_SHORT);

  const size_t size_bytes = body_bytes - kTagBytes;
  const bool fits = size_bytes <= space.size();
  if (!fits) rest_.resize(size_bytes);
  char* const out = fits ? space.data() : rest_.data();
  if (!peer_key_.Open(wire_.Take(kHeaderBytes + body_bytes), out))
    return Refuse(SSL_AD_BAD_RECORD_MAC, SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC);

  const std::string_view padded(out, size_bytes);
  const size_t type_at = padded.find_last_not_of('\0');
  if (type_at == padded.npos) return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_BAD_RECORD_TYPE);
  const uint8_t type = ByteAt(padded, type_at);
  const std::string_view content = padded.substr(0, type_at);
  if (content.size() > kPlainBytesMax)
    return Refuse(SSL_AD_RECORD_OVERFLOW, SSL_R_DATA_LENGTH_TOO_LONG);
  if (type == SSL3_RT_HANDSHAKE) {
    TRY_VOID(ReadMessages(content));
    return Taken{};
  }
  empty_records_ = type == SSL3_RT_ALERT || content.empty() ? empty_records_ + 1 : 0;
  if (empty_records_ > kEmptyRecordsMax)
    return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_RECORD_TOO_SMALL);
  if (type == SSL3_RT_ALERT) return ReadAlert(content);
  if (type != SSL3_RT_APPLICATION_DATA)
    return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_BAD_RECORD_TYPE);
  if (head_bytes_ > 0)
    return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_MIXED_HANDSHAKE_AND_NON_HANDSHAKE_DATA);
  if (fits) return Taken{content.size()};
  kept_ = content;
  return Taken{TakeRest(space)};
}

Result<TlsRecords::Taken> Tls13Records::ReadAlert(std::string_view alert) {
  if (alert.size() != 2) return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_INVALID_ALERT);
  const uint8_t what = ByteAt(alert, 1);
  if (what != SSL_AD_CLOSE_NOTIFY && what != SSL_AD_USER_CANCELLED)
    return Fail(Code::kUnavailable, TlsReasonInWords(SSL_AD_REASON_OFFSET + what));
  if (head_bytes_ > 0)
    return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_MIXED_HANDSHAKE_AND_NON_HANDSHAKE_DATA);
  return Taken{.ended = what == SSL_AD_CLOSE_NOTIFY};
}

/// Two messages may follow a handshake: a new key, and a server's ticket. Tickets are skipped,
/// because a server's own connections are few and never resumed.
Result<void> Tls13Records::ReadMessages(std::string_view part) {
  if (part.empty()) return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_BAD_LENGTH);
  while (!part.empty()) {
    if (head_bytes_ < kMessageHeadBytes) {
      head_[head_bytes_++] = ByteAt(part, 0);
      part.remove_prefix(1);
      if (head_bytes_ < kMessageHeadBytes) continue;
      body_bytes_ = uint32_t{head_[1]} << 16 | uint32_t{head_[2]} << 8 | head_[3];
      const bool updates = head_[0] == SSL3_MT_KEY_UPDATE;
      if (!updates && !(is_client_ && head_[0] == SSL3_MT_NEWSESSION_TICKET))
        return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_UNEXPECTED_MESSAGE);
      if (updates ? body_bytes_ != 1 : body_bytes_ == 0)
        return Refuse(SSL_AD_DECODE_ERROR, SSL_R_LENGTH_MISMATCH);
    } else if (head_[0] == SSL3_MT_NEWSESSION_TICKET) {
      const auto skipped = static_cast<uint32_t>(std::min<size_t>(body_bytes_, part.size()));
      part.remove_prefix(skipped);
      body_bytes_ -= skipped;
      if (body_bytes_ == 0) head_bytes_ = 0;
    } else {
      // What follows a new key must be protected by that key.
      if (part.size() > 1) return Refuse(SSL_AD_UNEXPECTED_MESSAGE, SSL_R_NOT_ON_RECORD_BOUNDARY);
      if (ByteAt(part, 0) > SSL_KEY_UPDATE_REQUESTED)
        return Refuse(SSL_AD_ILLEGAL_PARAMETER, SSL_R_BAD_KEY_UPDATE);
      owes_update_ = owes_update_ || ByteAt(part, 0) == SSL_KEY_UPDATE_REQUESTED;
      peer_key_.Update();
      head_bytes_ = 0;
      break;
    }
  }
  return {};
}

size_t Tls13Records::TakeRest(std::span<char> space) {
  const size_t size_bytes = kept_.copy(space.data(), space.size());
  OPENSSL_cleanse(rest_.data() + (kept_.data() - rest_.data()), size_bytes);
  kept_.remove_prefix(size_bytes);
  if (kept_.empty()) FreeRest();
  return size_bytes;
}

void Tls13Records::FreeRest() {
  if (rest_.empty()) return;
  OPENSSL_cleanse(rest_.data(), rest_.size());
  std::string().swap(rest_);
  kept_ = {};
}

// Writing.

Result<void> Tls13Records::Write(std::string_view bytes) {
  while (!bytes.empty()) {
    if (owes_update_ || own_key_.records() >= records_max_) {
      constexpr std::array<char, 5> kUpdate{SSL3_MT_KEY_UPDATE, 0, 0, 1,
                                            SSL_KEY_UPDATE_NOT_REQUESTED};
      Send(SSL3_RT_HANDSHAKE, {kUpdate.data(), kUpdate.size()});
      own_key_.Update();
      owes_update_ = false;
    }
    const std::string_view content = bytes.substr(0, kPlainBytesMax);
    Send(SSL3_RT_APPLICATION_DATA, content);
    bytes.remove_prefix(content.size());
  }
  return {};
}

void Tls13Records::End() {
  constexpr std::array<char, 2> kAlert{SSL3_AL_WARNING, SSL_AD_CLOSE_NOTIFY};
  Send(SSL3_RT_ALERT, {kAlert.data(), kAlert.size()});
}

tl::unexpected<Error> Tls13Records::Refuse(int alert, int reason) {
  const std::array<char, 2> content{SSL3_AL_FATAL, static_cast<char>(alert)};
  Send(SSL3_RT_ALERT, {content.data(), content.size()});
  return Fail(Code::kUnavailable, TlsReasonInWords(reason));
}

void Tls13Records::Send(uint8_t type, std::string_view content) {
  const size_t body_bytes = content.size() + 1 + kTagBytes;
  std::array<char, kHeaderBytes + kBodyBytesMax> record;
  record[0] = SSL3_RT_APPLICATION_DATA;
  record[1] = TLS1_2_VERSION_MAJOR;
  record[2] = TLS1_2_VERSION_MINOR;
  record[3] = static_cast<char>(body_bytes >> 8);
  record[4] = static_cast<char>(body_bytes);
  *std::copy(content.begin(), content.end(), record.begin() + kHeaderBytes) =
      static_cast<char>(type);
  own_key_.Seal({record.data(), kHeaderBytes + body_bytes});
  wire_.Put({record.data(), kHeaderBytes + body_bytes});
}

}  // namespace cloakroom
