#include "client/cli/commands/copy_in_command.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <string_view>

#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/cluster/cluster_report.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/copy_in/check_alone.h"
#include "client/cli/copy_in/live_copy.h"
#include "redis_compat/resp/redis_url.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int kNotArrived = 1, kCopyInMisused = 2;
constexpr std::chrono::seconds kSourceTimeout(10);
// The target gets a longer timeout, because a node may wait 5 s for a new primary.
constexpr std::chrono::seconds kTargetTimeout(20);

constexpr const char* kCopyInHelp =
    "Copies all keys from a Redis, Valkey or Redis Cluster into the server or cluster\n"
    "given by OPTIONS, and keeps them in sync. Give the address of any source node.\n"
    "Use rediss:// for TLS. CLOAKROOM_SOURCE_AUTH may contain the password.\n"
    "To switch over, stop writes to the source, then type finish or send SIGUSR1.\n"
    "The command then compares both sides, and exits with 0 if it finds no gap.\n"
    "If it is interrupted, run it again to resume.";

Progress* logged_to = nullptr;

/// Prints the warnings of the replication links, except for link failures, which copy-in reports
/// itself.
void SayLogLine(LogLevel /*level*/, std::string_view line) { logged_to->Say(std::string(line)); }

/// Checks, without blocking, whether the line "finish" has arrived on standard input.
class FinishLine {
 public:
  [[nodiscard]] bool WasTyped() {
    // Do not read the terminal from a background job, because SIGTTIN would stop the process.
    if (const pid_t group = tcgetpgrp(STDIN_FILENO); group > 0 && group != getpgrp()) return false;
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (poll(&input, 1, 0) <= 0) return false;
    std::array<char, 256> part{};
    const ssize_t size = read(STDIN_FILENO, part.data(), part.size());
    typed_.erase(0, typed_.size() - std::min(typed_.size(), kLine.size()));
    typed_.append(part.data(), static_cast<size_t>(std::max<ssize_t>(size, 0)));
    return typed_.find(kLine) != std::string::npos;
  }

 private:
  static constexpr std::string_view kLine = "finish\n";
  std::string typed_;
};

Result<Endpoint> SourceOf(const std::string& address, TlsOptions tls) {
  const Result<RedisUrl> url = ParseRedisUrl(
      address.find_first_of("/@") == std::string::npos ? "redis://" + address : address);
  if (!url) return Fail(Code::kInvalid, "the address of the source: {}", url.error().message);
  if (url->db != 0)
    return Fail(Code::kInvalid,
                "copy-in copies all databases: remove the database number from the address");
  Endpoint source{.host = url->address.host,
                  .port = url->address.port,
                  .user = url->user,
                  .password = url->password,
                  .timeout = kSourceTimeout};
  const char* const password = std::getenv("CLOAKROOM_SOURCE_AUTH");
  if (password != nullptr && source.password.empty()) source.password = password;
  if (!url->tls && !(tls.ca_file.empty() && tls.cert_file.empty() && tls.server_name.empty()))
    return Fail(Code::kInvalid, "certificates of the source need an address with rediss://");
  tls.name_advice =
      "Give one of its names with --source-sni NAME, or accept any with --source-any-name";
  if (const char* const secret = std::getenv("CLOAKROOM_KEY_PASS")) tls.key_password = secret;
  if (url->tls) source.tls = std::move(tls);
  return source;
}

Result<copy_in::TargetView> ViewOfTarget(std::string_view status) {
  TRY(const ClusterReport report, ReadClusterReport(status));
  copy_in::TargetView view;
  view.cluster = report.cluster;
  view.self = report.self;
  view.shards = report.shards.size();
  std::set<uint64_t> replicated;
  for (const ClusterReport::Node& node : report.nodes) {
    view.nodes.push_back({node.id, node.host, node.port});
    if (node.role != "replica") continue;
    view.is_of_replica |= node.id == report.self;
    if (node.in_sync && node.shard) replicated.insert(*node.shard);
  }
  view.replicated_shards = replicated.size();
  return view;
}

void WarnOfUncheckedCertificates(const copy_in::Options& options) {
  if (options.source.tls && options.source.tls->check == TlsOptions::Check::kAuthority)
    fmt::print(stderr,
               "Warning: with --source-any-name, the name in the source's certificate is not "
               "checked.\n");
  if (options.target.tls && options.target.tls->check == TlsOptions::Check::kNothing)
    fmt::print(stderr, "Warning: with --insecure, the target's certificate is not checked.\n");
}

Result<void> CopyIn(copy_in::Options& options, bool finish,
                    Result<void> (*run)(const copy_in::Options&)) {
  WarnOfUncheckedCertificates(options);
  Progress progress(run == copy_in::Run ? "the copy" : "the check");
  logged_to = &progress;
  SetLogLevel(LogLevel::kWarning);
  SetLogSink(SayLogLine);
  options.display = {.show_each_ms = Progress::kLookEachMs,
                     .show = [&](std::optional<double> done,
                                 const std::string& text) { progress.Show(done, text); },
                     .say = [&](const std::string& line) { progress.Say(line); },
                     .print =
                         [&](const std::string& line) {
                           progress.Say(line, stdout);
                           std::fflush(stdout);
                         }};
  FinishLine finish_line;
  options.asks_to_finish = [&] { return finish || finish_line.WasTyped(); };
  Result<void> done = run(options);
  progress.EraseBar();
  SetLogSink(nullptr);
  logged_to = nullptr;
  return done;
}

