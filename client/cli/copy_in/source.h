#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/copy_in/peer.h"
#include "store/base/function_ref.h"
#include "store/env/network.h"

namespace cloakroom::copy_in {

/// A command that reads one key.
struct Query {
  size_t index;  // identifies the query to its caller
  std::string_view key;
  ArgList args;
  size_t growth = 1;  // how many times larger the reply may be than the value in memory
};
using TakeReply = FunctionRef<Result<void>(size_t index, const redisReply& reply)>;

/// The nodes and databases of the source, which is a Redis Cluster or a standalone Redis.
class Source {
 public:
  /// A position in a primary's replication stream.
  struct Offset {
    std::string history;
    uint64_t bytes = 0;
  };
  struct Databases {
    std::set<uint32_t> used = {0};
    bool is_complete = true;  // false: the account may not select all databases
  };

  /// `endpoint` may be any node of the source.
  explicit Source(const Endpoint& endpoint);

  /// Detects the kind of server. `target_ms` is the target's wall-clock time.
  [[nodiscard]] Result<void> Greet(std::optional<TimeMs> target_ms);
  /// Queries the nodes one by one until one reports the slot owners.
  [[nodiscard]] Result<void> Discover();
  /// Closes all connections, because they may hold unread replies.
  void Close();

  [[nodiscard]] const std::vector<PeerAddress>& primaries() const { return primaries_; }
  /// Identifies the source across runs: its node ids, or a standalone server's address.
  [[nodiscard]] const std::vector<std::string>& ids() const { return ids_; }
  /// How much the source's clock is ahead of the target's, or 0 if that is unknown.
  [[nodiscard]] TimeMs skew_ms() const { return skew_ms_.value_or(0); }
  [[nodiscard]] bool has_same_clock() const;

  /// The connection to a node. It stays valid as long as this object.
  [[nodiscard]] Peer& PeerAt(const PeerAddress& address);
  [[nodiscard]] Peer& OwnerOf(std::string_view key);
  /// The node that a MOVED or ASK reply of `sender` names.
  [[nodiscard]] Result<PeerAddress> RedirectedTo(const redisReply& reply, const Peer& sender) const;

  /// Returns a primary's replication offset. Fails with kUnavailable if it is no longer a primary.
  [[nodiscard]] Result<Offset> OffsetOf(const PeerAddress& primary);
  /// Returns the number of keys in each database, as far as a primary's INFO reports them.
  [[nodiscard]] Result<std::map<uint32_t, uint64_t>> ReportedSizes(const PeerAddress& primary);
  /// Finds a primary's databases that have keys by selecting each, without INFO.
  [[nodiscard]] Result<Databases> ProbeDatabases(const PeerAddress& primary);
  /// Like ReportedSizes, but if INFO lists no database, returns those of ProbeDatabases with 0.
  [[nodiscard]] Result<std::map<uint32_t, uint64_t>> DatabaseSizes(const PeerAddress& primary);
  /// Sends all queries at once to the owners of their keys, following redirects. Passes each reply
  /// for which IsAnswer holds to `take`.
  ///   errors  kNoAuth  another reply was a lasting error. The connections remain usable
  [[nodiscard]] Result<void> Ask(uint32_t db, std::span<const Query> queries, TakeReply take);
  /// Returns how long Ask has waited since the last call, without the network's latency. This is
  /// about the most that the source can have spent on those queries.
  [[nodiscard]] int64_t TakeBusyUs() { return std::exchange(busy_us_, 0); }

 private:
  using AddressKey = std::pair<std::string, uint16_t>;

  [[nodiscard]] Result<void> DiscoverAt(const PeerAddress& address);
  [[nodiscard]] Result<void> AskOwners(uint32_t db, std::span<const Query> queries, TakeReply take);

  const Endpoint endpoint_;
  int64_t busy_us_ = 0;
  int64_t latency_us_ = INT64_MAX;  // of the quickest Ask
  bool is_cluster_ = false;
  std::optional<TimeMs> skew_ms_;
  std::map<AddressKey, Peer> peers_;
  std::map<AddressKey, PeerAddress> aliases_;  // the address in use for a node's other address
  std::vector<PeerAddress> known_;             // all nodes, in the order they are tried
  std::vector<PeerAddress> primaries_;
  std::vector<std::string> ids_;
  std::vector<Peer*> owners_;  // each slot's primary
};

}  // namespace cloakroom::copy_in
