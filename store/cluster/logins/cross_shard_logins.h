#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/cluster/logins/login_message.h"
#include "store/cluster/logins/session_transits.h"
#include "store/cluster/rpc/remote_calls.h"
#include "store/env/random.h"
#include "store/operations/sessions/remote_login.h"
#include "store/rows/pending_eviction.h"

namespace cloakroom {

/// The source side of a SESSION.ROTATE that moves a session to another shard, because that shard
/// owns its user (USER) or its chosen token (TO). Each move is a job, which runs to completion even
/// if the client disconnects. See README.md for the protocol.
class CrossShardLogins {
 public:
  struct Request {
    std::string token{};
    std::string ns{};  // the session's namespace
    std::string user{};
    std::optional<AuthTime> auth_at{};
    std::optional<SessionCap> cap{};
    std::vector<SessionHandle> victims{};       // sessions to evict together with the login
    std::optional<PendingEviction> eviction{};  // logged when the session is parked
    std::string login_key{};
    std::optional<TimeMs> auth_wall{};  // `auth_at` as the client's wall-clock time
    std::string to{};                   // the chosen token; with one, `user` may be empty
    bool is_login = true;
    std::optional<int64_t> if_version{};
    std::optional<int64_t> seen{};
    std::optional<TimeMs> idle_ms{};
    std::optional<TimeMs> abs_ms{};
    std::string merge{};                    // a SessionMergeOp to apply, or empty
    std::vector<std::string> namespaces{};  // the namespaces that Repeat and End may access
    Actor actor{};
  };
  struct Events {
    /// Whether this shard may store a scattered session. See ScatteredNamespaces::Admit.
    std::function<bool(const std::string& setting)> admit;
  };

  CrossShardLogins(ShardRpc& rpc, Random& random, Events events);

  /// Called when this node becomes the primary or the shard gains slots. Scans `slots` for sessions
  /// that the jobs of other nodes have left parked.
  void Begin(const SlotSet& slots);
  /// The store time of the last Begin.
  [[nodiscard]] TimeMs began() const { return began_; }
  /// Fails the jobs of lost slots. The next owner resolves their sessions.
  void OnTopologyChanged();
  /// Called when this node stops being the primary.
  void Stop();

  /// Whether a planned failover may proceed. No other node can compute a running job's token.
  [[nodiscard]] bool HasAllOutcomes() const;

  /// Whether this shard may store a scattered session of `ns`. See ScatteredNamespaces::Admit.
  [[nodiscard]] bool Admit(std::string_view ns, std::string_view prefix = kScatteredSetting) const {
    return events_.admit(NamespaceSetting(prefix, ns));
  }
  /// Whether another shard owns the slot of `name`, which is a chosen token or a user.
  [[nodiscard]] bool IsRemote(std::string_view name) const { return !rpc_.Owns(SlotOf(name)); }
  /// Fails with kTooBig unless the session at `key`, plus `more_bytes`, fits into a message.
  [[nodiscard]] Result<void> CheckSize(const SessionKey& key, size_t more_bytes) const;
  /// Starts a job and returns its number, which is never 0.
  [[nodiscard]] uint64_t Start(Request request);
  /// Starts a job that fetches the result of an earlier rotation to `request.to`, whose old token
  /// points to `next`.
  [[nodiscard]] uint64_t Repeat(Request request, const SessionKey& next);
  /// Starts a job that ends sessions in other shards. The keys come from SuccessorSession.
  [[nodiscard]] uint64_t End(std::vector<SessionKey> successors,
                             std::vector<std::string> namespaces, Actor actor = {});
  /// Starts a job for each entry of TakeReusedElsewhere. Returns the jobs that may end a session.
  std::vector<uint64_t> ReportReuses(const Actor& actor = {});
  /// Whether a ReportReuses job reached the session's shard. No value: the client is woken later.
  [[nodiscard]] std::optional<bool> WasReported(uint64_t number, uint64_t client);
  /// How many sessions an End job has ended. No value: the client is woken later.
  [[nodiscard]] std::optional<Result<size_t>> EndedBy(uint64_t number, uint64_t client);
  /// Finds the job that logs in `token` as `user`, so that a retried command gets the same reply.
  /// The job must be running or from the last minute, and the client must pass `may_use` for its
  /// namespace. With a chosen token `to`, only running jobs match. Returns 0 if there is none.
  [[nodiscard]] uint64_t Find(std::string_view token, std::string_view user, std::string_view to,
                              FunctionRef<bool(std::string_view ns)> may_use) const;
  /// The job's new session, in this shard's store time. No value: the client is woken later.
  ///   errors  those of RotateSession
  [[nodiscard]] std::optional<Result<IssuedSession>> OutcomeOf(uint64_t number, uint64_t client);
  /// For a job that has just returned a session in `slot`: the session's policy if it requires more
  /// in-sync replicas than either shard has, and otherwise nullptr.
  [[nodiscard]] const SessionPolicy* UnmetAckPolicy(uint64_t number, uint32_t slot) const;

  // Sessions in transit. Empty names match all, as in SessionTransits.

