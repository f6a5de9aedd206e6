#include "redis_compat/server/server_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/config/cluster_secrets.h"
#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/modules/cluster/cluster_warnings.h"
#include "redis_compat/server/namespace_warnings.h"
#include "redis_compat/server/server_process.h"
#include "store/base/format.h"
#include "store/base/log.h"
#include "store/base/text/matched_replies.h"
#include "store/base/text/utf8.h"
#include "store/persistence/persistence.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr uint64_t kCallsPerReport = 3;
constexpr TimeMs kRefusalWarnsMs = 60'000;
constexpr size_t kNamesShownMax = 10;
constexpr std::string_view kRejectedConnections = "rejected connections";
constexpr WarningKind kLoginsRefused = "logins_refused";

struct RefusalCause {
  std::string_view error;
  std::string_view remedy;
  WarningKind kind = kLoginsRefused;
  uint64_t count_min = 1;
  // Set for an error that commands other than logins get in normal operation. The warning then
  // appears only if this counter has risen for a login command.
  uint64_t CommandStats::*login_counter = nullptr;
};

constexpr RefusalCause kRefusalCauses[] = {
    {"QUOTA", "Raise the quota of the namespace that INFO sessions shows with refusals"},
    {"OOM", "Raise maxmemory or maxmemory-keys, or add a shard"},
    {"MISCONF", "Free space or repair the disk. The log has the error"},
    {"NOREPLICAS", "Start the missing replicas"},
    {"WRONGDB", "Give the site on the other database its own namespace, or see SESSION.DATABASE"},
    {kRejectedConnections, "Raise maxclients, or set a password if protected-mode rejects them"},
    {.error = "SESSLIMIT",
     .remedy = "Unless the session limit is meant to reject them, raise max or set on-limit evict",
     .kind = "logins_limited"},
    {.error = "WRONGPASS",
     .remedy = "Correct the password of the client that ACL LOG shows",
     .count_min = 5},  // tolerate a few mistyped passwords
    {.error = "NOPERM",
     .remedy = "Grant what ACL LOG shows as denied",
     .login_counter = &CommandStats::rejected},
    {.error = "NOAUTH",
     .remedy = "Give the application its password",
     .login_counter = &CommandStats::rejected},
    {.error = "TOOBIG",
     .remedy = "Raise max-bytes in the policy",
     .login_counter = &CommandStats::failed},
    {.error = "READONLY",
     .remedy = "Point the application at the primary",
     .login_counter = &CommandStats::rejected},
};

/// Counts the failed calls of the commands that can create a session.
uint64_t CountFailedLogins(const Registry& registry, uint64_t CommandStats::*counter) {
  uint64_t count = 0;
  for (const std::string_view name :
       {"session.create", "session.anon", "session.put", "session.rotate", "session.save"})
    if (const Command* const command = registry.FindOriginal(name))
      count += command->stats.*counter;
  return count;
}

std::string SomeNames(std::vector<std::string> names) {
  if (const size_t count = names.size(); count > kNamesShownMax) {
    names.resize(kNamesShownMax);
    names.back() += fmt::format(" and {} more", count - kNamesShownMax);
  }
  std::string text;
  AppendPrintable(text, JoinText(names, ", "));
  return text;
}

std::string ClientAddressOf(const TopologyNode& node) {
  return fmt::format("{}:{}", node.host, node.port);
}

std::vector<std::string> WarningTexts(const std::vector<ServerWarning>& warnings) {
  std::vector<std::string> texts;
  texts.reserve(warnings.size());
  for (const ServerWarning& each : warnings) texts.push_back(each.problem + ". " + each.remedy);
  return texts;
}

}  // namespace

void ServerWarnings::Housekeep() {
  if (++calls_ % kCallsPerReport != 0) return;
  const std::vector<ServerWarning> warnings = Shared();
  ClusterNode* const cluster = parts_.cluster;
  if (cluster != nullptr && cluster->topology() != nullptr)
    cluster->warning_reports().Update(*cluster->topology(), cluster->self(),
                                      WarningTexts(warnings));
}

