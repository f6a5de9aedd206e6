#include "store/cluster/node/warning_reports.h"

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/cluster/topology/heartbeats.h"
#include "store/tls/tls_context.h"

namespace cloakroom {
namespace {

// A warning report must stay valid even if the next report is lost.
static_assert(WarningReports::kExpiryMs > 2 * WarningReports::kRepeatMs);

std::string NamesOfSecrets(std::span<const std::string> secrets) {
  std::string names;
  for (const std::string& secret : secrets) names += TlsContext::NameOfKey(secret);
  return names;
}

}  // namespace

void WarningReports::SetSecrets(std::span<const std::string> secrets) {
  secret_names_ = NamesOfSecrets(secrets);
  // The secrets' names need a fixed length, because they are sent without separators.
  DCHECK(secret_names_.size() == 32 * secrets.size());
}

bool WarningReports::AreLoaded(std::span<const std::string> secrets) const {
  return NamesOfSecrets(secrets) == secret_names_;
}

void WarningReports::Update(const Topology& topology, NodeId self,
                            const std::vector<std::string>& warnings) {
  std::erase_if(received_, [&topology](const auto& each) { return !topology.Find(each.first); });
  std::string payload;
  AppendSized(payload, secret_names_);
  AppendVarint(payload, warnings.size());
  for (const std::string& warning : warnings) AppendSized(payload, warning);
  const int64_t now_us = clock_.MonotonicUs();
  const bool repeats =
      (!secret_names_.empty() || !warnings.empty()) && !InjectBug(Bug::kReportsWarningsOnce);
  if (payload == sent_ && (!repeats || now_us < repeat_us_)) return;
  sent_ = std::move(payload);
  repeat_us_ = now_us + kRepeatMs * 1000;
  const bool reaches_all = IsFullMesh(topology) || HasNode(topology.voters, self);
  for (const TopologyNode& node : topology.nodes)
    if (node.id != self && (reaches_all || HasNode(topology.voters, node.id)))
      send_(node.id, sent_);
}

void WarningReports::OnMessage(NodeId from, std::string_view payload) {
  ByteReader in(payload);
  Report report{std::string(in.Sized()), {}, clock_.MonotonicUs() + kExpiryMs * 1000};
  for (uint64_t count = in.Varint(); count > 0 && in.ok(); --count)
    report.warnings.emplace_back(in.Sized());
  if (in.ok()) received_[from] = std::move(report);
}

const WarningReports::Report* WarningReports::ReportOf(NodeId node) const {
  const auto found = received_.find(node);
  const bool is_recent =
      found != received_.end() && clock_.MonotonicUs() < found->second.expires_us;
  return is_recent ? &found->second : nullptr;
}

std::span<const std::string> WarningReports::WarningsOf(NodeId node) const {
  const Report* const report = ReportOf(node);
  return report == nullptr ? std::span<const std::string>() : report->warnings;
}

bool WarningReports::HasOtherSecrets(NodeId node) const {
  const Report* const report = ReportOf(node);
  return report != nullptr && report->secret_names != secret_names_ &&
         !InjectBug(Bug::kIgnoresOtherSecrets);
}

}  // namespace cloakroom
