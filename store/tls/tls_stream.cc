#include "store/tls/tls_stream.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kRecordBytes = TlsConnection::kPlainBytesMax;
// A large write is encrypted in chunks of this size, each after the previous chunk has been sent.
constexpr size_t kPartBytes = 16 * kRecordBytes;
// OpenSSL replies to some TLS messages on its own. Reading pauses while this much of that output is
// unsent.
constexpr size_t kUnsentMax = size_t{64} << 10;

}  // namespace

/// A scope in which the stream may deliver events. On exit, it applies what the handlers changed.
class TlsStream::FromLoop {
 public:
  explicit FromLoop(TlsStream& stream) : stream_(stream) {
    CHECK(!std::exchange(stream_.from_loop_, true));
  }
  ~FromLoop() {
    stream_.from_loop_ = false;
    if (stream_.state_ == State::kClosed) {
      delete &stream_;
    } else {
      stream_.wire_.Keep();
      stream_.SetPlainReading();
    }
  }
  FromLoop(const FromLoop&) = delete;
  FromLoop& operator=(const FromLoop&) = delete;

 private:
  TlsStream& stream_;
};

TlsStream::TlsStream(TlsLayer& layer, StreamPtr plain, bool between_nodes, TlsLayer::Done done)
    : layer_(layer),
      wire_(std::move(plain)),
      done_(std::move(done)),
      between_nodes_(between_nodes) {}

void TlsStream::Begin(TlsSide side, const TlsContext& context, const std::string& host) {
  tls_.emplace(context, wire_, side == TlsSide::kClient, host, layer_.records_max_);
  wire_.plain().SetEvents(this);
  if (side == TlsSide::kServerOrClear)
    state_ = State::kUndecided;
  else
    BeginHandshake();
  if (side == TlsSide::kClient) Handshake();
  SetPlainReading();
}

void TlsStream::BeginHandshake() {
  state_ = State::kHandshake;
  limit_ = layer_.scheduler_.MakeTimer([this] { Break("the TLS handshake took too long"); });
  limit_->Start(layer_.handshake_max_ms_);
}

void TlsStream::Resume() {
  const FromLoop from_loop(*this);
  wire_.SendHeld();
  if (state_ == State::kFailed) return Break(failure_);
  if (state_ == State::kHandshake) Handshake();
  WriteOn();
  Deliver();
}

// Events from the underlying stream

void TlsStream::Received(size_t size_bytes) {
  const FromLoop from_loop(*this);
  const bool is_first = !std::exchange(has_input_, true);
  wire_.Offer({layer_.received_.data(), size_bytes});
  if (state_ == State::kUndecided) Decide(layer_.received_[0]);
  if (state_ == State::kHandshake && is_first && !between_nodes_)
    is_queued_ = !layer_.AdmitHandshake(*this);
  if (state_ == State::kHandshake && !is_queued_) Handshake();
  Deliver();
}

void TlsStream::Ended() {
  const FromLoop from_loop(*this);
  if (ended_) return;
  if (!has_input_)
    return Break("the peer closed the connection before the TLS handshake", Code::kClosed);
  if (state_ == State::kHandshake)
    return Break("the peer closed the connection during the TLS handshake");
  if (state_ != State::kOpen || between_nodes_)
    return Break("the connection was closed without a TLS close_notify");
  ended_ = ended_bare_ = true;
  events_->Ended();
}

void TlsStream::Broken() {
  const FromLoop from_loop(*this);
  Break("the connection broke");
}

void TlsStream::Written() {
  const FromLoop from_loop(*this);
  wire_.Flush();
  WriteOn();
}

// Reading and decrypting

void TlsStream::Decide(char first) {
  if (first == SSL3_RT_HANDSHAKE) return BeginHandshake();
  tls_.reset();
  Open({.is_clear = true});
}

void TlsStream::Handshake() {
  wire_.set_holds(true);
  const Result<std::optional<TlsPeer>> peer = tls_->Handshake();
  wire_.set_holds(false);
  // If a request arrived with the end of the handshake, the last handshake message (a server's
  // session ticket) waits one iteration for the reply.
  if (peer && peer->has_value() && wire_.has_input())
    layer_.Later(*this);
  else
    wire_.SendHeld();
  if (!peer) return Break(peer.error().message, peer.error().code);
  if (peer->has_value()) Open(**peer);
}

void TlsStream::Open(const TlsPeer& peer) {
  state_ = State::kOpen;
  limit_.reset();
  if (const TlsLayer::Done done = std::exchange(done_, nullptr)) done(peer);
  WriteOn();
}

/// Decrypts buffered input and delivers it for as long as the consumer is reading.
void TlsStream::Deliver() {
  while (state_ == State::kOpen && reading_ && !ended_ && has_input()) {
    const std::span<char> space = events_->ReadSpace();
    if (space.empty() || state_ != State::kOpen) return;
    const size_t size_bytes = Decrypt(space);
    if (size_bytes == 0) return;
    events_->Received(size_bytes);
  }
}

