#include "client/cli/cluster/cluster_promote.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdio>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/cluster/cluster_report.h"

namespace cloakroom {
namespace {

/// Fails if a node of the old region answers as a primary. This machine may reach a region from
/// which the standbys are cut off.
Result<void> CheckNoOldPrimary(const Endpoint& endpoint, const ClusterReport& report) {
  for (const ClusterReport::Node& node : report.nodes) {
    if (node.IsStandby() || node.role == "witness") continue;
    Endpoint there = EndpointOf(node, endpoint);
    there.timeout = std::chrono::seconds(1);
    const Result<ClusterReport> answer = ReportOf(there);
    if (!answer && IsWrongName(answer.error()))
      return Fail(Code::kUnavailable, "the old region may be running: {}", answer.error().message);
    const ClusterReport its = answer.value_or(ClusterReport());
    const ClusterReport::Node* const self = its.Find(its.self);
    if (its.cluster == report.cluster && self != nullptr && self->role == "primary")
      return Fail(Code::kUnavailable,
                  "the old region is running: {} answers as a primary. Stop all its nodes first",
                  NameOf(node));
  }
  return {};
}

}  // namespace

Result<std::string> PromoteStandbys(const Endpoint& endpoint, const PromoteOptions& options) {
  // Progress lines would show the warnings about the lost region, whose advice does not apply.
  constexpr int kNoProgressMs = 60'000;
  const auto promote = [&endpoint](const char* mode) {
    return CallWithProgress(endpoint, {"CLUSTER", "PROMOTE", mode}, kNoProgressMs);
  };
  if (options.rejects) {
    TRY_VOID(promote("REJECT"));
    return "this cluster serves again, without the writes of the promoted one\nstop the promoted "
           "nodes, and start them with empty directories to make them standbys again\n";
  }
  if (options.rehearses) {
    TRY(const std::string losses, promote("REHEARSAL"));
    return "the standbys are a new cluster, and the old one keeps serving\n" + losses +
           "after the rehearsal, stop them, and start them with empty directories\n";
  }
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  // Any other node refuses the command itself.
  if (const auto* const self = report.Find(report.self); self != nullptr && self->IsStandby())
    TRY_VOID(CheckNoOldPrimary(endpoint, report));
  TRY(const std::string losses,
      promote(options.old_region_stopped ? "OLD-REGION-STOPPED" : "CHECK"));
  if (options.old_region_stopped)
    return "the standbys are a new cluster\n" + losses +
           "it has no replicas yet: add an empty node for each shard, and run cluster set "
           "--replicas 1\n";
  fmt::print("{}", losses);
  std::fflush(stdout);
  return Fail(Code::kUnavailable,
              "nothing was changed. A silent region may still be serving its users. Make sure that "
              "its nodes are stopped and stay so, and then add --old-region-stopped");
}

}  // namespace cloakroom
