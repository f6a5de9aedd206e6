// cloakroom-bench: puts load on a server that speaks RESP, and measures its throughput and latency.

#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <fstream>

#include "bench/load/load_run.h"
#include "bench/load/options.h"
#include "bench/load/report.h"

namespace cloakroom::bench {
namespace {

constexpr int kExitErrors = 1;
constexpr int kExitUsage = 2;
constexpr uint32_t kPreloadPipeline = 16;

int PrintError(const std::string& message, int exit_code) {
  std::fprintf(stderr, "cloakroom-bench: %s\n", message.c_str());
  return exit_code;
}

Result<void> WriteFile(const std::string& path, const std::string& text) {
  if (path == "-") {
    std::fputs(text.c_str(), stdout);
    return {};
  }
  std::ofstream file(path, std::ios::trunc);
  file << text;
  file.flush();
  if (!file) return Fail(Code::kUnavailable, "cannot write '{}'", path);
  return {};
}

/// Checks before the run that its result can be written. A misspelled folder would cost an hour's
/// measurements.
Result<void> CheckWritable(const std::string& path) {
  if (path.empty() || path == "-") return {};
  const bool was_there = access(path.c_str(), F_OK) == 0;
  if (!std::ofstream(path, std::ios::app))
    return Fail(Code::kUnavailable, "cannot write '{}'", path);
  if (!was_there) unlink(path.c_str());  // a run that fails leaves no empty file
  return {};
}

/// Each client needs an open file, and the usual limit is 1024.
void RaiseOpenFiles() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  (void)setrlimit(RLIMIT_NOFILE, &files);
}

Result<void> WriteReports(const Options& options, const StageResult& result) {
  const bool piped = options.json_file == "-" || options.svg_file == "-";
  if (!options.quiet && !piped) std::fputs(ReportTable(options, result).c_str(), stdout);
  if (!options.json_file.empty())
    TRY_VOID(WriteFile(options.json_file, ReportJson(options, result)));
  if (!options.svg_file.empty()) {
    const std::string title = fmt::format("{}: {} clients, pipeline {}", options.workload,
                                          options.clients, options.pipeline);
    TRY_VOID(WriteFile(options.svg_file, LatencyPlot(title, result.latency)));
  }
  return {};
}

/// Runs a stage that must succeed. Fails with its first error.
Result<void> RunWhole(LoadRun& run, const StagePlan& plan) {
  const StageResult result = run.Run(plan);
  if (run.interrupted()) return Fail(Code::kUnavailable, "interrupted during the {}", plan.name);
  if (!result.errors.empty()) {
    const auto& [message, times] = *result.errors.begin();
    return Fail(Code::kUnavailable, "{}: {} errors, {} of them: {}", plan.name, result.ErrorCount(),
                times, message);
  }
  if (result.unanswered == 0) return {};
  return Fail(Code::kUnavailable, "{}: {} requests were never answered", plan.name,
              result.unanswered);
}

/// Fills all keys, and collects the tokens that the measured stage needs.
Result<void> Prepare(const Options& options, const LoadRun::Setup& setup, WorkloadPair& pair,
                     WorkloadContext& context) {
  if (pair.needs_tokens) context.tokens = TokenTable(options.load.keys);
  if (!options.preload) {
    if (pair.needs_tokens) return context.tokens.Load(options.token_file);
    return {};
  }
  LoadRun::Setup filling = setup;
  filling.lanes = std::max(setup.lanes, kPreloadPipeline);
  LoadRun run(filling);
  TRY_VOID(run.Connect());
  const StagePlan plan{.name = "preload",
                       .workload = pair.preload.get(),
                       .sending = Sending::kBatch,
                       .flows = pair.preload->PreloadFlows(),
                       .must_succeed = true};
  TRY_VOID(RunWhole(run, plan));
  if (!options.token_file.empty()) return context.tokens.Save(options.token_file);
  return {};
}

Result<StageResult> Measure(const Options& options) {
  WorkloadContext context{options.load, {}, TokenTable(0)};
  TRY(WorkloadPair pair, MakeWorkload(options.workload, context));
  LoadRun::Setup setup{
      .endpoint = options.endpoint,
      .clients = options.clients,
      .lanes = options.pipeline,
      .timeout_ns = static_cast<uint64_t>(options.timeout_seconds * 1e9),
      .server = options.server,
      .progress = options.progress || (!options.quiet && isatty(STDERR_FILENO) != 0)};
  if (options.tls) {
    TRY(setup.endpoint.tls, LoadTls(options.tls_paths, options.endpoint.tls_habits));
  }
  TRY_VOID(Prepare(options, setup, pair, context));
  if (options.preload_only) return StageResult();
  LoadRun run(setup);
  TRY_VOID(run.Connect());
  StagePlan plan{.name = "warmup",
                 .workload = pair.load.get(),
                 .sending = options.sending,
                 .await_each = options.await_each,
                 .flows = options.warmup,
                 .reconnects = options.reconnect,
                 .must_succeed = true};
  if (options.warmup > 0) TRY_VOID(RunWhole(run, plan));
  plan.must_succeed = false;
  plan.name = options.workload;
  plan.flows = options.requests;
  plan.duration_ns = static_cast<uint64_t>(options.duration_seconds * 1e9);
  plan.rate = options.rate;
  return run.Run(plan);
}

int Main(int argc, const char* const* argv) {
  std::signal(SIGPIPE, SIG_IGN);  // write() reports a closed connection
  const ParsedOptions parsed = ParseOptions(argc, argv);
  if (parsed.exit_code) return *parsed.exit_code;
  const Options& options = parsed.options;
  if (const auto checked = CheckOptions(options); !checked)
    return PrintError(checked.error().message, kExitUsage);
  for (const std::string& path : {options.json_file, options.svg_file})
    if (const auto checked = CheckWritable(path); !checked)
      return PrintError(checked.error().message, kExitUsage);
  RaiseOpenFiles();
  const auto result = Measure(options);
  if (!result) return PrintError(result.error().message, kExitErrors);
  if (options.preload_only) return 0;
  if (const auto written = WriteReports(options, *result); !written)
    return PrintError(written.error().message, kExitErrors);
  if (result->misses > 0 && result->misses >= result->flows)
    (void)PrintError("nothing was found: --preload fills the keys first", 0);
  if (result->unanswered > 0)
    (void)PrintError(fmt::format("{} requests were never answered", result->unanswered), 0);
  if (result->errors.empty()) return result->unanswered == 0 ? 0 : kExitErrors;
  return PrintError(fmt::format("{} errors", result->ErrorCount()), kExitErrors);
}

}  // namespace
}  // namespace cloakroom::bench

int main(int argc, char** argv) { return cloakroom::bench::Main(argc, argv); }
