#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/link.h"
#include "client/session_client.h"
#include "store/base/result_type.h"
#include "store/base/time.h"

// Typed calls of ID.*, USER.* and FRIEND.*. Each client borrows a Link, such as that of a
// SessionClient; the Link must stay where it is while the client is used. Each call is one round
// trip, has the errors of SessionClient's calls, and can be repeated after any of them.

namespace cloakroom {
inline namespace client_library {

struct IdRange {
  int64_t first = 0;
  int64_t last = 0;  // belongs to the range
};

class IdClient {
 public:
  explicit IdClient(Link& link) : link_(&link) {}

  /// The next value of a sequence, which begins with 1. It is greater than `above`.
  [[nodiscard]] Result<int64_t> Next(std::string_view sequence,
                                     std::optional<int64_t> above = std::nullopt);
  /// The next `count` values of a sequence, 1 to 1,000,000.
  [[nodiscard]] Result<IdRange> Block(std::string_view sequence, uint32_t count);
  /// A UUID of version 7.
  [[nodiscard]] Result<std::string> Uuid();
  /// `count` UUIDs in rising order, 1 to 10,000.
  [[nodiscard]] Result<std::vector<std::string>> Uuids(uint32_t count);

 private:
  Link* link_;
};

/// Where a page of a list begins, and about how long it is.
struct PageOptions {
  std::string cursor = "0";
  uint32_t count = 100;
};

struct UserView {
  std::string id;
  uint64_t version = 0;
  NamedValues fields;  // ordered by name
  TimeMs at = 0;       // when it was read, for CreateOptions::auth_at; 0 in a UserPage
};

struct UserPage {
  std::string cursor;  // "0" after the last page
  std::vector<UserView> users;
};

struct UserSetOptions {
  std::optional<uint64_t> if_version{};  // fails if the user has another version
  std::vector<std::string> remove{};
  NamedValues fields{};
};

/// Why the user table has refused a write. The code of such an Error is kVerbatim.
struct UserRefusal {
  enum class Kind : uint8_t {
    kExists,  // another user has the id
    kNoUser,  // no user has the id
    kTaken,   // the user `holder` has the value of the unique `field`
  };

  Kind kind = Kind::kExists;
  std::string field{};
  std::string holder{};
  friend bool operator==(const UserRefusal&, const UserRefusal&) = default;

  /// nullopt: the error is another one.
  ///   written  the fields of the write; needed only if their names contain spaces
  [[nodiscard]] static std::optional<UserRefusal> Of(const Error& error,
                                                     const NamedValues& written = {});
};

/// A read returns the fields that `names` lists, and all if it is empty.
class UserClient {
 public:
  explicit UserClient(Link& link) : link_(&link) {}

  /// Creates a user with at least one field. UserRefusal: kExists, kTaken.
  [[nodiscard]] Result<void> Create(std::string_view ns, std::string_view id,
                                    const NamedValues& fields);
  /// nullopt if there is no such user.
  [[nodiscard]] Result<std::optional<UserView>> Get(std::string_view ns, std::string_view id,
                                                    const std::vector<std::string>& names = {});
  /// Reads the user who has `value` in a unique `field`. nullopt if nobody has.
  [[nodiscard]] Result<std::optional<UserView>> Find(std::string_view ns, std::string_view field,
                                                     std::string_view value,
                                                     const std::vector<std::string>& names = {});
  /// Removes and sets fields, all or none. Returns the new version. UserRefusal: kNoUser, kTaken.
  [[nodiscard]] Result<uint64_t> Set(std::string_view ns, std::string_view id,
                                     const UserSetOptions& options);
  /// Deletes a user and ends the user's sessions, but no friendships. False: there was no row.
  [[nodiscard]] Result<bool> Delete(std::string_view ns, std::string_view id);
  /// Lists users in no order. A page before the last may be empty.
  [[nodiscard]] Result<UserPage> Scan(std::string_view ns, const PageOptions& page = {},
                                      const std::vector<std::string>& names = {});
  /// As Scan, but only users of whom any field in `patterns` matches its glob.
  [[nodiscard]] Result<UserPage> Search(std::string_view ns, const NamedValues& patterns,
                                        const PageOptions& page = {},
                                        const std::vector<std::string>& names = {});
  [[nodiscard]] Result<int64_t> Count(std::string_view ns);
  /// Writes the index entries of a user's unique values again. UserRefusal: kNoUser, kTaken.
  [[nodiscard]] Result<void> Repair(std::string_view ns, std::string_view id);

 private:
  Link* link_;
};

/// What a user is to another. kSent: the user has asked the other; kReceived: the reverse.
enum class Relation : uint8_t { kNone, kFriends, kSent, kReceived };

struct FriendAddOptions {
  bool ask = false;               // only a request, unless the other one has asked too
  bool only_new = false;          // changes nothing unless the relation is kNone
  std::optional<TimeMs> since{};  // nullopt: now
};

struct ListedFriend {
  std::string user;
  TimeMs since = 0;
};

struct FriendListPage {
  std::string cursor;  // "0" after the last page
  std::vector<ListedFriend> friends;
};

struct FriendCounts {
  int64_t friends = 0;
  int64_t sent = 0;
  int64_t received = 0;
};

struct FriendScanPage {
  std::string cursor;  // "0" after the last page
  std::vector<std::string> users;
};

/// Each Relation is that of `user` to the other one.
class FriendClient {
 public:
  explicit FriendClient(Link& link) : link_(&link) {}

  /// Returns the new relation, or nullopt if nothing has changed.
  [[nodiscard]] Result<std::optional<Relation>> Add(std::string_view ns, std::string_view user,
                                                    std::string_view other,
                                                    const FriendAddOptions& options = {});
  /// Ends a friendship or a request. Returns the relation that there was.
  [[nodiscard]] Result<Relation> Remove(std::string_view ns, std::string_view user,
                                        std::string_view other);
  /// The relation to each of `others`, in their order.
  [[nodiscard]] Result<std::vector<Relation>> Check(std::string_view ns, std::string_view user,
                                                    std::span<const std::string> others);
  /// Lists those to whom the user has a `relation` other than kNone, the newest first.
  [[nodiscard]] Result<FriendListPage> List(std::string_view ns, std::string_view user,
                                            Relation relation = Relation::kFriends,
                                            const PageOptions& page = {});
  [[nodiscard]] Result<FriendCounts> Count(std::string_view ns, std::string_view user);
  /// Ends up to 1000 friendships and requests of the user. Returns how many are left.
  [[nodiscard]] Result<int64_t> Clear(std::string_view ns, std::string_view user);
  /// Lists the users who have friends or requests, some of them more than once.
  [[nodiscard]] Result<FriendScanPage> Scan(std::string_view ns, const PageOptions& page = {});
  /// Makes the two rows of a pair agree.
  [[nodiscard]] Result<void> Repair(std::string_view ns, std::string_view user,
                                    std::string_view other);

 private:
  Link* link_;
};

}  // namespace client_library
}  // namespace cloakroom
