#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/uv/uv_loop.h"

namespace cloakroom {

/// Socket addresses without a port.
using HostAddresses = std::vector<sockaddr_storage>;

/// Parses a numeric IP address. Returns nullopt if `host` is a name.
[[nodiscard]] std::optional<sockaddr_storage> NumericAddress(const std::string& host);
[[nodiscard]] sockaddr_storage WithPort(sockaddr_storage address, uint16_t port);

/// Resolves `host`, blocking for as long as the system's resolver takes.
///   errors  kUnavailable  with the system's message
[[nodiscard]] Result<HostAddresses> LookUpNow(const std::string& host);

/// Resolves names in the background. The system's resolver cannot be cancelled, so each lookup gets
/// its own thread and never delays other lookups, disk I/O or process exit.
class UvResolver {
 public:
  using LookUp = Result<HostAddresses> (*)(const std::string& host);
  using Done = std::function<void(const Result<HostAddresses>& found)>;

  /// The maximum number of concurrent lookups per name.
  static constexpr size_t kLookupsMax = 4;

  /// Requests for the same name share a running lookup. Since a hung name may have recovered,
  /// another lookup starts once the newest is older than `again_ms` times the number running.
  explicit UvResolver(UvLoop& loop, LookUp look_up = LookUpNow, uint64_t again_ms = 1000)
      : loop_(loop), look_up_(look_up), again_ms_(again_ms) {}
  ~UvResolver();
  UvResolver(const UvResolver&) = delete;
  UvResolver& operator=(const UvResolver&) = delete;

  /// Calls `done` once, from the loop and never within this call.
  ///   returns  a ticket for Cancel, never 0
  ///   errors   kUnavailable  the thread could not be created
  [[nodiscard]] Result<uint64_t> Resolve(const std::string& host, Done done);
  /// Ensures that the request's `done` is not called.
  void Cancel(uint64_t ticket) { waiting_.erase(ticket); }

  /// Rotates the addresses of `host` so that the last one used comes last. A reconnecting caller
  /// thus skips a peer that accepts connections but is frozen or is the wrong one.
  [[nodiscard]] HostAddresses RoundRobin(const std::string& host, HostAddresses found) const;
  /// Records that `tried[winner]` connected and the addresses before it did not.
  void RecordUsed(const std::string& host, const HostAddresses& tried, size_t winner);
  /// How long to try `address` before also trying the next one. An address that was dead last time
  /// gets a very short head start, but still wins if it has recovered.
  [[nodiscard]] TimeMs HeadStartMs(const std::string& host, const sockaddr_storage& address) const;

 private:
  struct Lookup;
  struct Waiting {
    std::string host;
    Done done;
  };
  struct Used {
    sockaddr_storage last;
    HostAddresses dead;
  };
  [[nodiscard]] Result<void> Begin(const std::string& host);
  void Ended(Lookup& lookup);

  UvLoop& loop_;
  const LookUp look_up_;
  const uint64_t again_ms_;
  std::multimap<std::string, Lookup*> running_;  // per name, oldest first
  std::map<uint64_t, Waiting> waiting_;          // by ticket
  uint64_t tickets_ = 0;
  std::map<std::string, Used> used_;
};

}  // namespace cloakroom
