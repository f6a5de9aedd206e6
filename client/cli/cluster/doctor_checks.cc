#include "client/cli/cluster/doctor_checks.h"

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/largest_keys.h"
#include "store/base/format.h"
#include "store/base/number.h"
#include "store/base/text/matched_replies.h"
#include "store/tls/certificates.h"

namespace cloakroom {
namespace {

constexpr int64_t kBackupAgeHoursMax = 26;  // matches the backup alert in docker/alerts.yml
constexpr int64_t kSaveIntervalSecondsMin = 3600;

std::string MegabytesText(int64_t bytes) {
  return fmt::format("{:.1f} MB", static_cast<double>(bytes) / 1e6);
}

/// Parses "name=value,name=value".
std::map<std::string, std::string> PairsOfInfoLine(const std::string& text) {
  return absl::StrSplit(absl::StrReplaceAll(text, {{"=", ","}}), ',');
}

/// Whether a list of addresses, as in option `bind`, has only loopback addresses.
bool IsLoopbackOnly(const std::string& addresses) {
  const std::vector<std::string> all = absl::StrSplit(addresses, ' ', absl::SkipEmpty());
  return std::ranges::all_of(all, [](std::string_view address) {
    if (address.starts_with('-')) address.remove_prefix(1);
    return address.starts_with("127.") || address == "::1" || address == "localhost";
  });
}

Result<std::vector<std::string>> AskStrings(Link& link, const std::vector<std::string>& args) {
  TRY(ReplyPtr reply, link.Call(args));
  if (reply->type != REDIS_REPLY_ARRAY) {
    TRY_VOID(TextOf(std::move(reply)));
    return Fail(Code::kUnavailable, "unexpected reply");
  }
  std::vector<std::string> strings;
  for (const redisReply* const each : PartsOf(*reply)) strings.emplace_back(TextIn(*each));
  return strings;
}

/// Lists the names of the `commands` that `user` may run on at least some keys or namespaces.
Result<std::string> AllowedCommands(Link& link, const std::string& user,
                                    std::initializer_list<const char*> commands) {
  std::string names;
  for (const char* const command : commands) {
    std::vector<std::string> args = absl::StrSplit(command, ' ');
    args.insert(args.begin(), {"ACL", "DRYRUN", user});
    Result<std::string> verdict = AskNode(link, args);
    // Skip a command that rename-command has removed.
    if (!verdict && verdict.error().message.starts_with("ERR Command '")) continue;
    if (!verdict) return verdict;
    if (verdict->find("permissions to run") == std::string::npos)
      names += (names.empty() ? "" : ", ") + args[3];
  }
  return names;
}

/// Whether an ACL rule grants only some keys or namespaces.
bool IsScopedRule(const std::string& rule) {
  return (rule.starts_with('~') && rule != "~*") || (rule.starts_with("ns:") && rule != "ns:*");
}

/// The checks of one node. Each adds its findings to the diagnosis.
class NodeExam {
 public:
  NodeExam(Diagnosis& diagnosis, std::string name) : diagnosis_(diagnosis), name_(std::move(name)) {
    diagnosis_.nodes.push_back(name_);
  }

  /// Runs all checks, and returns the node's cluster report if it provided one.
  std::optional<ClusterReport> Run(const Endpoint& endpoint) {
    Result<Link> link = Link::Open(endpoint);
    const Result<void> informed = link ? ReadInfo(*link) : tl::unexpected(link.error());
    if (!Checked("the node", informed)) return std::nullopt;
    if (strverscmp(version().c_str(), kOldestServerVersion) < 0) {
      Add("unchecked", WithNeededVersion("Cannot check version " + version()), "Upgrade the node");
      return std::nullopt;
    }
    if (Checked("the configuration", ReadOptions(*link))) {
      CheckTls();
      if (fields_["cluster-witness"] != "yes") {
        CheckMemory();
        CheckKeys(*link);
        CheckPersistence();
      }
      CheckMonitoring();
    }
    CheckWarnings();
    CheckQuotas();
    CheckDisk();
    Checked("the accounts", CheckAccounts(*link));
    CheckBackups();
    ListCopies();
    Result<ClusterReport> report = AskReport(*link);
    if (report) {
      if (const ClusterReport::Node* const self = report->Find(report->self))
        CheckName(endpoint, self->host);
      CheckCluster(*report);
      return *std::move(report);
    }
    if (report.error().message.ends_with(kClusterDisabled))
      CheckSingleServer(*link);
    else
      Checked("the cluster", tl::unexpected(report.error()));
    return std::nullopt;
  }