  [[nodiscard]] SessionTransits& transits() { return transits_; }
  /// The move of a parked session.
  struct Move {
    uint32_t slot;    // of the destination
    bool is_overdue;  // its own client has stopped waiting
  };
  /// Whether a session of `user`, or one logging in as `user`, is parked here. Another shard may
  /// have it too, so counting or ending sessions must wait. The oldest such job wakes `client`.
  [[nodiscard]] std::optional<Move> IsOutgoing(std::string_view ns, std::string_view user,
                                               uint64_t client = 0);
  /// Whether the session at `key` is parked and its destination has confirmed its arrival.
  ///   asks     whether to query the destination again
  ///   returns  no value: the answer wakes `client`
  [[nodiscard]] std::optional<bool> HasArrived(const SessionKey& key, bool asks, uint64_t client);
  /// Whether the session of `token` is parked. A user's session that has ended here still counts
  /// until the destination has ended its copy.
  [[nodiscard]] std::optional<Move> IsOutgoing(const SessionKey& token, uint64_t client);
  /// Whether `token` points to a parked session. Starts to withdraw one left by another node.
  bool IsParked(const SessionKey& token);
  /// Whether an anonymous session's login has passed the session limit but is not parked yet.
  [[nodiscard]] bool IsAboutToLogIn(std::string_view ns, std::string_view user) const;

  /// Advances the jobs. Called between commands, in each iteration in which this node serves.
  /// Returns whether more work is ready.
  bool Step();
  /// Whether `slots` must not migrate yet: a login from one of them is running, or they have not
  /// been scanned for parked sessions.
  [[nodiscard]] bool IsUnderWay(const SlotSet& slots) const;
  [[nodiscard]] bool idle() const { return jobs_.empty() && !cursor_; }

 private:
  enum class Stage : uint8_t {
    kNew,      // the session is not parked yet
    kArrives,  // waiting for the destination to create the session
    kEnding,   // the old tokens point to the destination; the reply awaits durability
    kRefuses,  // waiting for the destination to refuse the session
    kAsks,     // the job only sends a request, and moves no session
    kOver,
  };
  struct Job {
    uint64_t number = 0;
    Stage stage = Stage::kNew;
    Request request;
    int64_t until_us = 0;
    std::string owner{};  // the session's user before the job; empty if anonymous
    std::string new_token{};
    OutgoingSession outgoing{};
    std::set<uint64_t> waiters{};  // the ids of waiting clients
    std::optional<Result<IssuedSession>> outcome{};
    uint64_t probe = 0;     // the last job that HasArrived started for this one
    uint64_t topology = 0;  // the topology version in the last LoginAnswer

    [[nodiscard]] std::string_view user() const { return owner.empty() ? request.user : owner; }
    [[nodiscard]] bool is_parked() const {
      return stage == Stage::kArrives || stage == Stage::kRefuses;
    }
    /// The source slot.
    [[nodiscard]] uint32_t slot() const {
      return stage == Stage::kNew ? SlotOf(request.token) : outgoing.parked.slot();
    }
  };
  /// A finished job, kept for a client that asks late or retries its command.
  struct Ended {
    std::string name;  // the token and user, as joined by NameOf
    std::string ns;
    std::optional<Result<IssuedSession>> outcome;
    int64_t ended_us = 0;
    uint64_t topology = 0;
  };
  [[nodiscard]] static std::string NameOf(std::string_view token, std::string_view user);
  [[nodiscard]] std::optional<Move> AwaitOldestParked(uint64_t client,
                                                      FunctionRef<bool(const Job&)> matches);
  void PutAway();
  using OnAnswer = std::function<void(const LoginAnswer& answer)>;
  Job& AddJob(Stage stage, Request request);
  void Call(Job& job, LoginMessage message, OnAnswer on_answer);
  void OnTimeout(Job& job);
  void EndNext(Job& job, std::vector<SessionKey> successors, size_t ended);
  void ReportReuse(Job& job, const SessionKey& session, size_t hops);
  void Park(Job& job);
  [[nodiscard]] std::string EncodeArrival(const Job& job, LoginMessage message) const;
  void OnArrived(Job& job, const LoginAnswer& answer);
  void Complete(Job& job, const Result<IssuedSession>& outcome);
  void Refuse(Job& job);
  [[nodiscard]] IssuedSession IssuedOf(const LoginAnswer& answer, const std::string& token) const;
  void Settle(Job& job, Result<IssuedSession> outcome);
  void FinishAfter(AckLevel level, Job& job, const Result<IssuedSession>& outcome);
  void Finish(Job& job, Result<IssuedSession> outcome);
  void Undo(Job& job);
  void Search();

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  Random& random_;
  const Events events_;
  SessionTransits transits_{rpc_.clock};
  std::map<uint64_t, Job> jobs_;  // running jobs, by number
  std::map<uint64_t, Ended> ended_;
  std::unordered_map<std::string, uint64_t> succeeded_;  // job numbers, by NameOf
  uint64_t last_ = 0;
  TimeMs began_ = 0;
  SlotSet unsearched_;
  std::optional<uint64_t> cursor_;  // the scan position within unsearched_
  WriteBatch batch_;
};

}  // namespace cloakroom
