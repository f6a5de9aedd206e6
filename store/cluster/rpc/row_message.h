#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/rows/friendship.h"
#include "store/rows/row_key.h"

namespace cloakroom {

// Messages about rows and renames. store/cluster/rows/PROTOCOL.md has the rules and the bytes.

/// Names a request among those of its sender.
struct RowStamp {
  uint64_t version = 0;  // of the sender's topology
  uint64_t number = 0;   // rises as long as the sender's process runs

  friend bool operator==(const RowStamp&, const RowStamp&) = default;
};

/// A value that RENAME, COPY or SMOVE sends to a key of another shard.
struct ValueOffer {
  /// How large `ops` and the two keys may be together: a value of 2 MB, and usual names.
  static constexpr size_t kBytesMax = 2'010'000;

  enum class Way : uint8_t {
    kRename = 0,
    kCopy = 1,
    kMember = 2,  // the target is a set, and gets one member more
  };
  Way way{};
  bool replaces = false;  // a value at the target gives way
  bool waits = false;     // it is repeated while the target is locked, instead of being refused
  uint32_t db = 0;        // of the target
  std::string key{};      // the target
  TimeMs now = 0;         // the sender's store time, to which the deadlines in `ops` belong
  TimeMs wall = 0;        // the sender's wall clock at `now`
  /// Make the value under any name. kMember: empty if the source lacks the member.
  std::string ops{};

  friend bool operator==(const ValueOffer&, const ValueOffer&) = default;
};

struct RowRequest {
  enum class Verb : uint8_t {
    // `other` is the key of an index entry.
    kClaim = 1,    // have it name the user, unless it names another one
    kRelease = 2,  // delete it if it names the user
    kLookUp = 3,   // tell the user's row if that has the value, or else free the entry
    // `other` is a user.
    kPutRow = 4,       // set the user's row of the pair, whose home is that of the other
    kRemovePair = 5,   // end the pair, whose home is that of the user
    kIsDelivered = 6,  // tell when that pair has no outbox entry
    // `other` is the key of a receipt, and there is no namespace or user.
    kTakeValue = 7,    // store `offer` and the receipt, unless that exists
    kHasReceipt = 8,   // tell whether it exists. No earlier offer is taken from now on
    kDropReceipt = 9,  // delete it
  };

  Verb verb{};
  std::string ns{};
  std::string user{};
  std::string other{};
  FriendRow row{};  // kPutRow
  RowStamp stamp{};
  ValueOffer offer{};  // kTakeValue

  [[nodiscard]] static RowRequest Of(Verb verb, const RowName& name) {
    return {verb, std::string(name.ns), std::string(name.user), std::string(name.rest)};
  }
  [[nodiscard]] RowName name() const { return {ns, user, other}; }
  /// The slot whose owner executes the request.
  [[nodiscard]] uint32_t slot() const;
  [[nodiscard]] bool is_of_value() const { return verb >= Verb::kTakeValue; }
  /// Whether it may be executed in any order, and however late.
  [[nodiscard]] bool only_asks() const {
    return verb == Verb::kLookUp || verb == Verb::kIsDelivered;
  }

  friend bool operator==(const RowRequest&, const RowRequest&) = default;
};

struct RowAnswer {
  enum class Verdict : uint8_t {
    kDone = 0,     // for kLookUp, `text` is the row
    kLater = 1,    // ask again soon
    kFull = 2,     // the shard has no memory for it
    kTaken = 3,    // kClaim: the entry names the user `text`. kTakeValue: the target exists
    kLacks = 4,    // kLookUp: the user does not have the value. Of values: there is no receipt
    kRefused = 5,  // kTakeValue: `text` is the error for the client
    kLocked = 6,   // kTakeValue: the target's own value is on its way
    // These are never sent.
    kSilent = 7,  // no answer has come in time
    kUnsent = 8,  // nor has any request left
  };

  Verdict verdict{};
  std::string text{};
  TimeMs wall = 0;   // kLookUp: when the row was read
  RowStamp stamp{};  // that of the request

  friend bool operator==(const RowAnswer&, const RowAnswer&) = default;
};

/// A message is any number of encoded requests, or of answers.
[[nodiscard]] std::string Encode(const RowRequest& request);
[[nodiscard]] std::string Encode(const RowAnswer& answer);
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<std::vector<RowRequest>> DecodeRowRequests(std::string_view bytes);
[[nodiscard]] Result<std::vector<RowAnswer>> DecodeRowAnswers(std::string_view bytes);

}  // namespace cloakroom