  /// Checks the password and the certificates with which doctor itself connects.
  void CheckCredentials(const Endpoint& endpoint) {
    if (endpoint.password.ends_with('\n') || endpoint.password.ends_with('\r'))
      Add("password", "The password that doctor was given ends with a newline",
          "Remove the newline from the file or Secret that it comes from");
    if (!endpoint.tls || !fields_.contains("server_time_usec")) return;
    for (const std::string& path : {endpoint.tls->ca_file, endpoint.tls->cert_file}) {
      std::ifstream file(path);
      const auto expiry = FileExpiryOf({path, {std::istreambuf_iterator<char>(file), {}}});
      if (expiry && expiry->at_ms - Number("server_time_usec") / 1000 < kExpiryNoticeMs)
        Add("tls",
            fmt::format("The certificate {} in {} has expired, or will within a week: {}",
                        expiry->subject, path, UtcText(expiry->at_ms)),
            "Replace it here, and in all clients that have a copy");
    }
  }

  void Add(const std::string& check, const std::string& problem, std::string remedy) {
    Merge({check, problem, std::move(remedy), {name_}}, diagnosis_.findings);
  }

  [[nodiscard]] const std::string& version() { return fields_["cloakroom_version"]; }

 private:
  /// Adds information that does not make doctor fail.
  void Remark(const std::string& check, const std::string& text, std::string advice) {
    Merge({check, text, std::move(advice), {name_}}, diagnosis_.remarks);
  }

  void Merge(DoctorFinding entry, std::vector<DoctorFinding>& list) const {
    const auto same = std::ranges::find(list, entry.problem, &DoctorFinding::problem);
    if (same == list.end())
      list.push_back(std::move(entry));
    else
      same->nodes.push_back(name_);
  }

  /// Records a finding if `subject` could not be checked. Returns whether the check succeeded.
  bool Checked(std::string_view subject, const Result<void>& result) {
    if (result) return true;
    Add("unchecked", fmt::format("Cannot check {}: {}", subject, result.error().message),
        result.error().code == Code::kVerbatim
            ? "Run doctor as an administrator (--user, REDISCLI_AUTH), once the node is ready"
            : "Start the node, or correct the address, the TLS options or the firewall");
    return false;
  }

  Result<void> ReadInfo(Link& link) {
    TRY(const std::string text, AskNode(link, {"INFO", "default", "warnings"}));
    for (const absl::string_view line : absl::StrSplit(text, "\r\n"))
      if (const size_t colon = line.find(':'); colon != line.npos)
        fields_.emplace(line.substr(0, colon), line.substr(colon + 1));
    if (version().empty()) return Fail(Code::kUnavailable, "it is not a Cloakroom server");
    return {};
  }

  /// Asks for the options by name, so that no password is sent.
  Result<void> ReadOptions(Link& link) {
    TRY(const auto pairs,
        AskStrings(link, {"CONFIG", "GET", "port", "tls-port", "bind", "admin-*", "cluster-*",
                          "appendonly", "appendfsync", "save", "audit-log"}));
    for (size_t i = 0; i + 1 < pairs.size(); i += 2) fields_[pairs[i]] = pairs[i + 1];
    return {};
  }

  /// Returns a numeric field, or 0 if the node has not reported the field.
  int64_t Number(const std::string& name) {
    int64_t number = 0;
    return ParseInteger(fields_[name], number) ? number : 0;
  }

  void CheckTls() {
    if (Number("port") != 0)
      Add("tls", "Clients can connect without TLS",
          "Set port 0, and tls-port to the former port, with a certificate; then restart");
    if (fields_["tls_openssl_version"].starts_with("3.0."))
      Remark("tls", "OpenSSL 3.0 has slow handshakes, which delays clients that reconnect at once",
             "With thousands of connections, use OpenSSL 3.5 or later, as in Debian 13 and the "
             "container image");
  }

