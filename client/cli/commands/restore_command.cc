#include "client/cli/commands/restore_command.h"

#include <fmt/format.h>
#include <poll.h>

#include <filesystem>
#include <map>
#include <memory>
#include <utility>

#include "client/cli/backup/catalog.h"
#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_progress.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/command_info.h"
#include "redis_compat/resp/command_text.h"
#include "store/base/format.h"
#include "store/base/text/utf8.h"
#include "store/cluster/topology/topology.h"
#include "store/restore/restore_driver.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_disk.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_random.h"

namespace cloakroom {
namespace {

/// An account's rules from ACL LIST, split into login rules and permissions.
struct AccountRules {
  std::string login;  // "on" or "off", then "nopass" or the password hashes
  std::string permissions;

  explicit AccountRules(std::string_view rules) {
    ForEachName(rules, [this](std::string_view rule) {
      const bool is_login = rule.starts_with('#') || HasName("on off nopass", rule);
      (is_login ? login : permissions).append(rule) += ' ';
    });
  }
  [[nodiscard]] bool is_open() const { return login == "on nopass "; }
};

/// Merges an account's `rules` from the backup with its current rules on the target, in place.
/// Returns a description of the change.
std::string MergeAccount(std::string_view name, const AccountRules& present,
                         bool restores_passwords, std::string& rules) {
  const AccountRules saved(rules);
  if (name == kDefaultUser && saved.is_open() && !present.is_open()) {
    rules = present.login + present.permissions;
    return "unchanged, because it needs no password in the backup";
  }
  // A new server's default account has no password. Restore the backup's password, so that the data
  // is not exposed.
  const bool takes_login = restores_passwords || (name == kDefaultUser && present.is_open());
  if (!takes_login) rules = present.login + saved.permissions;
  const bool differs = saved.permissions != present.permissions;
  if (saved.login == present.login) return differs ? "permissions restored" : "unchanged";
  return fmt::format("{}{}",
                     takes_login
                         ? "passwords and on/off state replaced by the backup's"
                         : "kept its passwords and on/off state, which differ from the backup's",
                     differs ? "; permissions restored" : "");
}

/// A connection to the given node, which moves on to the other nodes of its cluster when it fails.
class TargetConnection {
 public:
  [[nodiscard]] Result<void> Open(const Endpoint& endpoint) {
    TRY(link_, Link::Open(endpoint));
    endpoints_ = {endpoint};
    if (const Result<ClusterReport> report = AskReport(*link_)) {
      if (report->nodes.empty())
        return Fail(Code::kUnavailable, "the node belongs to no cluster: create one first");
      for (const ClusterReport::Node& node : report->nodes)
        endpoints_.push_back(EndpointOf(node, endpoint));
    }
    return {};
  }

  /// Fetches the target's accounts, keyed by name.
  [[nodiscard]] Result<std::map<std::string, AccountRules>> Accounts() {
    Result<ReplyPtr> reply;
    for (size_t attempt = 0; attempt <= 2 * endpoints_.size(); ++attempt) {
      const Result<void> connected = Reconnect();
      reply = connected ? link_->Call(std::vector<std::string>{"ACL", "LIST"})
                        : Result<ReplyPtr>(tl::unexpected(connected.error()));
      if (reply) break;
      link_.reset();
    }
    TRY_VOID(reply);
    const redisReply& lines = **reply;
    if (lines.type != REDIS_REPLY_ARRAY)
      return Fail(Code::kUnavailable, "a restore of accounts needs ACL LIST, which failed: {}",
                  TextIn(lines));
    std::map<std::string, AccountRules> accounts;
    for (const redisReply* const each : PartsOf(lines)) {
      std::string_view line = TextIn(*each);  // each line is "user NAME RULES"
      line.remove_prefix(line.find(' ') + 1);
      const std::string_view name = line.substr(0, line.find(' '));
      accounts.emplace(name, line.substr(name.size()));
    }
    return accounts;
  }

  [[nodiscard]] Result<std::string> Call(const RestoreLink::Commands& commands) {
    TRY_VOID(Reconnect());
    Result<std::string> reply = Exchange(commands);
    if (reply) return reply;
    const Error& error = reply.error();
    if (error.code != Code::kVerbatim || error.message.starts_with("CLUSTERDOWN")) link_.reset();
    if (error.message.starts_with("NOPERM"))
      return Fail(Code::kVerbatim, "NOPERM a restore needs an account with +@admin");
    return reply;
  }

 private:
  [[nodiscard]] Result<void> Reconnect() {
    if (link_) return {};
    // Every second attempt uses the address that the user gave, because behind a proxy no other
    // address works.
    ++attempts_;
    TRY(link_,
        Link::Open(endpoints_[attempts_ % 2 == 0 ? 0 : (attempts_ / 2 + 1) % endpoints_.size()]));
    return {};
  }

  [[nodiscard]] Result<std::string> Exchange(const RestoreLink::Commands& commands) {
    std::string bytes;
    for (const auto& args : commands)
      AppendCommand(bytes, std::vector<std::string_view>(args.begin(), args.end()));
    TRY_VOID(link_->Write(bytes));
    for (size_t i = 1; i < commands.size(); ++i) TRY_VOID(link_->Next());
    return TextOf(link_->Next());
  }

