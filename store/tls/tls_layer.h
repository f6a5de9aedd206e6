#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"

namespace cloakroom {

class TlsStream;

/// The side that initiated the connection is the client.
enum class TlsSide : uint8_t {
  kClient,
  kServer,
  kServerOrClear,  // a server that also accepts plaintext, detected by the first byte
};

/// Adds TLS to the streams of one event loop and holds their shared state. Must outlive them.
class TlsLayer {
 public:
  /// Called once with the result of the handshake.
  ///   errors  kClosed       the peer disconnected without sending anything
  ///           kWrongPass    see IsKeyMismatch
  ///           kUnavailable  any other failure
  using Done = std::function<void(const Result<TlsPeer>& peer)>;

  /// How many handshakes with certificates begin in one iteration. Each takes up to milliseconds,
  /// so thousands at once would stall the loop until the node is taken for dead.
  static constexpr size_t kHandshakesMax = 8;

  /// OpenSSL allocates 17 KB for each record, and wipes all of them after a read. A few busy
  /// connections keep their two buffers instead, until they close.
  static constexpr size_t kBufferKeepersMax = 64;
  static constexpr uint32_t kBusyReads = 100;  // the reads after which a connection counts as busy

  /// AES-GCM is safe for 2^24.5 records per key (RFC 8446, section 5.5), so each end updates its
  /// key after `records_max` records. A handshake fails after `handshake_max_ms`, so that a stalled
  /// peer cannot hold memory forever.
  explicit TlsLayer(Scheduler& scheduler, uint32_t records_max = 1U << 23,
                    TimeMs handshake_max_ms = 10'000);
  ~TlsLayer();
  TlsLayer(const TlsLayer&) = delete;
  TlsLayer& operator=(const TlsLayer&) = delete;

  /// Wraps the newly connected or accepted stream `plain` in TLS. For `host`, see
  /// TlsContext::NewConnection. The result satisfies the Stream contract, and in addition:
  ///
  /// - The handshake starts immediately, even while reading is stopped. Until it completes,
  ///   TryWrite returns 0 and a Write waits.
  /// - `done` is called once, from the loop and before any other event. It may close the stream.
  ///   After an error, whose message is meant for the log, Broken follows.
  /// - EOF without close_notify may be a truncation attack, and is Broken with pre-shared keys.
  ///   With certificates it is Ended: many programs close this way, and their protocols detect
  ///   truncated messages.
  /// - Close sends close_notify, unless bytes are lost or the plain stream would block, in which
  ///   case the peer sees Broken. It is not sent to a peer that closed without close_notify.
  /// - With kServerOrClear, the handshake and its timeout start at the peer's first byte. For a
  ///   plaintext peer, `done` gets a TlsPeer with `is_clear` set.
  [[nodiscard]] StreamPtr Secure(StreamPtr plain, TlsSide side, const TlsContext& context,
                                 Done done, const std::string& host = {});

  [[nodiscard]] size_t buffer_keepers() const { return buffer_keepers_; }

 private:
  friend class TlsStream;

  /// Schedules a call to `stream`'s Resume from the loop.
  void Later(TlsStream& stream);
  /// Whether `stream` may begin its handshake now. If not, it is resumed when it may.
  [[nodiscard]] bool AdmitHandshake(TlsStream& stream);
  /// Lets a busy `stream` keep its buffers, unless too many others do.
  void CountRead(TlsStream& stream);
  void Forget(const TlsStream& stream);
  void ResumeAll();

  Scheduler& scheduler_;
  uint32_t records_max_;
  TimeMs handshake_max_ms_;
  std::unique_ptr<Timer> timer_;
  std::vector<TlsStream*> later_;
  std::vector<TlsStream*> resuming_;     // used by ResumeAll; closed streams become nullptr
  std::deque<TlsStream*> queued_;        // wait to begin their handshakes
  size_t handshakes_ = 0;                // begun since the last ResumeAll
  size_t buffer_keepers_ = 0;            // streams whose connection keeps its buffers
  std::array<char, 64 << 10> received_;  // shared read buffer for encrypted input
};

}  // namespace cloakroom
