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

/// The Redis Cluster, or the single Redis, as its clients see it. It is only read.
class Source {
 public:
  /// The place of a primary in its replication stream.
  struct Offset {
    std::string history;
    uint64_t bytes = 0;
  };
  struct Value {
    bool exists = false;
    int64_t expiry_ms = 0;     // as RESTORE takes it; see absolute()
    std::string_view payload;  // of DUMP
  };
  using Visit = FunctionRef<Result<void>(size_t index, const Value& value)>;

  /// `endpoint` is that of any node.
  explicit Source(const Endpoint& endpoint);

  /// Finds out what kind of server it is. `target_ms` is the wall clock of the target.
  [[nodiscard]] Result<void> Greet(TimeMs target_ms);
  /// Asks one node after the other, until one tells who owns the slots.
  [[nodiscard]] Result<void> Discover();
  /// Drops all connections, because replies may be left in them.
  void Close();

  [[nodiscard]] const std::vector<PeerAddress>& primaries() const { return primaries_; }
  /// Names by which a later run recognizes the source: the ids of its nodes, or its one address.
  [[nodiscard]] const std::vector<std::string>& ids() const { return ids_; }
  /// Whether expiries are unix times. Otherwise they are the time that is left.
  [[nodiscard]] bool absolute() const { return absolute_; }

  ///   errors  kUnavailable  it is a primary no longer
  [[nodiscard]] Result<Offset> OffsetOf(const PeerAddress& primary);
  /// How many keys each database of a primary has.
  [[nodiscard]] Result<std::map<uint32_t, uint64_t>> SizesOf(const PeerAddress& primary);
  /// A step of SCAN. Returns the next cursor.
  [[nodiscard]] Result<std::string> Scan(const PeerAddress& primary, uint32_t db,
                                         std::string_view cursor, std::vector<std::string>& keys);
  /// Visits the present value of each key, wherever that is. Holds one value at a time.
  [[nodiscard]] Result<void> Fetch(uint32_t db, std::span<const std::string> keys,
                                   bool with_payloads, Visit visit);

 private:
  struct Question {
    size_t index;
    Peer* node;
    bool asking;  // the slot is moving to that node
  };

  [[nodiscard]] Peer& PeerAt(const PeerAddress& address);
  [[nodiscard]] Result<void> DiscoverAt(const PeerAddress& address);
  [[nodiscard]] Result<void> TakeAnswer(const Question& question, bool with_payload, Visit visit,
                                        std::vector<Question>& again);

  const Endpoint endpoint_;
  bool is_cluster_ = false;
  bool absolute_ = false;
  std::map<std::pair<std::string, uint16_t>, Peer> peers_;
  std::vector<PeerAddress> known_;  // all nodes; the first is asked first
  std::vector<PeerAddress> primaries_;
  std::vector<std::string> ids_;
  std::vector<Peer*> owners_;  // of each slot
};

}  // namespace cloakroom::copy_in
