#include "redis_compat/cluster/standby_promotion.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/cluster/topology/topology_document.h"
#include "store/merge/promotion_plan.h"

namespace cloakroom {
namespace {

/// The numbers are part of the protocol.
enum class PromotionStep : uint8_t { kScan = 1, kLeave = 2, kCreate = 3, kReport = 4 };

constexpr TimeMs kPromotionRepeatMs = 200;
constexpr TimeMs kPromotionPatienceMs = 30'000;
// The last messages of a region that was stopped before the request arrive within this time.
constexpr TimeMs kLastMessagesMs = 700;

std::string PromotionHead(PromotionStep step, uint64_t round) {
  std::string payload;
  AppendVarint(payload, static_cast<uint64_t>(step));
  AppendInt(payload, round);
  return payload;
}

std::string NameOfNode(const TopologyNode& node) {
  return fmt::format("{}:{}", node.host, node.port);
}

}  // namespace

/// The coordinator's state.
struct StandbyPromotion::Run {
  struct Report {
    StandbyState state;
    Absence absence;
  };

  PromotionMode mode = PromotionMode::kCheck;
  int64_t id_margin = 0;
  TimeMs began_ms = 0;
  Topology old{};  // the newest topology that any standby has reported

  PromotionStep step = PromotionStep::kScan;
  uint64_t round = 0;  // names the step in requests and reports
  TimeMs repeat_ms = 0;
  std::vector<TopologyNode> asked{};
  std::map<NodeId, Report> reports{};
  std::string refusal{};
  PromotionPlan plan{};

  /// Whether a standby has not reported, and no other has answered at its address.
  [[nodiscard]] bool IsMissing(const TopologyNode& node) const {
    return std::ranges::none_of(reports, [&node](const auto& each) {
      const TopologyNode& its = *each.second.state.source.vote->topology.Find(each.first);
      return its.id == node.id || its.link_address() == node.link_address();
    });
  }

  /// The names of this step's standbys that are missing.
  [[nodiscard]] std::string Unreachable() const {
    std::string names;
    for (const TopologyNode& node : asked)
      if (IsMissing(node)) names += (names.empty() ? "" : ", ") + NameOfNode(node);
    return names;
  }

