// MULTI, EXEC and WATCH.

#include <algorithm>
#include <utility>

#include "redis_compat/dispatch/dispatcher_impl.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "store/base/check.h"

namespace cloakroom {

void Dispatcher::Impl::Queue(ClientState& client, Args args, const Command& command,
                             std::string& out) {
  // Another node may have forwarded a name that is renamed only here. EXEC would not find it.
  if (client.is_forwarded && registry.Resolve(args) == nullptr)
    return Refuse(client, nullptr, UnknownCommand(registry, args), out);
  // EXEC will abort, so the queue is not needed.
  if (!client.multi_broken && !client.watch_dirty) {
    client.queued.emplace_back(args.words().begin(), args.words().end());
    client.queued_memory_bytes += sizeof(std::vector<std::string>);
    client.queued_log_bytes += kLoggedBesidesCommand;
    for (const std::string_view word : args.words()) {
      client.queued_bytes += word.size();
      client.queued_log_bytes += word.size() + kLoggedBesidesWord;
      client.queued_memory_bytes += sizeof(std::string) + word.size();
    }
    client.queue_denies_oom = client.queue_denies_oom || (command.spec->flags & kDenyOom) != 0;
    client.queue_grows = client.queue_grows || MayGrow(*command.spec);
    client.queue_copies = client.queue_copies || (command.spec->flags & kCopiesValues) != 0;
    client.queue_runs_scripts =
        client.queue_runs_scripts || (command.spec->flags & kRunsScripts) != 0;
  }
  out.append("+QUEUED\r\n");
}

void Dispatcher::Forget(ClientState& client) {
  impl_->watches.Unwatch(client);
  client.in_multi = false;
  client.multi_broken = client.multi_mixed = false;
  client.queue_denies_oom = client.queue_grows = client.queue_runs_scripts = false;
  client.queued = std::vector<std::vector<std::string>>();  // = {} would keep the memory
  client.queued_bytes = client.queued_memory_bytes = 0;
  client.queued_log_bytes = 0;
  client.queue_copies = false;
}

void Dispatcher::Watch(ClientState& client, std::string_view key) {
  impl_->watches.Watch(client, key);
}

void Dispatcher::Unwatch(ClientState& client) { impl_->watches.Unwatch(client); }

bool Dispatcher::WatchBroken(const ClientState& client) const {
  return impl_->watches.Broken(client);
}

Result<void> Dispatcher::ExecuteQueue(ClientState& client, Reply& reply) {
  CHECK(client.in_multi && !client.in_exec);
  const std::vector<std::vector<std::string>> queued = std::move(client.queued);
  // The queue's words are freed when EXEC ends, so its commands may use that memory.
  MemoryBudget& budget = impl_->budget;
  budget.set_outside(budget.outside() - std::min({budget.outside(), client.queued_memory_bytes,
                                                  client.queued_counted_bytes}));
  Forget(client);  // before the commands run: they must not break the transaction's own watches
  client.in_exec = true;
  impl_->shard.OpenRecord();
  if (impl_->scripts != nullptr) impl_->scripts->BeginTransaction();
  const bool was_following = impl_->shard.following();
  static_cast<void>(reply.Array(queued.size()));
  std::vector<std::string_view> words;
  for (const std::vector<std::string>& command_words : queued) {
    words.assign(command_words.begin(), command_words.end());
    const Args args(words);
    const Command* command = impl_->registry.Resolve(args);
    CHECK(command != nullptr);  // it was found when it was queued
    if (client.reply_is_cut && (command->spec->flags & kReadonly) != 0) [[unlikely]]
      continue;
    // An earlier command of the queue may have made this server a replica.
    std::optional<Error> refusal;
    if (!was_following && impl_->shard.following()) [[unlikely]]
      refusal = impl_->RoleRefusal(client, args, *command);
    if (!refusal && client.rights != nullptr) [[unlikely]]
      refusal = impl_->server.RightsRefusal(client, *command, args, CheckedAt::kExec);
    if (refusal)
      impl_->Refuse(client, command, *std::move(refusal), reply.out());
    else
      impl_->Call(client, args, *command, Prepared{}, reply.out());
  }
  impl_->shard.CloseRecord();
  client.in_exec = false;
  return {};
}

Result<void> Dispatcher::ChangeRole(const ClientState& client, FunctionRef<Result<void>()> change) {
  if (!client.in_exec) return change();
  impl_->shard.CloseRecord();
  Result<void> changed = change();
  impl_->shard.OpenRecord();
  return changed;
}

}  // namespace cloakroom
