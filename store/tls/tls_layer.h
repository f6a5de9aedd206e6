#pragma once

#include <array>
#include <cstdint>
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

/// The side that has connected is the client.
enum class TlsSide : uint8_t {
  kClient,
  kServer,
  kServerOrClear,  // a server that also serves a client whose first byte is not that of TLS
};

/// The error of a handshake whose peer has left before its first byte.
inline constexpr std::string_view kTlsPeerSaidNothing =
    "the peer closed the connection before the TLS handshake";

/// Puts TLS over the streams of a loop, and keeps what they share. It must outlive them.
class TlsLayer {
 public:
  /// Told once how a handshake has ended.
  using Done = std::function<void(const Result<TlsPeer>& peer)>;

  /// AES-GCM is safe for 2^24.5 records with one key (RFC 8446, section 5.5). So each end replaces
  /// its key after `records_max`.
  ///
  /// A peer that does not finish the handshake would hold its memory for ever. So the stream breaks
  /// after `handshake_max_ms`.
  explicit TlsLayer(Scheduler& scheduler, uint32_t records_max = 1U << 23,
                    TimeMs handshake_max_ms = 10'000);
  ~TlsLayer();
  TlsLayer(const TlsLayer&) = delete;
  TlsLayer& operator=(const TlsLayer&) = delete;

  /// Returns a stream that speaks TLS over `plain`, which has just been connected or accepted.
  /// It keeps all promises of a Stream. In addition:
  ///
  /// - It begins the handshake at once, also while reading is stopped. Until the handshake has
  ///   ended, TryWrite takes nothing, and a Write waits.
  /// - `done` is called once, from the loop and before all other events. After an error, whose
  ///   message is for the log, the event Broken follows. `done` may close the stream.
  /// - If the peer ends the connection without saying so in TLS, somebody else may have cut it.
  ///   Between nodes that share a key, that is Broken. With certificates it is Ended, because many
  ///   programs end so. Their protocols show by themselves whether a message is whole.
  /// - Close tells the peer that this was the end, unless bytes are lost or the plain stream takes
  ///   nothing at that moment. Then the peer gets Broken. A peer that has ended without saying so
  ///   is not told.
  /// - With kServerOrClear, the handshake and its time limit begin with the peer's first byte.
  ///   For a peer without TLS, `done` gets a TlsPeer that says so.
  ///
  /// `host` is that of TlsContext::NewConnection.
  [[nodiscard]] StreamPtr Secure(StreamPtr plain, TlsSide side, const TlsContext& context,
                                 Done done, const std::string& host = {});

 private:
  friend class TlsStream;

  /// Calls Resume of `stream` from the loop, soon.
  void Later(TlsStream& stream);
  void Forget(const TlsStream& stream);
  void ResumeAll();

  Scheduler& scheduler_;
  uint32_t records_max_;
  TimeMs handshake_max_ms_;
  std::unique_ptr<Timer> timer_;
  std::vector<TlsStream*> later_;
  std::vector<TlsStream*> resuming_;     // those of the present ResumeAll; nullptr: closed
  std::array<char, 64 << 10> received_;  // where the plain streams put encrypted bytes
};

}  // namespace cloakroom
