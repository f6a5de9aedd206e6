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
#include "store/operations/sessions/far_login.h"

namespace cloakroom {

/// Logs visitors in whose users belong to other shards: SESSION.ROTATE with USER. Also gives
/// sessions a chosen token that belongs to another shard. A job brings the session there, and ends
/// by itself, whether the client waits or not.
class CrossShardLogins {
 public:
  struct Request {
    std::string token{};
    std::string ns{};  // that of the session
    std::string user{};
    std::optional<AuthTime> auth_at{};
    std::optional<SessionCap> cap{};
    std::string login_key{};
    std::optional<TimeMs> auth_wall{};  // `auth_at`, as the client has given it
    std::string to{};                   // the chosen token; with one, `user` may be empty
    bool is_login = true;
    std::optional<int64_t> if_version{};
    std::optional<TimeMs> idle_ms{};
    std::optional<TimeMs> abs_ms{};
    std::string merge{};                    // a SessionMergeOp with what changes, or empty
    std::vector<std::string> namespaces{};  // for Repeat and End: see LoginMessage
  };
  struct Events {
    /// WindDown would return true.
    std::function<void()> wound_down;
    /// See ScatteredNamespaces::Admit.
    std::function<bool(std::string_view ns)> admit;
  };

  CrossShardLogins(ShardRpc& rpc, Random& random, Events events);

  /// This node has become the primary, or the shard has got slots. Jobs of other nodes
  /// may have been left, so this looks for their sessions in `slots`.
  void Begin(const SlotSet& slots);
  /// The store time of the last Begin.
  [[nodiscard]] TimeMs began() const { return began_; }
  /// Leaves the sessions of lost slots to their next owner.
  void OnTopologyChanged();
  /// This node is not the primary any more.
  void Stop();

  /// Has new logins wait for a moment, because this node is about to hand over its role. No other
  /// node can tell a client the token of a job. Called again and again.
  ///   returns  whether all clients have their outcomes, or have had time enough
  ///   others_are_done  whether no other command waits for another shard
  [[nodiscard]] bool WindDown(bool others_are_done);
  /// Whether no job may be started now.
  [[nodiscard]] bool winds_down() const { return winding_.has_value(); }
  /// Returns winds_down(). If that is true, the client is woken when it ends.
  [[nodiscard]] bool AwaitHandover(uint64_t client);

  /// See ScatteredNamespaces::Admit.
  [[nodiscard]] bool Admit(std::string_view ns) const { return events_.admit(ns); }
  /// Whether a chosen token, or the sessions of a user, belong to another shard.
  [[nodiscard]] bool IsFar(std::string_view name) const { return !rpc_.Owns(SlotOf(name)); }
  /// Checks that the session at `key` fits into a message, with `more_bytes`.
  ///   errors  kTooBig
  [[nodiscard]] Result<void> CheckSize(const SessionKey& key, size_t more_bytes) const;
  /// Begins a job, and returns its number, which is never 0.
  [[nodiscard]] uint64_t Start(Request request);
  /// Begins a job that asks what an earlier rotation to `request.to` has led to. Its old token
  /// leads to `next`.
  [[nodiscard]] uint64_t Repeat(Request request, const SessionKey& next);
  /// Begins a job that ends sessions in other shards, by keys that HeirOf has found.
  [[nodiscard]] uint64_t End(std::vector<SessionKey> heirs, std::vector<std::string> namespaces);
  /// Begins a job for each of TakeReusedElsewhere. Returns the jobs that may end a session.
  std::vector<uint64_t> ReportReuses();
  /// Whether such a job has reached the session's shard. No value: the client is woken later.
  [[nodiscard]] std::optional<bool> WasReported(uint64_t number, uint64_t client);
  /// How many sessions a job of End has ended. No value: the client is woken later.
  [[nodiscard]] std::optional<Result<size_t>> EndedBy(uint64_t number, uint64_t client);
  /// The job that has logged in, or does so, the visitor with this token as this user. 0: there was
  /// none in the last minute. A client that repeats its command gets the same answer, if it
  /// `may_use` the session's namespace. With a chosen token `to`, only jobs under way are found.
  [[nodiscard]] uint64_t Find(std::string_view token, std::string_view user, std::string_view to,
                              FunctionRef<bool(std::string_view ns)> may_use) const;
  /// The new session, with the times of this shard. No value: the client is woken later.
  ///   errors  those of RotateSession
  [[nodiscard]] std::optional<Result<MintedSession>> OutcomeOf(uint64_t number, uint64_t client);
  /// For a job that has just returned a session in `slot`: its policy, if that asks for more
  /// replicas than either shard has in sync. Otherwise nullptr.
  [[nodiscard]] const SessionPolicy* UnmetAckPolicy(uint64_t number, uint32_t slot) const;

  // Sessions in transit. Empty names match all, as in SessionTransits.