  /// Checks that the certificate has the name that the node announces, to which cluster-aware
  /// clients connect. The tool itself also accepts the name that it was given.
  void CheckName(Endpoint endpoint, const std::string& host) {
    if (!endpoint.tls || !endpoint.socket.empty() || !endpoint.tls->server_name.empty() ||
        endpoint.tls->check != TlsOptions::Check::kAuthorityAndName || has_address_warning_)
      return;
    endpoint.tls->server_name = host;
    endpoint.tls->other_name.clear();
    endpoint.tls->name_advice.clear();
    if (const Result<Link> link = Link::Connect(endpoint); !link)
      Add("tls",
          fmt::format("Clients that verify the certificate for {} fail: {}", host,
                      link.error().message),
          "Issue a certificate that lists it. If clients verify another name, pass that with "
          "--sni");
  }

  /// Adds the node's own warnings to the findings.
  void CheckWarnings() {
    if (!fields_.contains("warning_count"))
      return Add("unchecked", "Cannot check certificates, secrets, copy-out and refusals",
                 "Use an account that is not limited to keys or namespaces");
    for (int64_t i = 0; i < Number("warning_count"); ++i) {
      const std::string field = fmt::format("warning_{}_", i);
      if (!fields_.contains(field + "kind")) break;
      const std::string kind = fields_[field + "kind"];
      has_address_warning_ = has_address_warning_ || kind == "tls_address";
      Add(kind.substr(0, kind.find('_')), fields_[field + "problem"], fields_[field + "remedy"]);
    }
  }

  /// Anonymous sessions are evicted to free space, so only user sessions can exhaust a quota.
  void CheckQuotas() {
    for (const auto& [ns, text] : fields_) {
      if (!text.starts_with("live=")) continue;
      std::map<std::string, std::string> figures = PairsOfInfoLine(text);
      const auto figure = [&figures](const char* name) {
        int64_t number = 0;
        return ParseInteger(figures[name], number) ? static_cast<double>(number) : 0;
      };
      const double of_users = figure("live") - figure("anonymous");
      const auto is_almost_full = [&](const char* used, const char* limit) {
        return figure(limit) > 0 && of_users > 0 &&
               figure(used) * of_users / figure("live") > 0.9 * figure(limit);
      };
      if (is_almost_full("live", "max_sessions") || is_almost_full("bytes", "max_memory"))
        Add("logins",
            fmt::format("Users take over 90 % of the quota of {}, beyond which logins are refused",
                        ns),
            "Raise max-sessions or max-memory with SESSION.POLICY");
    }
  }

  void CheckMemory() {
    const int64_t limit = Number("maxmemory_effective");
    int64_t available = Number("total_system_memory");
    if (const int64_t cgroup = Number("cgroup_memory_limit"))
      available = std::min(available, cgroup);
    const int64_t ordinary = Number("used_memory_history_ordinary");
    const int64_t used = Number("used_memory") - ordinary;
    const bool is_almost_full = limit != 0 && used > limit / 10 * 9;
    if (Number("maxmemory") > available / 4 * 3)
      Add("memory", "maxmemory leaves too little headroom",
          "Set maxmemory to at most 75 % of the memory of the machine or container");
    else if (is_almost_full && used - Number("used_memory_evictable") > limit / 10 * 9)
      Add("memory", "Over 90 % of maxmemory is in use",
          "Raise maxmemory, add a shard, or shorten the sessions' lifetime or history");
    else if (is_almost_full)
      Remark("memory", "Anonymous sessions fill the memory, and will be evicted for new sessions",
             "Unless this is a flood, raise maxmemory or shorten their lifetime");
    if (const int64_t history = Number("used_memory_history"))
      Remark(
          "memory",
          fmt::format(
              "The history of ended sessions takes {}, of which expiries and logouts take {}",
              MegabytesText(history), MegabytesText(ordinary)),
          "It gives way to logins. To keep less, lower history or history-max with SESSION.POLICY");
    const std::string& policy = fields_["maxmemory_policy"];
    if (policy != "noeviction" && policy != "sessions-anonymous-first")
      Add("memory", "A full node evicts keys, which may hold logins or jobs",
          "Set maxmemory-policy noeviction");
  }

