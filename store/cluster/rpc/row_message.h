#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/rows/friendship.h"
#include "store/rows/row_key.h"

namespace cloakroom {

// Messages about rows and renames. See store/cluster/rows/PROTOCOL.md for the rules and the format.

/// Identifies and orders the requests of one sender.
struct RowStamp {
  uint64_t version = 0;  // of the sender's topology
  uint64_t number = 0;   // increases for the lifetime of the sender's process

  friend bool operator==(const RowStamp&, const RowStamp&) = default;
};

/// A value that RENAME, COPY or SMOVE sends to a key of another shard.
struct ValueOffer {
  /// The limit for `ops` and both keys together. It fits a 2 MB value with ordinary key names.
  static constexpr size_t kBytesMax = 2'010'000;

  enum class Way : uint8_t {
    kRename = 0,
    kCopy = 1,
    kMember = 2,  // adds one member to the target set
  };
  Way way{};
  bool replaces = false;  // overwrite an existing target
  bool waits = false;     // if the target is locked, retry instead of failing
  uint32_t db = 0;        // of the target
  std::string key{};      // the target
  TimeMs now = 0;         // the sender's store time, the base of the expiry times in `ops`
  TimeMs wall = 0;        // the sender's wall clock at `now`
  /// The ops that create the value under any key. kMember: empty if the source lacks the member.
  std::string ops{};

  friend bool operator==(const ValueOffer&, const ValueOffer&) = default;
};

struct RowRequest {
  enum class Operation : uint8_t {
    // `other` is the key of an index entry.
    kClaim = 1,    // point the entry at the user, unless another user has it
    kRelease = 2,  // delete the entry if it points at the user
    kLookUp = 3,   // return the user's row if it has the value; otherwise free the entry
    // `other` is a user.
    kPutRow = 4,       // set the user's row of a pair that the other user's slot owns
    kRemovePair = 5,   // remove a pair that the user's slot owns
    kIsDelivered = 6,  // succeed once that pair has no outbox entry
    // `other` is the key of a receipt, and there is no namespace or user.
    kTakeValue = 7,    // store `offer` and the receipt, unless the receipt exists
    kHasReceipt = 8,   // report whether the receipt exists, and fence earlier offers
    kDropReceipt = 9,  // delete the receipt
  };

  Operation operation{};
  std::string ns{};
  std::string user{};
  std::string other{};
  FriendRow row{};  // kPutRow
  RowStamp stamp{};
  ValueOffer offer{};  // kTakeValue

  [[nodiscard]] static RowRequest Of(Operation kind, const RowName& name) {
    return {kind, std::string(name.ns), std::string(name.user), std::string(name.rest)};
  }
  [[nodiscard]] RowName name() const { return {ns, user, other}; }
  /// The slot whose owner executes the request.
  [[nodiscard]] uint32_t slot() const;
  [[nodiscard]] bool is_of_value() const { return operation >= Operation::kTakeValue; }
  /// Whether the request is a query, which is safe to execute late or out of order.
  [[nodiscard]] bool only_asks() const {
    return operation == Operation::kLookUp || operation == Operation::kIsDelivered;
  }

  friend bool operator==(const RowRequest&, const RowRequest&) = default;
};

struct RowAnswer {
  enum class Verdict : uint8_t {
    kDone = 0,     // for kLookUp, `text` is the row
    kLater = 1,    // retry soon
    kFull = 2,     // the shard is out of memory
    kTaken = 3,    // kClaim: the user `text` has the entry. kTakeValue: the target exists
    kLacks = 4,    // kLookUp: the user lacks the value. Renames: there is no receipt
    kRefused = 5,  // kTakeValue: `text` is the error for the client
    kLocked = 6,   // kTakeValue: the target is the locked source of another rename
    // Local outcomes, which are never sent.
    kTimedOut = 7,  // timed out
    kUnsent = 8,    // kTakeValue: timed out before any request was sent
  };

  Verdict verdict{};
  std::string text{};
  TimeMs wall = 0;   // kLookUp: when the row was read
  RowStamp stamp{};  // copied from the request

  friend bool operator==(const RowAnswer&, const RowAnswer&) = default;
};

/// A message is a concatenation of encoded requests, or of encoded answers.
[[nodiscard]] std::string Encode(const RowRequest& request);
[[nodiscard]] std::string Encode(const RowAnswer& answer);
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<std::vector<RowRequest>> DecodeRowRequests(std::string_view bytes);
[[nodiscard]] Result<std::vector<RowAnswer>> DecodeRowAnswers(std::string_view bytes);

}  // namespace cloakroom