  void AskStandbysOf(const Topology& topology) {
    for (const TopologyNode& node : topology.nodes)
      if (node.standby && std::ranges::count(asked, node.id, &TopologyNode::id) == 0)
        asked.push_back(node);
  }
};

StandbyPromotion::StandbyPromotion(Clock& clock, ClusterMember& member)
    : clock_(clock), member_(member), started_ms_(NowMs()) {}

// The coordinator

Result<ClusterJobs::Job> StandbyPromotion::MakeJob(PromotionMode mode, int64_t id_margin) {
  const Topology* const known = member_.newest_received();
  if (known == nullptr || !IsStandby(*known, member_.node()))
    return Fail(Code::kUnavailable, "this node is not a standby of any cluster{}",
                known != nullptr && PromotedFrom(*known) != kNoCluster
                    ? ": its cluster was promoted already"
                    : "");
  if (copy_ == nullptr) return Fail(Code::kLoading, "this node is loading its data");
  if (!run_.expired()) return Fail(Code::kUnavailable, "a promotion is under way: try again");
  const auto run = std::make_shared<Run>(Run{.mode = mode,
                                             .id_margin = id_margin,
                                             .began_ms = NowMs(),
                                             .old = *known,
                                             .round = member_.run() + ++rounds_});
  run->AskStandbysOf(*known);
  run_ = run;
  return ClusterJobs::Job{
      .change = nullptr,
      .outcome = [this, run](const Topology* /*newest*/) { return Step(*run); },
      .patience_ms = kPromotionPatienceMs,
      .trouble =
          [run] {
            const std::string unreachable = run->Unreachable();
            return unreachable.empty()
                       ? "a standby has stopped, or is still loading its data. Repeat the promotion"
                       : unreachable + " did not answer. Start it, and repeat the promotion";
          },
      .text = [run] { return run->plan.losses; }};
}

std::optional<Result<void>> StandbyPromotion::Step(Run& run) {
  if (const Topology* const now = member_.topology(); now && now->cluster != run.old.cluster) {
    if (run.step != PromotionStep::kCreate)
      return Fail(Code::kUnavailable, "another request has promoted the standbys");
    if (std::ranges::count(now->shards, kNoNode, &TopologyShard::primary) > 0) return std::nullopt;
    return Result<void>();
  }
  if (!run.refusal.empty()) return Fail(Code::kUnavailable, "{}", run.refusal);
  SendRequests(run);
  if (run.step == PromotionStep::kCreate) return std::nullopt;
  if (run.step == PromotionStep::kScan) {
    const auto is_unsure = [&run](const auto& each) {
      return each.second.absence.span_ms < kAliveMs && run.mode != PromotionMode::kRehearsal;
    };
    if (!run.reports.contains(member_.node()) || std::ranges::any_of(run.reports, is_unsure))
      return std::nullopt;
  }
  const bool may_skip = run.step == PromotionStep::kScan && NowMs() - run.began_ms >= kAliveMs;
  if (run.reports.size() < run.asked.size() && !may_skip) return std::nullopt;
  if (Result<void> planned = Plan(run); !planned || run.mode == PromotionMode::kCheck)
    return planned;
  run.repeat_ms = 0;
  run.round = member_.run() + ++rounds_;
  if (run.step == PromotionStep::kLeave) {
    run.step = PromotionStep::kCreate;
    LogLine(LogLevel::kWarning, "Promoting the standbys: " + run.plan.losses);
  } else {
    run.step = PromotionStep::kLeave;
    std::erase_if(run.asked, [&run](const auto& node) { return !run.reports.contains(node.id); });
    run.reports.clear();
  }
  return std::nullopt;
}

Result<void> StandbyPromotion::Plan(Run& run) {
  std::vector<StandbyState> standbys;
  standbys.reserve(run.reports.size());
  for (const auto& [node, report] : run.reports) standbys.push_back(report.state);
  Result<PromotionPlan> plan = PlanPromotion(standbys, run.id_margin);
  if (!plan) {
    const std::string unreachable = run.Unreachable();
    return Fail(
        Code::kUnavailable,
        "{}. {}Wait for the old region, or start a server with --recover-from the standbys' "
        "directories. If the slots have migrated, --recover-until brings them back, with a time "
        "before the shards were changed. "
        "--recover-partly yes keeps only the other slots",
        plan.error().message,
        unreachable.empty() ? "" : unreachable + " did not answer: start it with its data. ");
  }
  run.plan = *std::move(plan);
  if (run.mode == PromotionMode::kOldRegionStopped) SetSupersedes(run.plan.first, run.old.cluster);
  for (const TopologyNode& node : run.old.nodes)
    if (node.standby && run.old.ShardWith(node.id) != nullptr && run.IsMissing(node))
      run.plan.losses += NameOfNode(node) + " did not answer, so its data is left out\n";
  return {};
}

void StandbyPromotion::SendRequests(Run& run) {
  if (NowMs() < run.repeat_ms) return;
  run.repeat_ms = NowMs() + kPromotionRepeatMs;
  std::string payload = PromotionHead(run.step, run.round);
  if (run.step != PromotionStep::kCreate) {
    // This node's own report arrives at once, and may add to `asked`.
    for (const TopologyNode& node : std::vector(run.asked))
      Send(node.id, node.link_address(), payload);
    return;
  }
  const Result<TopologyDocumentPtr> first = EncodeTopology(run.plan.first);
  if (!first) {
    run.refusal = first.error().message;
    return;
  }
  const TopologyNode& creator = *run.plan.first.Find(run.plan.first.voters.front());
  Send(creator.id, creator.link_address(), payload += (*first)->bytes);
}

void StandbyPromotion::TakeReport(NodeId from, uint64_t round, std::string_view payload) {
  const std::shared_ptr<Run> run = run_.lock();
  if (run == nullptr || run->round != round) return;
  ByteReader in(payload);
  Run::Report report{.state = {}, .absence = {in.Int<TimeMs>(), in.Int<NodeId>()}};
  MergeSource& source = report.state.source;
  source.node = from;
  source.end.epoch = in.Int<uint64_t>();
  source.end.sequence = in.Int<uint64_t>();
  source.end.time_ms = in.Int<TimeMs>();
  source.has_state = source.end.sequence > 0;
  report.state.lag_ms = in.Int<TimeMs>();
  source.vote = DecodeTopology(std::string(in.Sized())).value_or(nullptr);
  source.origin = DecodeTopology(std::string(in.Sized())).value_or(nullptr);
  if (!in.ok() || source.vote == nullptr || !IsStandby(source.vote->topology, from)) return;
  const Topology& its = source.vote->topology;
  if (run->step == PromotionStep::kScan) {
    if (its.version > run->old.version) run->old = its;
    run->AskStandbysOf(its);
    const TopologyNode* const alive = its.Find(report.absence.node);
    if (alive != nullptr && run->mode != PromotionMode::kRehearsal &&
        report.absence.span_ms < kAliveMs &&
        report.absence.span_ms + kLastMessagesMs < NowMs() - run->began_ms)
      run->refusal = fmt::format(
          "the old region is running: a standby is in contact with {}. Stop all its nodes first",
          NameOfNode(*alive));
  }
  run->reports.insert_or_assign(from, std::move(report));
}

// Each standby

void StandbyPromotion::OnMessage(NodeId from, std::string_view payload) {
  ByteReader in(payload);
  const uint64_t step = in.Varint();
  const auto round = in.Int<uint64_t>();
  const std::string_view rest = in.Bytes(in.left());
  const Topology* const known = member_.newest_received();
  if (!in.ok() || known == nullptr || !IsStandby(*known, member_.node())) return;
  if (copy_ == nullptr || copy_->IsBusy()) return;
  const auto is = [step](PromotionStep other) { return step == static_cast<uint64_t>(other); };
  if (is(PromotionStep::kReport)) TakeReport(from, round, rest);
  if (is(PromotionStep::kScan)) SendReport(from, round);
  if (is(PromotionStep::kLeave))
    member_.LeaveCluster([this, from, round] { SendReport(from, round); });
  if (!is(PromotionStep::kCreate) || !member_.has_left()) return;
  const Result<TopologyDocumentPtr> first = DecodeTopology(std::string(rest));
  if (!first || (*first)->topology.voters != std::vector{member_.node()}) return;
  if (const Result<void> created = member_.CreatePromoted((*first)->topology); !created)
    Log(LogLevel::kWarning, "The standbys cannot be promoted: {}", created.error().message);
}

/// The old region can serve if it has a primary, or a quorum that can elect one. A surviving
/// witness or replica alone cannot.
StandbyPromotion::Absence StandbyPromotion::MeasureAbsence() const {
  const Topology& known = *member_.newest_received();
  const auto absence_of = [this](NodeId node) {
    const std::optional<TimeMs> since_contact_ms = member_.SinceContactMs(node);
    return since_contact_ms ? Absence{*since_contact_ms, node} : Absence{NowMs() - started_ms_};
  };
  if (InjectBug(Bug::kPromotesBesidePrimary)) return {kAliveMs};
  std::vector<Absence> absences;
  absences.reserve(known.voters.size());
  for (const NodeId voter : known.voters) absences.push_back(absence_of(voter));
  std::ranges::sort(absences, {}, &Absence::span_ms);
  absences = {absences[absences.size() / 2]};
  for (const TopologyShard& shard : known.shards)
    if (shard.primary != kNoNode) absences.push_back(absence_of(shard.primary));
  // After a partition, replication may resume seconds before the links for messages do.
  const TopologyShard* const own = known.ShardWith(member_.node());
  if (const std::optional<int64_t> received_us = copy_->received_us(); received_us && own)
    absences.push_back({NowMs() - *received_us / 1000, own->primary});
  return std::ranges::min(absences, {}, &Absence::span_ms);
}

void StandbyPromotion::SendReport(NodeId to, uint64_t round) {
  const Result<TopologyDocumentPtr> known = EncodeTopology(*member_.newest_received());
  if (!known) return;
  Absence absence = MeasureAbsence();
  // The old region will not finish this full resync. An unsure report makes the coordinator wait.
  if (absence.span_ms >= kAliveMs && copy_->ReloadLastCopy()) absence = {};
  const std::optional<TimeMs> complete_ms = copy_->CompleteAtMs();
  const ShardHost::Position newest = complete_ms ? copy_->newest() : ShardHost::Position();
  std::string payload = PromotionHead(PromotionStep::kReport, round);
  AppendInt(payload, absence.span_ms);
  AppendInt(payload, absence.node);
  AppendInt(payload, newest.epoch);
  AppendInt(payload, newest.sequence);
  AppendInt(payload, complete_ms.value_or(0) + shard_->wall_offset_ms());
  AppendInt(payload, std::max<TimeMs>(shard_->now() - complete_ms.value_or(0), 0));
  AppendSized(payload, (*known)->bytes);
  AppendSized(payload, complete_ms ? copy_->origin() : "");
  Send(to, {}, payload);
}

void StandbyPromotion::Send(NodeId to, const PeerAddress& address, std::string_view payload) {
  if (to == member_.node()) return OnMessage(to, payload);
  member_.PostAt(to, address, NodeMessageKind::kPromotion, payload);
}

}  // namespace cloakroom