  [[nodiscard]] SessionTransits& transits() { return transits_; }
  /// Whether a session is parked here that the user has or is logging in with. Another shard may
  /// have it too, so whatever counts or ends sessions must wait. The oldest wakes `client`.
  [[nodiscard]] bool IsLeaving(std::string_view ns, std::string_view user, uint64_t client = 0);
  /// Whether the session at `key` is parked, and its destination has said that it has it too.
  ///   asks     asks the destination anew
  ///   returns  no value: the answer wakes `client`
  [[nodiscard]] std::optional<bool> HasArrived(const SessionKey& key, bool asks, uint64_t client);
  /// Whether the session of a token is parked. A user's session that has ended here counts until
  /// the other shard has ended its copy.
  [[nodiscard]] bool IsLeaving(const SessionKey& token, uint64_t client);
  /// Whether a token leads to a parked session. Starts to resolve one that another node has left.
  bool IsParked(const SessionKey& token);
  /// Whether a visitor's login has passed the user's cap, and is not parked yet.
  [[nodiscard]] bool IsAboutToLogIn(std::string_view ns, std::string_view user) const;

  /// Does what is due. Called in each turn in which this node serves and no command is under way.
  ///   returns  whether there is more to do at once
  bool Step();
  /// Whether a login is under way from one of these slots, or they are not searched yet. They must
  /// not move meanwhile.
  [[nodiscard]] bool IsUnderWay(const SlotSet& slots) const;
  /// Whether nothing is under way.
  [[nodiscard]] bool idle() const { return jobs_.empty() && !cursor_; }

 private:
  enum class Stage : uint8_t {
    kNew,      // the session is not parked yet
    kArrives,  // the other shard is asked to make it
    kEnding,   // the old tokens lead there; the client gets the answer when that is durable
    kRefuses,  // the other shard is asked to refuse it
    kAsks,     // the job moves no session
    kOver,
  };
  struct Job {
    uint64_t number = 0;
    Stage stage = Stage::kNew;
    Request request;
    int64_t until_us = 0;
    std::string owner{};  // the session's user before the job; empty for a visitor
    std::string new_token{};
    LeavingSession leaving{};
    std::set<uint64_t> waiters{};  // clients
    std::optional<Result<MintedSession>> outcome{};
    uint64_t probe = 0;     // the last job that HasArrived has begun for this one
    uint64_t topology = 0;  // see LoginAnswer

    [[nodiscard]] std::string_view user() const { return owner.empty() ? request.user : owner; }
    [[nodiscard]] bool is_parked() const {
      return stage == Stage::kArrives || stage == Stage::kRefuses;
    }
    /// The slot that the session leaves.
    [[nodiscard]] uint32_t slot() const {
      return stage == Stage::kNew ? SlotOf(request.token) : leaving.parked.slot();
    }
  };
  /// A job that is over, for a client that asks late, or repeats its command.
  struct Ended {
    std::string name;  // see NameOf
    std::string ns;
    std::optional<Result<MintedSession>> outcome;
    int64_t ended_us = 0;
    uint64_t topology = 0;
  };
  [[nodiscard]] static std::string NameOf(std::string_view token, std::string_view user);
  [[nodiscard]] bool AwaitOldestParked(uint64_t client, FunctionRef<bool(const Job&)> matches);
  void PutAway();
  void StepWinding();
  using OnAnswer = std::function<void(const LoginAnswer& answer)>;
  Job& AddJob(Stage stage, Request request);
  void Call(Job& job, LoginMessage message, OnAnswer on_answer);
  void OnTimeout(Job& job);
  void EndNext(Job& job, std::vector<SessionKey> heirs, size_t ended);
  void ReportReuse(Job& job, const SessionKey& session, size_t hops);
  void Park(Job& job);
  [[nodiscard]] std::string EncodeArrival(const Job& job, LoginMessage message) const;
  void OnArrived(Job& job, const LoginAnswer& answer);
  void Complete(Job& job, const Result<MintedSession>& outcome);
  void Refuse(Job& job);
  [[nodiscard]] MintedSession MintedOf(const LoginAnswer& answer, const std::string& token) const;
  void Settle(Job& job, Result<MintedSession> outcome);
  void FinishAfter(AckLevel level, Job& job, const Result<MintedSession>& outcome);
  void Finish(Job& job, Result<MintedSession> outcome);
  void Undo(Job& job);
  void Search();

  ShardRpc& rpc_;
  Shard& shard_ = rpc_.shard;
  Random& random_;
  const Events events_;
  SessionTransits transits_{rpc_.clock};
  std::map<uint64_t, Job> jobs_;  // under way
  std::map<uint64_t, Ended> ended_;
  std::unordered_map<std::string, uint64_t> succeeded_;  // their numbers, by name
  uint64_t last_ = 0;
  struct Winding {
    int64_t since_us = 0;
    int64_t asked_us = 0;  // when WindDown was called last
    bool is_done = false;
    std::set<uint64_t> waiters{};  // clients
  };
  std::optional<Winding> winding_;
  TimeMs began_ = 0;
  SlotSet unsearched_;
  std::optional<uint64_t> cursor_;  // of the search in these slots
  WriteBatch batch_;
};

}  // namespace cloakroom
