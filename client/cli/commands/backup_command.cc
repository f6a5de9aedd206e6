#include "client/cli/commands/backup_command.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <filesystem>

#include "client/cli/backup/catalog.h"
#include "client/cli/backup/create.h"
#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/commands/restore_command.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

TextRow BackupHeadings() {
  TextRow row = {"backup", "age", "shards", "size"};
  row.insert(row.end(), backups::kCountNames.begin(), backups::kCountNames.end());
  row.emplace_back("state");
  return row;
}

TextRow BackupRow(const backups::Backup& backup, const Result<void>& intact) {
  TextRow row = {
      PrintableText(std::filesystem::path(backup.path).filename().string()),
      backup.created_ms == 0 ? "-" : DescribeDistance(backup.created_ms, UvClock().WallMs())};
  if (const auto& manifest = backup.manifest) {
    row.push_back(std::to_string(manifest->files.size()));
    row.push_back(fmt::format("{:.1f} MB", static_cast<double>(manifest->bytes()) / 1e6));
    for (const uint64_t count : manifest->counts()) row.push_back(std::to_string(count));
  }
  row.resize(BackupHeadings().size(), "-");
  row.back() = intact ? "ok" : "damaged: " + PrintableText(intact.error().message);
  return row;
}

Result<std::string> ReportBackup(Endpoint endpoint) {
  endpoint.timeout = std::chrono::seconds(20);
  TRY(Link link, Link::Open(endpoint));
  return AskNode(link, {"SNAPSHOT", "DONE"});
}

Result<void> RunBackupCreate(const Endpoint& endpoint, const std::string& directory,
                             uint32_t keep) {
  Progress progress("");
  const auto show = [&progress](std::optional<double> done, const std::string& text) {
    progress.Show(done, text);
  };
  TRY(const backups::Backup backup,
      backups::CreateBackup(endpoint, directory, Progress::kLookEachMs, show));
  progress.Say(TableText({BackupHeadings(), BackupRow(backup, {})}) + "\nsaved in " + backup.path,
               stdout);
  std::fflush(stdout);
  if (const Result<std::string> recorded = ReportBackup(endpoint); !recorded)
    progress.Say("warning: the server has not recorded the backup: " + recorded.error().message);
  if (keep == 0) return {};
  return PruneBackups(directory, backup, keep,
                      [&progress](const std::string& line) { progress.Say(line); });
}

Result<void> RunBackupList(const std::string& directory, backups::Depth depth) {
  TRY(const std::vector<backups::Backup> all, backups::ListBackups(directory));
  std::vector<TextRow> rows = {BackupHeadings()};
  for (const backups::Backup& backup : all)
    rows.push_back(BackupRow(backup, VerifyBackup(backup, depth)));
  fmt::print("{}", all.empty() ? "no backups in " + directory + '\n' : TableText(rows));
  return {};
}

Result<void> RunBackupVerify(const std::string& path) {
  TRY(const backups::Backup backup, backups::FindBackup(path));
  const Result<void> intact = VerifyBackup(backup);
  fmt::print("{}", TableText({BackupHeadings(), BackupRow(backup, intact)}));
  std::fflush(stdout);
  if (!intact) return Fail(Code::kDamaged, "{} is damaged", PrintableText(backup.path));
  return {};
}

}  // namespace

int RunBackupCommand(const Endpoint& endpoint, const std::vector<std::string>& args) {
  std::string path;
  uint32_t keep = 0;
  bool is_quick = false;
  CLI::App app("Manages backups of a server or a whole cluster in a local directory.",
               "cloakroom-cli [OPTIONS] backup");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(1);
  CLI::App* const create = app.add_subcommand("create", "Fetch a consistent backup");
  create->add_option("DIR", path, "Where to create the backup, as a new subdirectory")->required();
  create->add_option("--keep", keep, "Afterwards, keep only this many intact backups")
      ->check(CLI::Range(1, 1'000'000));
  CLI::App* const list =
      app.add_subcommand("list", "List backups with their age, contents and integrity");
  list->add_option("DIR", path, "The backup directory")->required();
  list->add_flag("--quick", is_quick, "Check the sizes of files, but not their checksums");
  CLI::App* const verify = app.add_subcommand("verify", "Exit with 1 if a backup is damaged");
  verify->add_option("PATH", path, "A backup, or a directory of backups to use the newest")
      ->required();
  RestoreArguments restoring;
  CLI::App* const restore =
      app.add_subcommand("restore", "Restore a backup into an empty server or cluster");
  CLI::Option* const paths =
      restore->add_option("PATH", restoring.paths,
                          "A backup, a directory of backups to use the newest, or snapshot files");
  CLI::Option* const with_sessions = restore->add_flag(
      "--with-sessions", restoring.with_sessions,
      "Restore the sessions too; those that ended after the backup become valid again");
  restore->add_flag("--no-sessions")
      ->description("Leave out the sessions, which is the default")
      ->excludes(with_sessions);
  restore->add_flag("--restore-passwords", restoring.restore_passwords,
                    "Give existing accounts the backup's passwords; otherwise they keep their own");
  restore
      ->add_option("--id-margin", restoring.id_margin,
                   "Number of ids that each sequence skips (default: 1000000)")
      ->check(CLI::Range(int64_t{0}, (int64_t{1} << 53) - 1));
  restore->add_flag("--abort", restoring.abort, "Abort an unfinished restore and delete its data")
      ->excludes(paths);
  if (const auto code = ParseArguments(app, args)) return *code;
  Result<void> done;
  if (create->parsed()) done = RunBackupCreate(endpoint, path, keep);
  if (list->parsed())
    done = RunBackupList(path, is_quick ? backups::Depth::kSizes : backups::Depth::kChecksums);
  if (verify->parsed()) done = RunBackupVerify(path);
  if (restore->parsed()) done = RunBackupRestore(endpoint, restoring);
  if (!done) fmt::print(stderr, "cloakroom-cli: {}\n", done.error().message);
  return done ? 0 : 1;
}

bool ManagesBackups(const std::vector<std::string>& args) {
  return args.front() == "backup" &&
         (args.size() == 1 || args[1].starts_with('-') || args[1] == "create" ||
          args[1] == "list" || args[1] == "verify" || args[1] == "restore");
}

}  // namespace cloakroom
