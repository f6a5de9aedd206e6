#include "tests/sim/cluster/host.h"

#include <utility>

#include "redis_compat/cluster/prepare_rollback.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/server/server_setup.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

const Registry& AllCommands() {
  static const Registry* const registry = [] {
    auto* const made = new Registry;
    RegisterAllModules(*made);
    return made;
  }();
  return *registry;
}

}  // namespace

Host::Host(SimCluster::Machine& its_machine, size_t its_number, uint64_t seed)
    : number(its_number), machine(its_machine), disk(machine.clock, seed), random_(~seed) {
  ReplaceDirectory({});
}

Result<void> Host::Start(const std::vector<Words>& options) {
  CHECK(!runs());
  Config config;
  for (const Words& line : options) TRY_VOID(config.Direct(line));
  has_stopped_ = false;
  failure.clear();
  const RecoverUntil point = std::exchange(until, {});
  TRY_VOID(PrepareRollback(disk, config.settings(), point));
  LineSink* const audit_file = config.settings().audit_log.empty() ? nullptr : &audit_log;
  TRY(assembly_, Assembly::Make({machine.clock, random_, machine, machine, process_, &disk, nullptr,
                                 &side_loop_, audit_file},
                                {std::move(config), "", "/bin/server", "/"}, AllCommands(),
                                {.until = point, .stamp = directory_stamp_}));
  id = server().control().cluster->self();
  server().OnFailed([this](const Error& error) { failure = error.message; });
  server().OnStopped([this] { has_stopped_ = true; });
  started();
  return server().Start();
}

void Host::Kill() {
  assembly_.reset();
  is_busy = false;
  disk.KillProcess();
}

void Host::CutPower() {
  Kill();
  disk.Crash();
  machine.clock.Reboot();
}

void Host::Configure(const std::string& name, const std::string& value) {
  if (!runs()) return;
  CHECK(server().control().options.Set({{name, value}}).has_value());
  machine.RequestIteration();
}

const Shard& Host::shard() { return server().dispatcher().shard(); }

void Host::ReplaceDirectory(const SimDisk::Files& files) {
  disk.Replace(files);
  directory_stamp_ = random_.Next();
}

bool Host::Poll() {
  if (resumes_us_ != 0 && machine.clock.MonotonicUs() < resumes_us_) return false;
  side_loop_.Poll();
  if (is_busy) return false;
  const bool has_news = disk.UnderWay() > 0 && disk.Poll();
  if (!has_news && !machine.IsDue()) return false;
  machine.clock.Tick(tick_us);
  machine.Poll();
  const int64_t took_us = machine.clock.Untick();
  resumes_us_ = took_us == 0 ? 0 : machine.clock.MonotonicUs() + took_us;
  if (has_stopped_ || !failure.empty()) Kill();
  return true;
}

}  // namespace cloakroom
