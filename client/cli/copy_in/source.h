#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/copy_in/peer.h"
#include "store/base/function_ref.h"
#include "store/env/network.h"

namespace cloakroom::copy_in {

/// A read-only client of the source, which is a Redis Cluster or a standalone Redis.
class Source {
 public:
  /// A position in a primary's replication stream.
  struct Offset {
    std::string history;
    uint64_t bytes = 0;
  };
  struct Value {
    bool exists = false;
    int64_t expiry_ms = 0;     // the TTL argument of RESTORE; see absolute()
    std::string_view payload;  // the reply to DUMP
  };
  using Visit = FunctionRef<Result<void>(size_t index, const Value& value)>;

  /// `endpoint` may be any node of the source.
  explicit Source(const Endpoint& endpoint);

  /// Detects the kind of server. `target_ms` is the target's wall-clock time.
  [[nodiscard]] Result<void> Greet(TimeMs target_ms);
  /// Queries the nodes one by one until one reports the slot owners.
  [[nodiscard]] Result<void> Discover();
  /// Closes all connections, because they may hold unread replies.
  void Close();

  [[nodiscard]] const std::vector<PeerAddress>& primaries() const { return primaries_; }
  /// Identifies the source across runs: its node ids, or a standalone server's address.
  [[nodiscard]] const std::vector<std::string>& ids() const { return ids_; }
  /// Whether expiry times are Unix times rather than TTLs.
  [[nodiscard]] bool absolute() const { return absolute_; }

  /// Returns a primary's replication offset. Fails with kUnavailable if it is no longer a primary.
  [[nodiscard]] Result<Offset> OffsetOf(const PeerAddress& primary);
  /// Returns the number of keys in each of a primary's databases.
  [[nodiscard]] Result<std::map<uint32_t, uint64_t>> SizesOf(const PeerAddress& primary);
  /// Runs one SCAN step and returns the next cursor.
  [[nodiscard]] Result<std::string> Scan(const PeerAddress& primary, uint32_t db,
                                         std::string_view cursor, std::vector<std::string>& keys);
  /// Calls `visit` with each key's current value, following redirects. Holds one value at a time.
  [[nodiscard]] Result<void> Fetch(uint32_t db, std::span<const std::string> keys,
                                   bool with_payloads, Visit visit);

 private:
  struct Question {
    size_t index;
    Peer* node;
    bool asking;  // the slot is migrating to `node`
  };

  [[nodiscard]] Peer& PeerAt(const PeerAddress& address);
  [[nodiscard]] Result<void> DiscoverAt(const PeerAddress& address);
  [[nodiscard]] Result<void> TakeAnswer(const Question& question, bool with_payload, Visit visit,
                                        std::vector<Question>& again);

  const Endpoint endpoint_;
  bool is_cluster_ = false;
  bool absolute_ = false;
  std::map<std::pair<std::string, uint16_t>, Peer> peers_;
  std::vector<PeerAddress> known_;  // all nodes, in the order they are tried
  std::vector<PeerAddress> primaries_;
  std::vector<std::string> ids_;
  std::vector<Peer*> owners_;  // each slot's primary
};

}  // namespace cloakroom::copy_in
