#include "redis_compat/dispatch/key_limit.h"

#include <algorithm>
#include <string_view>

#include "store/keyspace/store_keys.h"

namespace cloakroom {
namespace {

/// Whether the command writes a session store's lock or marker: one small string or set.
bool WritesKeyOfStore(const CommandSpec& spec, Args args) {
  constexpr size_t kMarkerArgBytesMax = 512;
  constexpr size_t kMarkerArgsMax = 8;
  const auto is_large = [](std::string_view arg) { return arg.size() > kMarkerArgBytesMax; };
  return spec.keys.first == 1 && spec.keys.last == 1 &&
         (spec.group == "string" || spec.group == "set") && args.size() <= kMarkerArgsMax &&
         std::ranges::none_of(args.all(), is_large) && IsKeyOfSessionStore(args[1]);
}

}  // namespace

bool GrowsKeys(const CommandSpec& spec, Args args) {
  constexpr uint64_t kGrows = kWrite | kDenyOom;
  return (spec.flags & (kGrows | kMovesElements | kRestoresBackup)) == kGrows &&
         !UsesNamespace(spec) && !WritesKeyOfStore(spec, args);
}

bool GrowsKeys(const MultiQueue& queue) {
  bool grows = false;
  queue.ForEach([&grows](const Command& command, Args args) {
    grows = grows || GrowsKeys(*command.spec, args);
  });
  return grows;
}

bool GrowsSessions(const CommandSpec& spec, Args args) {
  return (spec.flags & (kDenyOom | kMayGrow)) != 0 &&
         (spec.group == "session" || WritesKeyOfStore(spec, args));
}

bool GrowsSessions(const MultiQueue& queue) {
  bool grows = false;
  queue.ForEach([&grows](const Command& command, Args args) {
    grows = grows || GrowsSessions(*command.spec, args);
  });
  return grows;
}

Error KeysAreFull() {
  return {
      Code::kNoMemory,
      "command not allowed when used memory > 'maxmemory'. Keys have reached 'maxmemory-keys'."};
}

// With a limit of 25%, this lets keys grow by 120%. A queue of rq's smallest jobs doubles while it
// drains, because finished jobs and their results are kept.
bool FitsWorkerMargin(const ServerControl& server, const ClientState& client,
                      const MemoryBudgets& budgets, size_t bytes) {
  if (!server.users.IsQueueWorker(client.auth.user)) return false;
  const uint64_t limit = budgets.keys.limit();
  const uint64_t all = budgets.all.planned_limit();
  return budgets.keys.Counted() + bytes <= limit + (all > limit ? (all - limit) / 5 * 2 : limit);
}

bool ScriptGrowth::Stops(const Script& script, const MemoryBudgets& budgets) {
  if (added_bytes_ == 0) return false;
  added_bytes_ = budgets.keys.limited() ? std::min(added_bytes_, budgets.keys.Excess()) : 0;
  return script.grows_keys && added_bytes_ > budgets.KeyMargin().value_or(UINT64_MAX);
}

void ScriptGrowth::Record(const Script& script, size_t before_bytes, size_t after_bytes) {
  script.grows_keys = after_bytes > before_bytes;
  added_bytes_ = std::max(added_bytes_ + after_bytes, before_bytes) - before_bytes;
}

}  // namespace cloakroom
