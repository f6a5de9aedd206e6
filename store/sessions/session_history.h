#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_history_op.h"
#include "store/sessions/history_records.h"

namespace cloakroom {

/// Stores the history records of freed sessions, keeping the newest few per user. It does not
/// access sessions. Callbacks receive the bytes of EncodeEnded, which are valid only during the
/// call, and may include expired records that are not swept yet.
class SessionHistory {
 public:
  using Visit = FunctionRef<void(std::string_view record)>;

  /// `seed` keys the hashes of users and tokens.
  explicit SessionHistory(uint64_t seed) : records_(seed) {}

  [[nodiscard]] bool empty() const { return records_.empty(); }
  [[nodiscard]] Table::Memory memory() const { return records_.memory(); }
  /// Approximate memory of the records of one rank.
  [[nodiscard]] size_t bytes(HistoryRank rank) const { return records_.bytes(rank); }
  /// Approximate memory of the records that may be dropped.
  [[nodiscard]] size_t bytes() const {
    return bytes(HistoryRank::kOrdinary) + bytes(HistoryRank::kRevocation);
  }
  /// See HistoryRecords::scattered.
  [[nodiscard]] const auto& scattered() const { return records_.scattered(); }
  /// The earliest expiry time of a record, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const { return records_.FirstToExpire().first; }
  /// The record of `rank` that expires first. Its `until` is 0 if Shorten has erased it.
  [[nodiscard]] std::optional<std::string> First(HistoryRank rank) const;
  /// Whether `ns` has dropped a record to free memory, and would otherwise still have it at `now`.
  [[nodiscard]] bool HasLoss(std::string_view ns, TimeMs now) const;

  void ForEachOfUser(std::string_view ns, std::string_view user, Visit visit) const;
  void ForEachOfToken(const SessionKey& token, Visit visit) const;
  /// Visits some records and returns the next cursor. A scan begins and ends at 0.
  uint64_t Scan(uint64_t cursor, Visit visit) const;
  /// See HistoryRecords::ScanByUser. The records are as stored, without the effect of Shorten.
  uint64_t ScanByUser(uint64_t from, uint64_t end, size_t count,
                      HistoryRecords::VisitAt visit) const {
    return records_.ScanByUser(from, end, count, visit);
  }

  /// Adds a record, which replaces one with the same user and handle, and then calls Trim.
  void Add(std::string_view record, size_t records_max);
  /// Replaces a user's records beyond the newest `records_max` by a gap. O(the user's records).
  void Trim(std::string_view ns, std::string_view user, size_t records_max);
  /// Calls Trim for every user. O(all).
  void TrimAll(FunctionRef<size_t(std::string_view ns)> records_max);
  /// Erases the records of a user, or the one with `handle`.
  void Forget(const SessionForgetOp& op);
  /// Limits the retention of existing records to `history_ms` after their session's end, in the
  /// namespaces that `applies` selects. Readers see the change immediately, and Sweep rewrites
  /// the records later. `applies` is kept until then, and its results must not change.
  void Shorten(TimeMs history_ms, std::function<bool(std::string_view ns)> applies);
  /// Erases expired records and rewrites shortened ones, up to `budget` in total. Returns false
  /// if work remains.
  bool Sweep(TimeMs now, size_t budget);
  /// See Table::Compact.
  bool Compact(size_t budget) { return records_.Compact(budget); }

  /// Passes each current record to `take` once: in StepCapture, or just before it is erased.
  void BeginCapture(std::function<void(std::string_view record)> take);
  /// Emits about `budget` records and deducts them from `budget`. Returns true when done.
  bool StepCapture(size_t& budget);
  void EndCapture() { capture_.reset(); }
  [[nodiscard]] bool captured() const { return capture_.has_value(); }

 private:
  using Number = HistoryRecords::Number;
  struct Shortening {
    Number last = 0;  // the newest record that it affects
    TimeMs history_ms = 0;
    std::function<bool(std::string_view ns)> applies;
  };
  using Shortenings = std::vector<Shortening>;
  struct Capture {
    std::function<void(std::string_view record)> take;
    Number emitted = 0;  // all records up to this one
    Number last = 0;
    Shortenings shortenings;  // as of the start of the capture
  };
  /// A record with `shortenings` applied. Its `until` is 0 if one of them erases it.
  [[nodiscard]] static EndedSession Shortened(Number number, EndedSession record,
                                              const Shortenings& shortenings);
  /// Visits a record with `shortenings` applied, unless one of them erases it.
  void Read(Number number, const Shortenings& shortenings, Visit visit) const;
  /// Applies the shortenings to up to `budget` records. Returns false if work remains.
  bool Rewrite(size_t budget);
  /// Trims `records`, which are all of one user's.
  void TrimRecords(HistoryRecords::Found records, size_t records_max);
  void Erase(Number number);

  HistoryRecords records_;
  Shortenings shortenings_;  // those that are not applied to all records yet, oldest first
  size_t in_pass_ = 0;       // how many of them the current pass of Rewrite completes
  Number rewritten_ = 0;     // the last record that this pass has visited
  std::optional<Capture> capture_;
};

/// Applies a history change (a "cut") to sessions that ended before it but are freed after it.
/// They thus get the same records as on a node that freed them before the change.
class HistoryCuts {
 public:
  struct Cut {
    TimeMs time = 0;        // of the change
    uint64_t serial = 0;    // the newest serial at the change
    TimeMs history_ms = 0;  // how long the records are kept at most
    uint64_t number = 0;    // sequence number, set when the cut is added
  };

  [[nodiscard]] bool empty() const { return newest_.number == 0; }
  /// Adds a cut for all namespaces with this Namespace::policy_id.
  void AddForPolicy(uint32_t policy_id, const Cut& cut);
  /// Gives the cuts of the default policy to a namespace that gets a policy of its own.
  void Inherit(uint32_t ns);
  /// Suppresses the records of a user's sessions that had ended by `time` and `serial`.
  void AddForUser(uint32_t ns, std::string_view user, TimeMs time, uint64_t serial);
  /// Call this when an op sets a deadline. A deadline that is not after the cuts exempts the
  /// session from them, because the session was live when they were added.
  void RecordDeadline(const SessionKey& key, TimeMs deadline);
  /// Call this when a session is removed from memory.
  void RecordRemoved(const SessionKey& key) { exempt_.erase(key); }
  void ForEachExempt(FunctionRef<void(const SessionKey&)> visit) const;
  /// Call this when all sessions that have ended by `now` are freed.
  void RecordSwept(TimeMs now) {
    if (!empty() && newest_.time <= now) *this = {};
  }

  /// The maximum retention of `record`. Reads only its key, user, end time and serial.
  [[nodiscard]] TimeMs LimitMs(uint32_t ns, uint32_t policy_id, const EndedSession& record) const;

 private:
  const Cut& Numbered(Cut cut);

  std::map<uint32_t, std::vector<Cut>> of_policies_;
  std::map<std::pair<uint32_t, std::string>, Cut> of_users_;
  std::map<SessionKey, uint64_t> exempt_;  // from the cuts up to this number
  Cut newest_{0, 0, 0, 0};
};

}  // namespace cloakroom