void AddTlsOptions(CLI::App& app, TlsOptions& tls) {
  auto* const authority = app.add_option("--source-cacert", tls.ca_file,
                                         "CA certificates to trust; default: the system's")
                              ->type_name("FILE");
  app.add_option("--source-sni", tls.server_name,
                 "The name that the source's certificate must have; default: the host")
      ->type_name("NAME");
  app.add_flag_callback(
         "--source-any-name", [&tls] { tls.check = TlsOptions::Check::kAuthority; },
         "Accept any certificate that a CA of --source-cacert has signed")
      ->needs(authority);
  auto* const cert =
      app.add_option("--source-cert", tls.cert_file, "The client certificate for the source")
          ->type_name("FILE");
  app.add_option("--source-key", tls.key_file, "The private key of the client certificate")
      ->type_name("FILE")
      ->needs(cert);
}

}  // namespace

int RunCopyInCommand(const Endpoint& endpoint, const std::vector<std::string>& args) {
  copy_in::Options options;
  std::string address;
  std::string user;
  std::string other_types = "refuse";
  int patience_s = 60;
  bool finish = false;
  bool only_checks = false;
  bool only_measures = false;
  TlsOptions tls;
  CLI::App app(kCopyInHelp, "cloakroom-cli [OPTIONS] copy-in");
  app.set_help_flag("--help", "Print this help and exit");
  app.add_option("URL", address, "The source: redis://[[user:]password@]host[:port]")->required();
  app.add_flag("--finish", finish,
               "Exit once everything is copied and the source receives no writes");
  app.add_flag(
      "--scan", options.only_scans,
      "Copy each key once and exit, for a source that forbids PSYNC. Stop its writes first");
  app.add_flag("--replace", options.replace, "Overwrite keys that already exist in the target");
  auto* const check =
      app.add_flag("--check", only_checks,
                   "Only compare both sides, such as after REPLICAOF or an import; write nothing")
          ->excludes("--finish", "--scan", "--replace");
  app.add_flag_callback(
         "--no-check", [&options] { options.checks = false; },
         "Finish without comparing both sides")
      ->excludes(check);
  auto* const ignore = app.add_flag("--ignore-limits", options.ignores_limits,
                                    "Go on even if the data exceeds the target's memory limits");
  app.add_flag("--check-size", only_measures,
               "Only estimate whether the data fits the target's memory limits; write nothing")
      ->excludes("--finish", "--scan", "--replace", "--no-check", check, ignore);
  app.add_option("--sample", options.sample_percent,
                 "How many values of a large database the check compares")
      ->type_name("PERCENT")
      ->check(CLI::Range(0, 100))
      ->capture_default_str();
  app.add_flag("--allow-evictions", options.allow_evictions,
               "Go on even if the source evicts keys faster than before");
  app.add_option("--import-other-types", other_types, "How to handle functions and module data")
      ->check(CLI::IsMember({"refuse", "skip"}))
      ->capture_default_str();
  app.add_option("--retry-timeout", patience_s,
                 "Seconds to keep retrying while a server is unavailable")
      ->type_name("SECONDS")
      ->check(CLI::Range(0, 86400))
      ->capture_default_str();
  RefuseOption(app, "--patience", "--retry-timeout");
  app.add_option("--source-user", user, "The account on the source, if the address has none")
      ->type_name("NAME");
  AddTlsOptions(app, tls);
  UsePlainHelp(app);
  try {
    // CLI11 expects the arguments in reverse order.
    std::vector<std::string> rest(args.rbegin(), args.rend() - 1);
    app.parse(rest);
    ThrowIfDangerous(app);
  } catch (const CLI::ExtrasError&) {  // CLI11's own message could reveal a password
    fmt::print(stderr,
               "cloakroom-cli: copy-in takes one address. See copy-in --help for options\n");
    ReportMissingValues(app);
    return kCopyInMisused;
  } catch (const CLI::ParseError& error) {
    return ReportParseError(app, error);
  }
  Result<Endpoint> source = SourceOf(address, tls);
  if (endpoint.database != 0) source = Fail(Code::kInvalid, "copy-in keeps the databases: omit -n");
  if (!source) {
    fmt::print(stderr, "cloakroom-cli: {}\n", source.error().message);
    return kCopyInMisused;
  }
  options.source = *source;
  if (options.source.user.empty()) options.source.user = user;
  options.target = endpoint;
  options.read_view = ViewOfTarget;
  options.target.timeout = kTargetTimeout;
  options.refuse_unsupported = other_types == "refuse";
  options.patience_ms = TimeMs{patience_s} * 1000;
  const Result<void> done = CopyIn(options, finish,
                                   only_measures ? copy_in::RunSizeCheck
                                   : only_checks ? copy_in::RunCheckAlone
                                                 : copy_in::Run);
  if (done) return 0;
  fmt::print(stderr, "cloakroom-cli: {}\n", done.error().message);
  return kNotArrived;
}

}  // namespace cloakroom
