#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/cluster/logins/user_message.h"
#include "store/cluster/rpc/remote_calls.h"
#include "store/operations/sessions/session.h"
#include "store/rows/pending_eviction.h"

namespace cloakroom {

/// The evictions that follow a login.
struct Evictions {
  /// The handles of the evicted sessions, least recently seen first. No value: still running.
  std::optional<Result<std::vector<SessionHandle>>> outcome;
};

/// Checks a login against its user's state in other shards: a block, the last REVOKE ALL, and the
/// sessions that count towards the session limit. Any evictions run after the login has succeeded.
class UserChecks {
 public:
  /// How long a login keeps the lock, or its place in the queue, without asking again.
  static constexpr int64_t kLockUs = 1'000'000;

  struct Request {
    std::string ns;
    std::string user;
    std::optional<TimeMs> auth_wall{};  // AUTHAT as the client's wall-clock time
    std::optional<TimeMs> auth_at{};    // AUTHAGE as this shard's store time
    SessionCap cap{};                   // the session limit across all shards
    /// The session being rotated, which is counted but never evicted. No value: a session is added.
    std::optional<SessionHandle> self{};
    std::optional<SessionKey> old_token{};  // the token that Resolve looks up
    Actor actor{};
    friend bool operator==(const Request&, const Request&) = default;
  };

  explicit UserChecks(ShardRpc& rpc);

  void OnTopologyChanged();
  /// Called when this node stops being the primary.
  void Stop();
  /// Ends the running checks, and wakes their clients. Evictions continue.
  void EndChecks();

  /// Starts or polls the check of a client's login. On success, the caller must perform or start
  /// the login in the same command.
  ///   returns  no value: the check is running, and wakes the client when it ends
  ///   errors   kBlocked, kRevoked, kSessionLimit; PARTIAL: a shard is unreachable
  [[nodiscard]] std::optional<Result<void>> Check(uint64_t client, const Request& request);
  /// Whether the client's successful check has found that the login needs evictions.
  [[nodiscard]] bool NeedsEvictions(uint64_t client) const;
  /// The sessions that the client's login would evict, least recently seen first.
  ///   precondition  NeedsEvictions
  [[nodiscard]] const std::vector<SessionHandle>& Victims(uint64_t client) const {
    return jobs_.at(client).evicted;
  }
  /// The row to log with the client's login.
  ///   precondition  NeedsEvictions
  [[nodiscard]] PendingEviction PendingEvictionOf(uint64_t client) const;
  /// Returns the new session's handle or the login's error. No value: not known yet.
  using LoginOutcome = std::function<std::optional<Result<SessionHandle>>()>;
  /// Ends the client's check. If the login succeeds, its evictions follow, even without the client.
  ///   row           the key of the login's PendingEviction, which is deleted after the evictions
  ///   precondition  NeedsEvictions
  [[nodiscard]] std::shared_ptr<const Evictions> EvictAfter(uint64_t client, RowKey row,
                                                            LoginOutcome login);
  /// Restarts, at most once a second, the evictions that a failover or a timeout has interrupted.
  ///   is_parked  whether the login of a token may still be undone
  void ResumeEvictions(FunctionRef<bool(const SessionKey& token)> is_parked);
  /// Whether a login of `user` is waiting for its evictions.
  [[nodiscard]] bool IsEvicting(std::string_view ns, std::string_view user) const;

  /// Asks other shards whether `token` is an old token with a successor. End must follow.
  ///   returns  the successor's key, or else `token`. No value: the client is woken later
  ///   errors   PARTIAL: a shard is unreachable
  [[nodiscard]] std::optional<Result<SessionKey>> Resolve(uint64_t client, std::string_view user,
                                                          const SessionKey& token);
  /// Ends the check of a client, if it has one.
  void End(uint64_t client);
  /// Makes the logins of `user` that are being checked start over, because a block may be newer
  /// than their answers.
  void Recheck(std::string_view ns, std::string_view user);

  /// Called when this shard answers `count`. Restarts the user's other local logins that have begun
  /// counting, because they have lost the lock and the answer does not include them.
  void RestartRivals(NodeId from, const UserMessage& count);
  /// Starts the evictions of successful logins, and ends checks that are no longer needed.
  void Step();

 private:
  struct Counted {
    TimeMs seen_wall;  // the session's last use, by this node's clock
    SessionHandle handle;
    ShardId shard;
  };
  struct Job {
    uint64_t client = 0;  // the client id, or an unused id after EvictAfter
    uint64_t number = 0;  // identifies the holder of the lock
    Request request;
    int64_t until_us = 0;
    /// The victims, except those that a shard reports it did not end. A restarted round loses its
    /// answers, but the next count shows which sessions remain.
    std::vector<SessionHandle> evicted{};
    std::optional<SessionKey> resolved{};    // the successor that Resolve has found
    LoginOutcome login{};                    // set between EvictAfter and the end of the login
    std::shared_ptr<Evictions> evictions{};  // receives the result of EvictAfter
    RowKey row{};                            // with `evictions`: the key of the PendingEviction
    /// If set, the job evicts no other sessions. For a resumed job, later logins may have had a
    /// higher limit. Under kReject, these are the timed-out devices that made way for the login.
    std::optional<std::vector<SessionHandle>> only_victims{};
    bool is_resumed = false;  // ResumeEvictions has started the job
    // The current round of counting or evicting.
    std::set<ShardId> waiting{};  // shards that have not answered
    TimeMs asked_wall = 0;
    int64_t asked_us = 0;
    uint64_t count = 0;
    std::vector<Counted> counted{};  // when evicting: the victims whose shards have not answered
    bool lists_timed_out = false;    // `counted` has only timed-out devices
    bool counts_again = false;       // another count must follow this round
    std::optional<Result<void>> outcome{};
    int64_t settled_us = 0;
    bool is_outdated = false;  // another login has counted since this check finished
  };
  using OnAnswer = CallStatus (UserChecks::*)(Job& job, const UserAnswer& answer);

  [[nodiscard]] UserMessage MessageOf(const Job& job, UserMessage::Operation operation) const;
  void Call(Job& job, ShardId shard, UserMessage message, OnAnswer on_answer);
  void CancelRound(Job& job);
  void AskToResolve(Job& job, const SessionKey& token);
  CallStatus OnResolved(Job& job, const UserAnswer& answer);
  void Lock(Job& job);
  CallStatus OnLocked(Job& job, const UserAnswer& answer);
  void Count(Job& job, TimeMs delay_ms = 0);
  CallStatus OnCounted(Job& job, const UserAnswer& answer);
  void Decide(Job& job);
  void Evict(Job& job);
  CallStatus OnEvicted(Job& job, const UserAnswer& answer);
  void Settle(Job& job, Result<void> outcome);
  void DeletePending(const RowKey& row);

  ShardRpc& rpc_;
  uint64_t owners_ = 0;                // the OwnersNumber of the newest topology
  std::map<ShardId, uint32_t> slots_;  // one slot of each shard, by which calls address it
  std::map<uint64_t, Job> jobs_;       // running checks, by client id
  uint64_t last_ = 0;
  int64_t next_resume_us_ = 0;
};

}  // namespace cloakroom