  /// Checks that keys cannot crowd out sessions, and names the largest if they take much memory.
  void CheckKeys(Link& link) {
    const int64_t used = Number("used_memory_keys");
    // A limit at or above maxmemory protects nothing.
    const int64_t total = Number("maxmemory");
    const int64_t limit =
        total != 0 && Number("maxmemory_keys") >= total ? 0 : Number("maxmemory_keys");
    const bool are_many = limit == 0 ? total != 0 && used > total / 4 : used > limit / 10 * 8;
    // A cache normally stays at its limit.
    if (!are_many || (limit != 0 && fields_["maxmemory_policy"].starts_with("allkeys-"))) return;
    const std::string problem = limit == 0
                                    ? "Keys have no limit, so a queue or cache can stop logins"
                                    : "Keys use over 80 % of maxmemory-keys";
    const bool is_known =
        std::ranges::count(diagnosis_.findings, problem, &DoctorFinding::problem) +
            std::ranges::count(diagnosis_.remarks, problem, &DoctorFinding::problem) >
        0;
    // Any node scans the keys of the whole cluster, so one search is enough.
    const std::string largest = is_known ? "" : DescribeLargestKeys(link, used / 100);
    if (limit == 0)
      Remark("memory", problem, "Set maxmemory-keys to a part of maxmemory" + largest);
    else
      Add("memory", problem, "Start the workers, delete keys, or raise the limit" + largest);
  }

  std::string DescribeLargestKeys(Link& link, int64_t bytes_min) {
    std::vector<std::string> databases;
    for (const auto& [name, value] : fields_)
      if (name.starts_with("db") && value.starts_with("keys=")) databases.push_back(name.substr(2));
    const Result<std::vector<KeyGroup>> groups = FindLargestKeys(link, databases, bytes_min);
    if (!groups) return ". The largest keys are unknown: " + groups.error().message;
    std::string text;
    for (const KeyGroup& group : *groups)
      text += fmt::format("{} {} ({})", text.empty() ? ". The largest keys:" : ",", group.name,
                          MegabytesText(group.bytes));
    return text;
  }

