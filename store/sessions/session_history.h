#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_history_op.h"

namespace cloakroom {

/// The records of ended sessions that have been freed: the newest few of each user. It knows
/// nothing of sessions. Readers get the bytes of EncodeEnded, also of records whose time has come.
class SessionHistory {
 public:
  static constexpr size_t kUserRecordsMax = 20;
  using Visit = FunctionRef<void(std::string_view record)>;

  [[nodiscard]] bool empty() const { return records_.empty(); }
  /// About how much memory the records take.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  /// How many records are not in the slot of their user, by namespace. None of the numbers is 0.
  [[nodiscard]] const std::map<std::string, size_t>& strays() const { return strays_; }
  /// When the first record is due, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const { return empty() ? kNoDeadline : by_until_.begin()->first; }
  /// The record that is due first. Precondition: there is one.
  [[nodiscard]] EndedSession First() const;

  void ForEachOfUser(std::string_view ns, std::string_view user, Visit visit) const;
  void ForEachOfToken(const SessionKey& token, Visit visit) const;
  /// Visits some records and returns the next cursor. A scan begins and ends at 0.
  uint64_t Scan(uint64_t cursor, Visit visit) const;

  /// Adds a record. It replaces one with the same user and handle. O(log n).
  void Add(std::string record);
  /// Erases the records of a user, or the one with `handle`.
  void Forget(const SessionForgetOp& op);
  /// Has the records of the namespaces for which `applies` is true end `history_ms` after their
  /// sessions at the latest. O(all).
  void Shorten(TimeMs history_ms, FunctionRef<bool(std::string_view ns)> applies);
  /// Erases up to `budget` records that are due at `now`. False: more are due.
  bool Sweep(TimeMs now, size_t budget);

  /// Hands out each record that is there now, once: in StepCapture, or before it is erased.
  void BeginCapture(std::function<void(std::string_view record)> take);
  /// Hands out about `budget` records, and takes their number off `budget`. True: all are done.
  bool StepCapture(size_t& budget);
  void EndCapture() { capture_.reset(); }
  [[nodiscard]] bool captured() const { return capture_.has_value(); }

 private:
  using Number = uint64_t;  // counts the records as they are added, from 1
  using User = std::pair<std::string_view, std::string_view>;  // namespace and name, in a record
  struct Capture {
    std::function<void(std::string_view record)> take;
    Number next = 0;  // those before it are handed out
    Number last = 0;
  };
  /// Adds a record to the indexes, or takes it out of them.
  void Index(Number number, std::string_view bytes, bool adds);
  void Erase(Number number);

  std::map<Number, std::string> records_;
  std::set<std::pair<User, Number>> by_user_;
  std::set<std::pair<SessionKey, Number>> by_token_;
  std::set<std::pair<TimeMs, Number>> by_until_;
  std::map<std::string, size_t> strays_;
  Number last_ = 0;
  size_t bytes_ = 0;
  std::optional<Capture> capture_;
};

}  // namespace cloakroom
