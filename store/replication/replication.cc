#include "store/replication/replication.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/env/process_id.h"
#include "store/op/op_databases.h"

namespace cloakroom {
namespace {

constexpr int64_t kSliceUs = 300;  // how long a turn receives, and sends
constexpr TimeMs kClusterRetryMs = 50;
constexpr TimeMs kCopyMs = 10'000;      // wait for an image of the old state; its end ends the wait
constexpr TimeMs kCopyRetryMs = 5'000;  // wait after such an image has failed

}  // namespace

Replication::Replication(const Env& env, Shard& shard, Persistence* persistence, Options options)
    : env_(env),
      shard_(shard),
      persistence_(persistence),
      options_(std::move(options)),
      node_(DrawProcessId(env.random)),
      lineage_(Lineage::Of(Draw(), 1)),
      feeds_(env.clock, env.disk, shard, persistence, lineage_, node_,
             {.wake = [this] { events_.wake(); },
              .acknowledged = [this] { events_.acknowledged(); },
              .follows =
                  [this](const Hello& hello, const PeerAddress& address) {
                    return link_ != nullptr && IsPrimary(hello, address);
                  }}),
      diverged_(env.disk, shard, persistence),
      failover_(env.clock, shard, feeds_, *this) {
  SetOptions(options_);
}
Replication::~Replication() = default;

void Replication::SetOptions(const Options& options) {
  const bool hastened = options.apply_delay_ms < options_.apply_delay_ms;
  options_ = options;
  if (hastened && link_ != nullptr && sync_wanted_us_ != 0) link_->Retry();
  feeds_.set_options({options.timeout_ms, options.heartbeat_ms, options.image_bytes_max});
  for (ReplicaLink* const link : {link_.get(), failover_.link()})
    if (link != nullptr) link->set_options(LinkOptions());
  if (keeps_backlog_) KeepBacklog();
}

void Replication::KeepBacklog() {
  keeps_backlog_ = true;
  shard_.log().set_backlog_bytes_max(options_.backlog_bytes_max);
}

HistoryId Replication::Draw() const {
  HistoryId history{};
  env_.random.Fill(history.data(), history.size());
  return history;
}

/// Sets the lineage and the role once they are durable. The lineage describes the files of the
/// state. If nothing is kept, it is not stored either, and the directory need not be writable. A
/// role that a failover gave is always stored.
Result<void> Replication::SetState(Lineage lineage, std::optional<FailoverRole> role) {
  const bool has_disk = env_.disk != nullptr && persistence_ != nullptr;
  const bool keeps = has_disk && persistence_->options().keeps();
  const bool has_role = has_disk && (role || kept_role_);
  if (has_role) TRY_VOID(persistence_->Claim());  // other processes would take the role for theirs
  if ((keeps || has_role) && !InjectBug(Bug::kForgetsLineage))
    TRY_VOID(SaveReplicationState(*env_.disk, persistence_->options().directory,
                                  {persistence_->history(), lineage, role}));
  lineage_ = std::move(lineage);
  kept_role_ = std::move(role);
  lineage_is_loose_ = has_disk && !keeps;
  return {};
}

Result<void> Replication::BeginHistory() {
  Lineage lineage = lineage_;
  const RecordHeader newest = shard_.newest();
  lineage.CutAfter(newest.sequence);
  const uint64_t epoch = std::max(newest.epoch, lineage.newest().epoch);
  lineage.Add({Draw(), epoch, newest.sequence + 1});
  // No other node has the policy with which an empty state begins.
  if (newest.sequence == 0) lineage = Lineage::Of(Draw(), epoch);
  TRY_VOID(SetLineage(std::move(lineage)));
  if (shard_.blank()) shard_.BeginState();
  return {};
}

Result<void> Replication::BeginAsPrimary() {
  if (!InjectBug(Bug::kKeepsHistoryAtStart)) TRY_VOID(BeginHistory());
  const uint64_t epoch = lineage_.newest().epoch;
  if (epoch > shard_.newest().epoch) shard_.BeginEpoch(epoch);
  return {};
}

ReplicaLink::Options Replication::LinkOptions() const {
  const bool asks = role() == Role::kHandingOver || role() == Role::kInDoubt;
  ReplicaLink::Options options{options_.auth, asks ? options_.take_over_ms : options_.timeout_ms};
  // Clients wait for the copies to follow the next primary.
  if (cluster_) options.retry_ms = kClusterRetryMs;
  return options;
}

std::unique_ptr<ReplicaLink> Replication::MakeLink(const PeerAddress& primary) {
  return std::make_unique<ReplicaLink>(ReplicaLink::Env{env_.clock, env_.scheduler, env_.network},
                                       *this, primary, LinkOptions(), [this] { events_.wake(); });
}

void Replication::Follow(const PeerAddress& primary) {
  CHECK(role() != Role::kHandingOver);
  if (link_ != nullptr && link_->primary() == primary) return;
  if (kept_role_)
    if (const Result<void> ended = SetState(lineage_, std::nullopt); !ended)
      Log(LogLevel::kWarning, "A start would take the role of before: {}", ended.error().message);
  FollowNow(primary);
}

void Replication::FollowNow(const PeerAddress& primary) {
  feeds_.DropAll("this node follows another one now");
  StopPromoting();
  sync_wanted_us_ = 0;
  KeepBacklog();  // for replicas of this node, now or after a promotion
  shard_.set_following(true);
  failover_.SetRole(Role::kReplica);
  link_ = MakeLink(primary);
}

/// Whether the peer that has sent `hello` is the primary of the link, or will be. Behind a gateway,
/// other nodes may have that address. So it counts only until the link has learnt the primary's id.
bool Replication::IsPrimary(const Hello& hello, const PeerAddress& address) const {
  const ReplicaSession* const session = link_->session();
  const std::string node = session == nullptr ? std::string() : session->welcome().node;
  return node.empty() ? link_->primary() == address : node == hello.node;
}

/// Gives up a full sync. A part of an image is not a valid state, so the node begins empty.
Result<void> Replication::GiveUpSync() {
  if (!syncing_) return {};
  // Its connection would load more of the image into this keyspace. If the disk fails below, the
  // link stays.
  if (link_ != nullptr && link_->session() != nullptr)
    link_->Disconnect("the full sync was given up");
  TRY_VOID(GiveUpState(shard_.newest().epoch));
  Log(LogLevel::kWarning, "A full sync was given up: this node begins empty");
  return {};
}

/// Replaces the state by an empty one, whose records have later epochs than `epoch`.
Result<void> Replication::GiveUpState(uint64_t epoch) {
  feeds_.DropAll("the state was given up");
  shard_.InterruptCapture();
  if (shard_.has_journal()) TRY_VOID(persistence_->BeginReplacing());
  shard_.keys().Reset();
  shard_.Restart({.sequence = 0, .epoch = epoch, .time_ms = 0});
  shard_.BeginState();
  shard_.set_loading(false);
  if (persistence_ != nullptr) TRY_VOID(persistence_->EndReplacing());
  lineage_ = Lineage::Of(Draw(), std::max<uint64_t>(shard_.newest().epoch, 1));
  syncing_ = false;
  return {};
}

Result<void> Replication::MakeOwnRecords() {
  TRY_VOID(GiveUpSync());
  TRY_VOID(SetDelayedAside());
  shard_.clock().Lead();
  feeds_.DropAll("the lineage has changed");
  return BeginHistory();
}

Result<void> Replication::PromoteAs(const std::optional<FailoverRole>& role) {
  if (!is_replica()) return {};
  if (delayed_ != nullptr && !delayed_->empty())
    return Fail(
        Code::kInvalid,
        "Records {} to {} are held back here (replica-apply-delay): PROMOTE ALL applies them "
        "first, PROMOTE NONE leaves them out, PROMOTE UNTIL does both",
        shard_.newest().sequence + 1, delayed_->newest().sequence);
  DropDelayed("this node was promoted");
  TRY_VOID(GiveUpSync());
  Lineage lineage = lineage_;
  const RecordHeader newest = shard_.newest();
  lineage.CutAfter(newest.sequence);
  const uint64_t epoch = std::max(newest.epoch, lineage.newest().epoch) + 1;
  if (!InjectBug(Bug::kKeepsHistoryAtPromotion)) lineage.Add({Draw(), epoch, newest.sequence + 1});
  if (newest.sequence == 0) lineage = Lineage::Of(Draw(), epoch);
  TRY_VOID(SetState(std::move(lineage), role));
  diverged_.Stop();
  link_.reset();
  failover_.SetRole(Role::kPrimary);
  shard_.set_following(false);
  if (shard_.blank()) shard_.BeginState();
  shard_.BeginTurn();
  shard_.BeginEpoch(epoch);
  feeds_.DropGreeted("this node was promoted");
  StopPromoting();
  Log(LogLevel::kNotice, "Promoted: a primary in epoch {} from record {} on, history {}", epoch,
      newest.sequence + 1, HistoryText(lineage_.newest().history));
  return {};
}

void Replication::Adopt(StreamPtr stream, std::string_view received, uint64_t client_id) {
  if (in_doubt()) return;
  // Only the process that was appointed is sure to have all that the shard has promised.
  if (cluster_ && role() != Role::kPrimary && !InjectBug(Bug::kFeedsUnappointed)) return;
  if (!keeps_backlog_) KeepBacklog();
  feeds_.Adopt(std::move(stream), received, client_id);
}

void Replication::DropPrimary(std::string_view reason) {
  if (link_ != nullptr && link_->session() != nullptr) link_->Disconnect(std::string(reason));
}

bool Replication::Step() {
  bool more = false;
  if (rewind_to_) [[unlikely]]
    StepRewind();
  if (diverged_.busy()) {
    more = diverged_.Step();
    if (!diverged_.busy() && link_ != nullptr) link_->Retry();
  }
  if (link_ != nullptr) {
    // Records for which the disk has no space wait at the primary.
    if (CanTakeRecords() && link_->Step(kSliceUs)) more = true;
    if (StepDelayed(kSliceUs)) more = true;
  }
  if (link_ != nullptr) {
    if (!syncing_) shard_.EndTurn();
    const bool early = InjectBug(Bug::kAcksBeforeApply) && link_->online();
    // In a cluster, a copy confirms only what it still has if its process is killed.
    const uint64_t has =
        cluster_ && shard_.has_journal() ? shard_.Reached(AckLevel::kOs) : shard_.newest().sequence;
    link_->Acknowledge({early ? link_->session()->primary_newest() : has,
                        shard_.Reached(AckLevel::kDisk), options_.password_mark});
  }
  if (failover_.Step()) more = true;
  AnswerTakeOverRequests();
  return feeds_.Step(kSliceUs) || more;
}

void Replication::Housekeep() {
  if (link_ != nullptr) link_->Housekeep();
  failover_.Housekeep();
  feeds_.Housekeep();
  SaveLineageIfNeeded();
}

/// Stores the lineage if a log has begun since the start, so that the next start knows whose log it
/// is. If that fails, replicas will need a full sync after the next start.
void Replication::SaveLineageIfNeeded() {
  if (!lineage_is_loose_ || syncing_ || persistence_->log() == nullptr) return;
  lineage_is_loose_ = false;
  if (const Result<void> kept = SetLineage(lineage_); !kept)
    Log(LogLevel::kWarning, "After a start replicas will need an image: {}", kept.error().message);
}

void Replication::Stop() {
  link_.reset();
  failover_.Stop();
  feeds_.DropAll("this node stops");
}

// ReplicaTarget

Hello Replication::Greeting() const {
  shard_.clock().OnConnect();
  Hello hello{.node = node_,
              .port = options_.port,
              .lineage = lineage_,
              .last = newest().sequence,
              .empty = syncing_ || shard_.blank(),  // a blank state lacks even the first policy
              .take_over = {}};
  hello.host = options_.host;
  hello.held_back = newest().sequence - shard_.newest().sequence;
  hello.take_over = failover_.take_over_request();
  if (cluster_) {
    hello.member = cluster_->member;
    hello.life = cluster_->life();
  }
  return hello;
}

Result<void> Replication::Continue(const Welcome& welcome) {
  TRY_VOID(CheckEpoch(welcome));
  Log(LogLevel::kNotice, "The primary continues after record {}", welcome.last);
  diverged_.Stop();
  sync_wanted_us_ = 0;
  if (welcome.lineage == lineage_) return {};
  feeds_.DropAll("the lineage has changed");
  return SetLineage(welcome.lineage);
}

Result<Keyspace*> Replication::BeginFullSync(const Welcome& welcome) {
  TRY_VOID(CheckEpoch(welcome));
  TRY_VOID(DelayFullSync());
  TRY_VOID(AwaitDue());
  if (cluster_) TRY_VOID(RewindInstead(welcome));
  if (cluster_ && !cluster_->may_give_up())
    return Fail(Code::kUnavailable, "it sends an image: this copy first notes that it begins anew");
  if (!syncing_ && !IsOfAnotherShard(welcome.lineage.newest().epoch))
    TRY_VOID(KeepDiverged(welcome));
  diverged_.Stop();
  if (persistence_ != nullptr) TRY_VOID(persistence_->BeginReplacing());
  DropDelayed("the primary sends an image");
  Log(LogLevel::kNotice, "Full sync: the primary sends an image of record {}", welcome.last);
  if (!InjectBug(Bug::kKeepsFeedsOverSync)) feeds_.DropAll("a full sync begins");
  syncing_ = true;
  shard_.clock().ForgetOffsets();
  shard_.set_loading(true);
  shard_.InterruptCapture();
  shard_.keys().Reset();
  return &shard_.keys();
}

Result<void> Replication::EndFullSync(const Welcome& welcome, const ImageHeader& header,
                                      uint64_t entries) {
  // Replicas that have connected meanwhile were told the old lineage.
  if (!InjectBug(Bug::kKeepsFeedsOverSync)) feeds_.DropAll("a full sync has ended");
  const bool skips = InjectBug(Bug::kSkipsTail) && link_->session() != nullptr;
  shard_.Restart(
      {skips ? link_->session()->primary_newest() : header.sequence, header.epoch, header.time_ms});
  shard_.set_loading(false);
  if (persistence_ != nullptr) TRY_VOID(persistence_->EndReplacing());
  TRY_VOID(SetLineage(welcome.lineage));
  syncing_ = false;
  sync_wanted_us_ = 0;
  if (DelaysRecords()) TRY_VOID(OpenDelayed(false));
  shard_.BeginTurn();
  Log(LogLevel::kNotice, "Full sync: {} entries, as of record {}", entries, header.sequence);
  return {};
}

Result<void> Replication::Apply(const RecordHeader& header, std::string_view ops) {
  TRY_VOID(FitsDatabases(ops, shard_.keys().databases()));
  shard_.clock().OnPrimaryRecord(header.time_ms);
  if (delayed_ == nullptr)
    shard_.Follow(header, ops);
  else
    DelayRecord(header, ops);
  return {};
}

void Replication::Published(const Publish& publish) {
  if (events_.published) events_.published(publish);
  feeds_.SendPublished(publish);
}

/// Keeps a copy of what the new primary lacks, for a person, before the state is replaced.
///   errors  the copy is not durable yet: the state must stay, and the link tries again
Result<void> Replication::KeepDiverged(const Welcome& welcome) {
  const uint64_t last = shard_.newest().sequence;
  const uint64_t received = newest().sequence;  // with what is held back
  const std::optional<uint64_t> common =
      welcome.lineage.CommonWith(lineage_, welcome.newest, received);
  if (common && *common < last) {
    const Result<void> kept = diverged_.KeepRecords(*common + 1, last);
    if (kept)
      Log(LogLevel::kWarning,
          "Records {} to {} were never at the new primary and are given up here; they are kept in "
          "{}",
          *common + 1, last, diverged_.kept());
    else
      TRY_VOID(AwaitState(kept.error().message));
  } else if (!common && last > 0) {
    TRY_VOID(AwaitState("there is no history in common"));
  }
  return received > common.value_or(0) ? SetDelayedAside() : Result<void>();
}

/// Makes the link wait until an image of the whole state is durable.
Result<void> Replication::AwaitState(std::string_view reason) {
  if (!IsWorthKeeping(shard_.keys(), shard_.now())) return {};
  const Result<bool> kept = KeepState(reason);
  if (kept && *kept) return {};
  link_->Defer(kept ? kCopyMs : kCopyRetryMs);
  if (!kept) return tl::unexpected(kept.error());
  return Fail(Code::kUnavailable,
              "the primary lacks what is here ({}): an image of that is saved first", reason);
}

Result<bool> Replication::KeepState(std::string_view reason) {
  Result<bool> kept = diverged_.KeepState();
  if (kept) {
    if (*kept)
      Log(LogLevel::kWarning,
          "The new primary lacks what is here ({}), which is replaced: an image of it is kept in "
          "{}, and --restore opens it",
          reason, diverged_.kept());
    return kept;
  }
  const std::string why = std::move(kept).error().message;
  if (persistence_ != nullptr && persistence_->options().keeps())
    return Fail(Code::kUnavailable,
                "the primary lacks what is here ({}), which is not replaced before an image of "
                "it is saved: {}",
                reason, why);
  Log(LogLevel::kWarning,
      "The new primary lacks what is here ({}), which is replaced, and could not be kept: {}",
      reason, why);
  return true;
}

}  // namespace cloakroom
