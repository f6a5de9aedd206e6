#include "redis_compat/server/server_startup.h"

#include <fmt/format.h>
#include <cstddef>
#include <cstdint>

#include "redis_compat/connections/listening/listeners.h"
#include "store/base/check.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// How long the server loads data at startup before it begins to answer clients.
constexpr int64_t kLoadFirstUs = 100'000;

}  // namespace

Result<void> ServerStartup::Start() {
  TRY_VOID(parts_.options.LowerClientsMax());
  TRY_VOID(parts_.users.Start(parts_.control.cluster));
  if (parts_.options.FollowCluster()) parts_.ApplyOptions();
  if (!parts_.users.PasswordRequired()) WarnWithoutPassword(parts_.settings());
  const Settings& now = parts_.settings();
  if (const size_t limit = parts_.env.process.CgroupMemoryBytes(); limit != 0)
    Log(LogLevel::kNotice, "The control group limits memory to {} bytes; maxmemory is {}", limit,
        now.memory_bytes_max == 0 ? "not set" : fmt::format("{} bytes", now.memory_bytes_max));
  CHECK(now.tls.port == 0 || parts_.env.tls != nullptr);
  TRY_VOID(parts_.options.Listen());
  if (StandaloneRole* const role = parts_.role.standalone()) role->Configure(now.replica_of);
  if (parts_.persistence != nullptr && !parts_.persistence->started()) {
    TRY_VOID(parts_.persistence->Open());
    const int64_t began_us = parts_.env.clock.MonotonicUs();
    while (parts_.persistence->loading() && !parts_.persistence->waits_for_clock() &&
           parts_.env.clock.MonotonicUs() - began_us < kLoadFirstUs)
      TRY_VOID(parts_.persistence->Load());
    if (parts_.persistence->loading()) {
      Log(LogLevel::kNotice, "Still loading; clients get LOADING until it is done");
      parts_.env.scheduler.RequestIteration();
      return {};
    }
  }
  return BeginServing();
}

/// Starts serving clients once the data has been loaded.
Result<void> ServerStartup::BeginServing() {
  parts_.shard.BeginIteration();
  if (std::exchange(serves_, true)) return parts_.cluster->Reloaded();
  parts_.login_key.EnsureKey();
  parts_.saves.OnLoaded();
  parts_.role.OnLoaded();
  if (parts_.cluster != nullptr)
    TRY_VOID(parts_.cluster->Begin(
        parts_.shard, *parts_.replication,
        parts_.persistence->log_counts() && !parts_.persistence->state_given()));
  else if (parts_.role.standalone() != nullptr)
    TRY_VOID(parts_.role.standalone()->Start());
  else
    parts_.shard.clock().Lead();
  parts_.shard.EndIteration();  // lets the log reserve space for the first writes
  parts_.role.copy_out().Resume();
  if (ready_) ready_();
  return {};
}

bool ServerStartup::LoadSlice() {
  const Result<bool> more = parts_.persistence->Load();
  if (!more) {
    parts_.give_up(more.error());
    return false;
  }
  if (*more) return !parts_.persistence->waits_for_clock();
  if (const Result<void> begun = BeginServing(); !begun) parts_.give_up(begun.error());
  return true;
}

}  // namespace cloakroom