  void CheckPersistence() {
    if (Number("test_mode") != 0)
      return Add("persistence",
                 "The server is in test mode: it saves nothing, and clients can erase all data",
                 "Restart it without test-mode, unless only tests use it");
    if (fields_["appendonly"] != "yes")
      return Add("persistence", "The log is off, so a crash loses recent writes and all sessions",
                 "Set appendonly yes");
    if (fields_["appendfsync"] == "no")
      Add("persistence", "The log is not synced to disk", "Set appendfsync everysec");
    const std::vector<std::string> rules =
        absl::StrSplit(fields_["save"], ' ');  // the `save` option is "SECONDS CHANGES ..."
    int64_t interval_s = kSaveIntervalSecondsMin;
    for (size_t i = 0; i < rules.size(); i += 2)
      if (int64_t seconds = 0; ParseInteger(rules[i], seconds))
        interval_s = std::clamp<int64_t>(seconds, 1, interval_s);
    if (interval_s == kSaveIntervalSecondsMin) return;
    const int64_t bytes = Number(Number("image_bytes") > 0 ? "image_bytes" : "used_memory");
    Add("persistence",
        fmt::format("The save rules rewrite all data as often as every {} s, up to {} of disk "
                    "writes a day, although the log already protects it",
                    interval_s, MegabytesText(bytes * 86'400 / interval_s)),
        "Set save \"3600 1\"");
  }

  void CheckDisk() {
    if (Number("loading") != 0)
      Add("persistence", "The node is loading its data", "Wait, and run doctor again");
    for (const char* const field :
         {"disk_status", "aof_last_write_status", "rdb_last_bgsave_status"})
      if (fields_.contains(field) && fields_[field] != "ok")
        Add("persistence", fmt::format("Writing to disk fails: {} is {}", field, fields_[field]),
            "Free space or repair the disk; the node's log has the error");
  }

  void ListCopies() {
    std::map<std::string, std::string> copy = PairsOfInfoLine(fields_["copy_out"]);
    if (copy.contains("target") && copy["state"] != "stopped" && copy["state"] != "failed")
      Remark("copyout", fmt::format("All data is copied out to {}", copy["target"]),
             "Unless you have started that, follow docs/incidents.md. cloakroom-cli access lists "
             "all that has access");
  }

  void CheckMonitoring() {
    if (fields_["audit-log"].empty())
      Add("audit", "There is no audit log, so an incident cannot be traced",
          "Set audit-log /var/log/cloakroom/audit.log, and restart");
    if (Number("admin-port") == 0)
      Add("monitoring", "The node serves no metrics",
          "Set admin-port 9121, restart, and have Prometheus scrape it");
    else if (IsLoopbackOnly(fields_["admin-bind"]) && !IsLoopbackOnly(fields_["bind"]))
      Add("monitoring", "Other machines cannot read the metrics",
          "Set admin-bind to the node's private address, and restart");
  }

  /// Checks the ACL accounts. An account is assumed to belong to an application if it may write
  /// data, and is either limited to some keys or namespaces, or unable to change accounts.
  Result<void> CheckAccounts(Link& link) {
    TRY(const auto lines, AskStrings(link, {"ACL", "LIST"}));
    bool has_application = false;
    bool finds_users = false;
    for (const std::string& line : lines) {
      // Each line has the form "user NAME on RULES".
      const std::vector<std::string> args = absl::StrSplit(line, ' ');
      if (args.size() < 3 || args[2] != "on") continue;
      const std::string& user = args[1];
      if (std::find(args.begin() + 2, args.end(), "nopass") != args.end())
        Add("password", fmt::format("The account {} needs no password", user),
            user == "default" ? "Set requirepass to a long random password"
                              : fmt::format("Run ACL SETUSER {} >PASSWORD", user));
      TRY(const auto admin, AllowedCommands(link, user, {"ACL SETUSER x"}));
      TRY(const auto writes, AllowedCommands(link, user,
                                             {"SESSION.CREATE x x", "USER.CREATE x 1 FIELDS 1 x x",
                                              "SET x x", "SETEX x 1 x", "HSET x x x"}));
      const bool is_scoped = user != "default" && std::ranges::any_of(args, IsScopedRule);
      if (writes.empty() || (!admin.empty() && !is_scoped)) continue;
      has_application = true;
      TRY(const auto finds, AllowedCommands(link, user, {"USER.FIND x x x"}));
      finds_users = finds_users || !finds.empty();
      TRY(const auto dangerous,
          AllowedCommands(link, user,
                          {"SESSION.REVOKEALL x", "SESSION.SCAN x 0", "SESSION.REVOKEMATCH x",
                           "SESSION.BLOCK x x", "SESSION.UNBLOCK x x", "USER.SCAN x 0", "FLUSHALL",
                           "FLUSHDB", "CONFIG SET x x", "SHUTDOWN", "SYNC", "ACL SETUSER x"}));
      if (!dangerous.empty())
        Add("accounts", fmt::format("The application account {} may run {}", user, dangerous),
            fmt::format("Run ACL SETUSER {} -@dangerous", user));
    }
    if (!has_application)
      Add("accounts", "Applications have no account without an administrator's rights",
          "Run ACL SETUSER NAME reset on >PASSWORD +@session +@id +@user +@friend +@connection "
          "+@transaction +cluster|slots +cluster|shards +cluster|nodes +cluster|info "
          "+subscribe +unsubscribe +session.read +session.update -@dangerous ns:NAME");
    else if (!finds_users && Number("table_users") > 0)
      Add("accounts", "There are users, but no application account may run USER.FIND",
          "Run ACL SETUSER NAME +@id +@user +@friend -@dangerous");
    return {};
  }

  void CheckBackups() {
    constexpr const char* kRemedy =
        "Run cloakroom-cli backup create DIR daily, by cloakroom-backup.timer or the chart's "
        "backup.enabled. If that is set up, read its log";
    const int64_t taken_s = Number("last_backup_time");
    if (taken_s == 0)
      Add("backups", "There has never been a complete backup", kRemedy);
    else if (taken_s < Number("server_time_usec") / 1'000'000 - kBackupAgeHoursMax * 3600)
      Add("backups", fmt::format("The last backup is over {} hours old", kBackupAgeHoursMax),
          kRemedy);
    if (fields_["last_backup_status"] != "ok")
      Add("backups", "The last BACKUP has failed",
          "Fix the error in the node's log, and repeat it");
  }

  void CheckSingleServer(Link& link) {
    // DBSIZE fails if the data is unreadable, for example during an unfinished restore.
    if (const Result<std::string> size = AskNode(link, {"DBSIZE"}); !size)
      Checked("the data", tl::unexpected(size.error()));
    if (fields_["role"] == "master" && Number("connected_slaves") == 0)
      Add("cluster", "This server has no replica, so nothing can take over",
          "Run a cluster of three nodes");
    if (fields_["master_link_status"] == "down")
      Add("cluster", "This replica has lost its primary",
          "Fix what master_link_error in INFO replication reports");
  }

  void CheckCluster(const ClusterReport& report) {
    // The first sentence of a warning is the problem. Further ones give the cause or the remedy.
    for (const std::string& warning : report.warnings) {
      if (warning.starts_with(kNodeWarningPrefix)) continue;  // each node reports its own warnings
      const size_t end = warning.find(". ");
      Add("cluster", warning.substr(0, end),
          end != warning.npos ? warning.substr(end + 2)
                              : "See cluster status. Each shard needs two running nodes, and "
                                "cluster set --replicas 1 or more");
    }
    if (const ClusterReport::Node* const self = report.Find(report.self)) {
      const auto of_shard = std::ranges::count_if(report.nodes, [self](const auto& node) {
        return node.shard == self->shard && !node.IsStandby();
      });
      if (Number("connected_slaves") > (self->role == "primary" ? of_shard - 1 : 0))
        Remark("copyout", "A replica outside the cluster receives this node's data",
               "cloakroom-cli access shows its account and address");
    }
    if (report.moves_stopped) Add("cluster", "Slot migration is stopped", "Run cluster rebalance");
    if (fields_.contains("cluster-secret-file") && fields_["cluster-secret-file"].empty())
      Add("cluster", "Traffic between nodes is neither authenticated nor encrypted",
          "Set cluster-secret-file on all nodes; cluster secret prints a secret");
    const auto shares_machine = [&report](const ClusterReport::Node& node) {
      return node.host == report.nodes.front().host && !IsLoopbackOnly(node.host);
    };
    if (report.nodes.size() > 1 && std::ranges::all_of(report.nodes, shares_machine))
      Add("cluster", "All nodes are on one machine", "Spread them over three machines");
  }

  Diagnosis& diagnosis_;
  const std::string name_;
  std::map<std::string, std::string> fields_;  // INFO fields and configuration options
  bool has_address_warning_ = false;
};

/// Returns the endpoint with a newline appended to its password if the server accepts only that
/// form. A shell strips a password file's final newline, but the server may have kept it.
Endpoint WithDroppedNewline(const Endpoint& given) {
  const Result<Link> link = Link::Open(given);
  if (link || link.error().message.find("WRONGPASS") == std::string::npos) return given;
  Endpoint longer = given;
  longer.password += '\n';
  return Link::Open(longer) ? longer : given;
}

}  // namespace

Diagnosis Diagnose(const Endpoint& given) {
  const Endpoint endpoint = WithDroppedNewline(given);
  Diagnosis diagnosis;
  NodeExam first(diagnosis, endpoint.Address());
  const ClusterReport report = first.Run(endpoint).value_or(ClusterReport());
  first.CheckCredentials(given);
  for (const ClusterReport::Node& node : report.nodes) {
    if (node.id == report.self) continue;
    NodeExam exam(diagnosis, NameOf(node));
    const std::optional<ClusterReport> own = exam.Run(EndpointOf(node, endpoint));
    if (!own) continue;
    if (own->self != node.id)
      exam.Add("unchecked", fmt::format("Cannot check node {}: another has its address", node.id),
               "If it was replaced, run cluster forget with this id");
    if (exam.version() != first.version())
      exam.Add("cluster", "The nodes run different versions", "Finish the upgrade");
  }
  return diagnosis;
}

}  // namespace cloakroom
