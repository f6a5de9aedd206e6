#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/cli/copy_in/source.h"
#include "client/link.h"
#include "redis_compat/migrate/follower_link.h"
#include "store/tls/tls_network.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_network.h"

namespace cloakroom::copy_in {

/// The replication streams of the source's primaries. They are read only within Read and Wait.
class Streams {
 public:
  /// `login` has the user and the password. `changes` gets what the streams say.
  Streams(UvLoop& loop, MigrationTarget& changes, const Endpoint& login, bool refuse_unsupported);
  ~Streams();
  Streams(const Streams&) = delete;
  Streams& operator=(const Streams&) = delete;

  ///   errors  kInvalid  a file cannot be used
  [[nodiscard]] Result<void> UseTls(const TlsOptions& options);
  /// Follows these primaries, and no others. Returns whether it has left one.
  bool Follow(std::span<const PeerAddress> primaries);

  /// Reads what has arrived.
  void Read();
  /// Reads for `span_ms`.
  void Wait(TimeMs span_ms);

  /// The primaries whose streams have begun since the last call, or have begun anew after a gap.
  [[nodiscard]] std::vector<PeerAddress> TakeBegun();
  [[nodiscard]] bool HasReached(const PeerAddress& primary, const Source::Offset& offset) const;
  /// How many primaries have not sent their dumps yet.
  [[nodiscard]] size_t CountWaiting() const;
  /// How many bytes of the dumps under way have been read.
  [[nodiscard]] uint64_t DumpBytes() const;
  ///   errors  kUnavailable  a link is down; kInvalid  it cannot come up
  [[nodiscard]] Result<void> Check() const;

 private:
  struct Followed {
    std::unique_ptr<FollowerLink> link;
    std::string history{};  // as of the last TakeBegun
    uint64_t full_syncs = 0;
  };

  [[nodiscard]] uint64_t ReadBytes() const;

  UvLoop& loop_;
  MigrationTarget& changes_;
  RedisFollower::Options options_;
  UvClock clock_;
  UvNetwork plain_;
  TlsLayer tls_layer_;
  std::optional<TlsContext> tls_;
  TlsNetwork network_;
  std::unique_ptr<Timer> timer_;  // ends Wait
  std::list<Followed> followed_;
};

}  // namespace cloakroom::copy_in