  std::vector<Endpoint> endpoints_;
  size_t attempts_ = 0;
  std::optional<Link> link_;
};

/// What the tool reports besides the RestoreReport.
struct RestoreDetails {
  std::string source;    // the paths of the backup that was chosen
  std::string accounts;  // one line per account in the backup
};

Result<RestoreOptions> RestoreOptionsOf(const RestoreArguments& arguments,
                                        RestoreDetails& details) {
  if (arguments.paths.empty()) return Fail(Code::kInvalid, "PATH is required");
  RestoreOptions options{.snapshots = arguments.paths,
                         .with_sessions = arguments.with_sessions,
                         .id_margin = arguments.id_margin.value_or(kIdMarginDefault)};
  details.source = JoinText(arguments.paths, " ");
  std::error_code ignored;
  if (arguments.paths.size() > 1 || std::filesystem::is_regular_file(arguments.paths[0], ignored))
    return options;
  TRY(const backups::Backup backup, backups::FindBackup(arguments.paths[0]));
  fmt::print(stderr, "verifying {}\n", backup.path);
  if (const Result<void> intact = VerifyBackup(backup); !intact)
    return Fail(Code::kDamaged, "{} is damaged: {}", backup.path, intact.error().message);
  details.source = backup.path;
  options.snapshots.clear();
  for (const auto& file : backup.manifest->files) options.snapshots.push_back(backup.PathOf(file));
  options.settings = backup.manifest->settings;
  options.is_of_cluster = !backup.manifest->cluster.empty();
  return options;
}

/// Merges each account in `settings` with the same account on the target. Returns one report line
/// per account.
Result<std::string> MergeAccounts(TargetConnection& connection, bool restores_passwords,
                                  std::map<std::string, std::string>& settings) {
  std::optional<std::map<std::string, AccountRules>> accounts;
  std::string lines;
  for (auto& [setting, rules] : settings) {
    if (!setting.starts_with(kUserSetting) || rules.empty()) continue;
    if (!accounts) {
      TRY(accounts, connection.Accounts());
    }
    const std::string name = setting.substr(kUserSetting.size());
    const auto present = accounts->find(name);
    lines += "Account ";
    AppendPrintable(lines, name);
    lines += fmt::format(": {}.\n",
                         present == accounts->end()
                             ? "added, with the backup's passwords"
                             : MergeAccount(name, present->second, restores_passwords, rules));
  }
  return lines;
}

/// Runs the restore and shows its progress.
Result<RestoreReport> RestoreWithProgress(const RestoreArguments& arguments, Clock& clock,
                                          TargetConnection& connection, TargetShards& target,
                                          RestoreDetails& details) {
  TRY(RestoreOptions options, RestoreOptionsOf(arguments, details));
  options.merge_accounts = [&](std::map<std::string, std::string>& settings) -> Result<void> {
    TRY(details.accounts, MergeAccounts(connection, arguments.restore_passwords, settings));
    return {};
  };
  Progress progress("");
  int64_t due_us = 0;
  options.progress = [&](std::string_view stage, double done) {
    if (clock.MonotonicUs() < due_us) return;
    due_us = clock.MonotonicUs() + int64_t{Progress::kLookEachMs} * 1000;
    progress.Show(done, std::string(stage));
  };
  UvLoop loop;
  UvDisk disk(loop);
  return RestoreBackup(disk, options, target);
}

void PrintKeptBlocks(const KeptBlocks& blocks) {
  if (blocks.count > 0)
    fmt::print("Kept the target's {}, and left out {} of those users.\n",
               Counted(blocks.count, "block"), Counted(blocks.sessions_left_out, "session"));
  if (blocks.shorter > 0)
    fmt::print("For {}, the backup had a longer block, which is not restored.\n",
               Counted(blocks.shorter, "user"));
  fmt::print(
      "Users who were blocked after the backup can log in again, unless the target had their "
      "blocks. `audit --event block` lists the blocks to repeat.\n");
}

}  // namespace

Result<void> RunBackupRestore(Endpoint endpoint, const RestoreArguments& arguments) {
  endpoint.timeout = std::chrono::seconds(10);
  TargetConnection connection;
  TRY_VOID(connection.Open(endpoint));
  UvClock clock;
  const RestoreLink link{clock,
                         [&connection](const auto& commands) { return connection.Call(commands); },
                         [](TimeMs span_ms) { poll(nullptr, 0, static_cast<int>(span_ms)); }};
  TargetShards target(link, std::make_unique<UvRandom>()->Next());
  RestoreDetails details;
  Result<RestoreReport> report =
      arguments.abort ? AbortRestore(target)
                      : RestoreWithProgress(arguments, clock, connection, target, details);
  if (!report && target.IsAnyMarked())
    report.error().message +=
        "\nThe target answers LOADING until the same restore is run again, or `backup restore "
        "--abort` empties it.";
  TRY_VOID(report);
  if (!report->warning.empty()) fmt::print(stderr, "warning: {}.\n", report->warning);
  fmt::print("{} {}\n", arguments.abort ? "aborted the restore of" : "restored", report->name);
  if (arguments.abort) {
    fmt::print("Policies, sequences and blocks stay, also those of the backup.\n");
    return {};
  }
  fmt::print("{}Sequences have skipped {} ids.\n", details.accounts,
             arguments.id_margin.value_or(kIdMarginDefault));
  if (arguments.with_sessions)
    fmt::print(
        "Sessions that ended after the backup have come back. SESSION.REVOKEALL ends those of a "
        "namespace.\n");
  else
    fmt::print(
        "Sessions were left out, so everybody must log in again. They stay in {} for as long as "
        "you keep that backup. To keep them, restore it into an empty target with "
        "--with-sessions.\n",
        details.source);
  PrintKeptBlocks(report->blocks);
  return {};
}

}  // namespace cloakroom