/// Decrypts the next record into `space` and returns its size: 0 if the record is incomplete or
/// empty, or the stream has ended or is broken. Later records are read in the next iteration.
size_t TlsStream::Decrypt(std::span<char> space) {
  if (!tls_) return wire_.Take(space);
  layer_.CountRead(*this);
  const Result<TlsConnection::Taken> taken = tls_->Read(space);
  if (wire_.output_bytes() > 0) wire_.Flush();  // Send any TLS protocol output, such as an alert.
  if (!taken) {
    if (between_nodes_)
      Log(LogLevel::kWarning, "TLS error on the connection with {}: {}", info().peer,
          taken.error().message);
    Break(taken.error().message);
    return 0;
  }
  if (taken->ended) {
    ended_ = true;
    events_->Ended();
  }
  return taken->size_bytes;
}

void TlsStream::StartReading() {
  reading_ = true;
  if (!from_loop_) SetPlainReading();
}

void TlsStream::StopReading() {
  reading_ = false;
  if (!from_loop_) SetPlainReading();
}

/// Pauses reading from the socket while buffered input is waiting to be consumed.
void TlsStream::SetPlainReading() {
  const bool wanted = state_ == State::kOpen && reading_ && !ended_;
  const bool waiting = wanted && has_input();
  if (waiting) layer_.Later(*this);
  const bool taken = wire_.output_bytes() <= kUnsentMax;
  const bool reading = (opening() && !is_queued_) || (wanted && !waiting && taken);
  if (reading == std::exchange(plain_reading_, reading)) return;
  if (reading)
    wire_.plain().StartReading();
  else
    wire_.plain().StopReading();
}

// Encrypting and writing

bool TlsStream::Encrypt(std::string_view bytes) {
  if (!tls_) wire_.Put(bytes);
  const Result<void> written = tls_ ? tls_->Write(bytes) : Result<void>();
  if (!written) {
    state_ = State::kFailed;
    failure_ = written.error().message;
    layer_.Later(*this);
  }
  wire_.Flush();
  return written.has_value();
}

/// Only fully sent TLS records count as written. If the socket accepts part of a record, the rest
/// is buffered, and that record's plaintext is skipped when the caller retries the same bytes.
size_t TlsStream::TryWrite(std::string_view bytes) {
  if (state_ != State::kOpen || writing_ || wire_.busy()) return 0;
  size_t taken = std::min(ahead_bytes_, bytes.size());
  ahead_bytes_ -= taken;
  while (taken < bytes.size()) {
    const std::string_view record = bytes.substr(taken, kRecordBytes);
    if (!Encrypt(record)) break;
    if (wire_.busy()) {
      ahead_bytes_ = record.size();
      break;
    }
    taken += record.size();
  }
  return taken;
}

void TlsStream::Write(std::string bytes, size_t from) {
  CHECK(!writing_ && from < bytes.size());
  if (!opening() && state_ != State::kOpen) return;
  const size_t ahead = std::min(ahead_bytes_, bytes.size() - from);
  ahead_bytes_ -= ahead;
  writing_ = true;
  write_ = std::move(bytes);
  encrypted_bytes_ = from + ahead;
  if (state_ != State::kOpen || wire_.busy()) return;
  if (encrypted_bytes_ < write_.size())
    EncryptPart();
  else
    layer_.Later(*this);
}

/// Encrypts the next part of the pending Write. The plain stream reports when it is sent.
void TlsStream::EncryptPart() {
  const std::string_view part = std::string_view(write_).substr(encrypted_bytes_, kPartBytes);
  wire_.Gather(part.size());
  if (!Encrypt(part)) return;
  encrypted_bytes_ += part.size();
  if (encrypted_bytes_ < write_.size()) return;
  std::string().swap(write_);
  encrypted_bytes_ = 0;
}

/// Continues the pending Write, or reports its completion.
void TlsStream::WriteOn() {
  if (state_ != State::kOpen || !writing_ || wire_.busy()) return;
  if (encrypted_bytes_ < write_.size()) return EncryptPart();
  std::string().swap(write_);
  encrypted_bytes_ = 0;
  writing_ = false;
  if (events_ != nullptr) events_->Written();
}

size_t TlsStream::Unwritten() const {
  if (!writing_) return 0;
  return std::max<size_t>(write_.size() - encrypted_bytes_ + wire_.unwritten_bytes(), 1);
}

// Errors and shutdown

/// Fails the stream. Passes `reason` to a pending handshake callback, or otherwise logs it.
void TlsStream::Break(const std::string& reason, Code code) {
  if (state_ == State::kBroken || state_ == State::kClosed) return;
  failure_ = reason;
  if (!from_loop_) {
    state_ = State::kFailed;
    return layer_.Later(*this);
  }
  state_ = State::kBroken;
  std::string().swap(write_);
  encrypted_bytes_ = 0;
  writing_ = false;
  if (const TlsLayer::Done done = std::exchange(done_, nullptr))
    done(Fail(code, reason));
  else
    Log(LogLevel::kVerbose, "TLS error on the connection with {}: {}", info().peer, reason);
  if (state_ == State::kBroken && events_ != nullptr) events_->Broken();
}

void TlsStream::Close() {
  // Send close_notify only if all data was sent, so that the peer can detect truncation.
  const bool whole = state_ == State::kOpen && !writing_ && ahead_bytes_ == 0 && !wire_.busy();
  // A peer that closed without close_notify is almost always gone, and would answer with a reset.
  if (tls_ && whole && !ended_bare_) tls_->End();
  state_ = State::kClosed;
  layer_.Forget(*this);
  wire_.Close();
  if (!from_loop_) delete this;
}

}  // namespace cloakroom
