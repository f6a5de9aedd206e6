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
    const ClusterReport its = ReportOf(there).value_or(ClusterReport());
    const ClusterReport::Node* const self = its.Find(its.self);
    if (its.cluster == report.cluster && self != nullptr && self->role == "primary")
      return Fail(Code::kUnavailable,
                  "the old region is running: {} answers as a primary. Stop all its nodes first",
                  NameOf(node));
  }
  return {};
}

}  // namespace

Result<std::string> PromoteStandbys(const Endpoint& endpoint, bool old_region_stopped) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  // Any other node refuses the command itself.
  if (const auto* const self = report.Find(report.self); self != nullptr && self->IsStandby())
    TRY_VOID(CheckNoOldPrimary(endpoint, report));
  // Progress lines would show the warnings about the lost region, whose advice does not apply.
  constexpr int kNoProgressMs = 60'000;
  TRY(const std::string losses,
      CallWithProgress(endpoint,
                       {"CLUSTER", "PROMOTE", old_region_stopped ? "OLD-REGION-STOPPED" : "CHECK"},
                       kNoProgressMs));
  if (old_region_stopped)
    return "the standbys are a new cluster\n" + losses +
           "it has no replicas yet: turn cluster-standby off, add empty nodes, and run cluster set "
           "--replicas 1\n";
  fmt::print("{}", losses);
  std::fflush(stdout);
  return Fail(Code::kUnavailable,
              "nothing was changed. A silent region may still be serving its users. Make sure that "
              "its nodes are stopped and stay so, and then add --old-region-stopped");
}

}  // namespace cloakroom