std::vector<ServerWarning> ServerWarnings::Shared() {
  std::vector<ServerWarning> warnings;
  WarnOfRefusals(warnings);
  WarnOfAuditLosses(warnings);
  WarnOfHistoryLosses(warnings);
  WarnOfNamespaces(warnings);
  parts_.process.Warn(warnings);
  WarnOfDiskSpace(warnings);
  WarnOfPasswords(warnings);
  parts_.required_password.Warn(warnings);
  if (env_.tls != nullptr)
    env_.tls->Warn(parts_.cluster == nullptr ? "" : ClusterHostOf(parts_.settings), warnings);
  parts_.copy_out.Warn(warnings);
  if (parts_.cluster != nullptr) parts_.cluster->WarnOfRemoteReplicas(warnings);
  return warnings;
}

std::vector<ServerWarning> ServerWarnings::Own() {
  std::vector<ServerWarning> warnings = Shared();
  if (parts_.cluster != nullptr) WarnOfSecrets(warnings);
  return warnings;
}

std::set<std::string_view> ServerWarnings::Kinds() {
  std::set<std::string_view> kinds;
  for (const ServerWarning& each : Own()) kinds.insert(each.kind.name);
  if (parts_.cluster == nullptr) return kinds;
  const Keyspace& keys = parts_.dispatcher.shard().keys();
  for (const ClusterWarning& each : ClusterWarnings(parts_.server, keys, false))
    kinds.insert(each.kind.name);
  return kinds;
}

std::vector<std::string> ServerWarnings::OfCluster() {
  const Topology* const topology = parts_.cluster == nullptr ? nullptr : parts_.cluster->topology();
  if (topology == nullptr) return {};
  const std::vector<std::string> own = WarningTexts(Own());
  // The addresses of the nodes that report each warning.
  std::map<std::string_view, std::vector<std::string>> nodes;
  for (const TopologyNode& node : topology->nodes)
    for (const std::string& text : node.id == parts_.cluster->self()
                                       ? std::span(own)
                                       : parts_.cluster->warning_reports().WarningsOf(node.id))
      nodes[text].push_back(ClientAddressOf(node));
  std::vector<std::string> texts;
  texts.reserve(nodes.size());
  for (const auto& [text, names] : nodes)
    texts.push_back(fmt::format("{}{}: {}", kNodeWarningPrefix, SomeNames(names), text));
  return texts;
}

void ServerWarnings::Reset() {
  refusals_.clear();
  parts_.dispatcher.shard().keys().sessions().namespaces().ForgetFindings();
  if (env_.tls != nullptr) env_.tls->ForgetPeers();
}

/// Warns about refused commands. It samples the error counters, and so adds no cost to commands.
void ServerWarnings::WarnOfRefusals(std::vector<ServerWarning>& warnings) {
  const TimeMs now = env_.clock.WallMs();
  const auto& errors = parts_.dispatcher.meter().counters().errors;
  for (const RefusalCause& cause : kRefusalCauses) {
    const auto error = errors.find(cause.error);
    const uint64_t count = cause.error == kRejectedConnections
                               ? parts_.connections.refused_connections
                           : error == errors.end() ? 0
                                                   : error->second;
    Refusals& its = refusals_[cause.error];
    if (std::abs(now - its.last_ms) >= kRefusalWarnsMs) its.recent = 0;
    const uint64_t logins =
        cause.login_counter == nullptr
            ? count
            : CountFailedLogins(parts_.dispatcher.registry(), cause.login_counter);
    if (std::exchange(its.failed_logins, logins) < logins && count > its.counted) {
      its.recent += count - its.counted;
      its.last_ms = now;
    }
    its.counted = count;
    if (its.recent >= cause.count_min)
      warnings.push_back(
          {cause.kind,
           fmt::format("Logins or other requests were refused in the last minute: {}", cause.error),
           std::string(cause.remedy)});
  }
}

bool ServerWarnings::Losses::Sample(uint64_t counter, TimeMs now, std::string_view problem) {
  const bool was_recent = count > 0 && std::abs(now - last_ms) < kRefusalWarnsMs;
  if (std::exchange(count, counter) >= counter) return was_recent && counter > 0;
  if (!was_recent) Log(LogLevel::kWarning, "{}", problem);
  last_ms = now;
  return true;
}

void ServerWarnings::WarnOfAuditLosses(std::vector<ServerWarning>& warnings) {
  const LineSink::Losses losses = parts_.dispatcher.services().audit().losses();
  if (audit_losses_.Sample(losses.lines, env_.clock.WallMs(),
                           "The audit log drops lines: " + losses.cause))
    warnings.push_back({"audit_log",
                        "The audit log has dropped lines in the last minute: " + losses.cause,
                        "Free space for audit-log, or move it to a faster disk"});
}

void ServerWarnings::WarnOfHistoryLosses(std::vector<ServerWarning>& warnings) {
  constexpr const char* kProblem =
      "History records of revoked sessions were dropped to free memory, so remembered devices may "
      "log in again";
  const uint64_t losses = parts_.dispatcher.shard().evictor().history().counters().revocations;
  if (history_losses_.Sample(losses, env_.clock.WallMs(), kProblem))
    warnings.push_back({"memory_history", kProblem,
                        "Replace the application's remember tokens. Then raise maxmemory, add a "
                        "shard, or shorten the policy's history"});
}

void ServerWarnings::WarnOfNamespaces(std::vector<ServerWarning>& warnings) {
  std::set<std::string> problems;
  for (ServerWarning& each :
       NamespaceWarnings(parts_.dispatcher.shard().keys().sessions().namespaces())) {
    if (!namespace_problems_.contains(each.problem))
      Log(LogLevel::kWarning, "{}. {}", each.problem, each.remedy);
    problems.insert(each.problem);
    warnings.push_back(std::move(each));
  }
  namespace_problems_ = std::move(problems);
}

void ServerWarnings::WarnOfDiskSpace(std::vector<ServerWarning>& warnings) const {
  if (parts_.persistence == nullptr || parts_.settings.cluster.witness) return;
  const PersistenceStatus status = parts_.persistence->status();
  if (!status.disk_is_small) return;
  // Round the size up so that the warning rarely changes, because each change is sent to all nodes.
  constexpr uint64_t kStepMb = 32;
  const uint64_t size_mb =
      ((status.disk_recommended_bytes >> 20) + kStepMb - 1) / kStepMb * kStepMb;
  warnings.push_back(
      {"persistence_space",
       fmt::format("The disk is too small for the snapshots and the log{}",
                   status.reclaimed ? ", so an older snapshot was removed to make room" : ""),
       fmt::format("Give them at least {} MB of space, or lower maxmemory or log-keep", size_mb)});
}

void ServerWarnings::WarnOfPasswords(std::vector<ServerWarning>& warnings) const {
  std::vector<std::string> owners;
  for (const auto& [name, user] : parts_.accounts.users())
    if (user->is_on && parts_.accounts.HasLineBreak(*user)) owners.push_back("account " + name);
  if (EndsInLineBreak(parts_.settings.primary_password)) owners.emplace_back("masterauth");
  if (owners.empty()) return;
  warnings.push_back({"password",
                      fmt::format("The password of {} ends with a newline, which most clients drop",
                                  SomeNames(owners)),
                      "Set it without the newline, also in the file or Secret that it comes from"});
}

/// Warns about problems with the cluster secret. Reading the secret file may block, so this check
/// runs only on request, never in housekeeping.
void ServerWarnings::WarnOfSecrets(std::vector<ServerWarning>& warnings) const {
  const WarningReports& reports = parts_.cluster->warning_reports();
  const Result<std::vector<std::string>> in_file =
      ReadClusterSecrets(parts_.settings.cluster.secret_file);
  if (!in_file || !reports.AreLoaded(*in_file))
    warnings.push_back({"cluster_secret",
                        "cluster-secret-file is unusable or has changed since it was loaded, which "
                        "takes effect at the next restart",
                        "Check the file, and load it with CONFIG SET cluster-secret-file"});
  if (parts_.cluster->topology() == nullptr) return;
  std::vector<std::string> others;
  for (const TopologyNode& node : parts_.cluster->topology()->nodes)
    if (reports.HasOtherSecrets(node.id)) others.push_back(ClientAddressOf(node));
  if (others.empty()) return;
  warnings.push_back(
      {"cluster_secret",
       fmt::format("The cluster secret differs from that of {}, so new connections may fail",
                   SomeNames(others)),
       "Give all nodes the same cluster-secret-file, and load it with CONFIG SET"});
}

}  // namespace cloakroom
