// How a command that runs a script begins and ends, and what other clients get meanwhile.

#include <algorithm>
#include <utility>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/dispatch/dispatcher_impl.h"
#include "redis_compat/dispatch/script_runner.h"

namespace cloakroom {

ScriptRunner& Dispatcher::Impl::Scripts() {
  if (scripts == nullptr)
    scripts = std::make_unique<ScriptRunner>(
        *this, ScriptEngine::Options{.redis_version = kRedisVersion,
                                     .memory_bytes_max = server.ScriptMemoryMax()});
  scripts->engine().set_memory_bytes_max(server.ScriptMemoryMax());
  return *scripts;
}

bool Dispatcher::Impl::ScriptOnlyReads(Args args) const {
  const Script* const known = scripts == nullptr ? nullptr : scripts->engine().Find(args[1]);
  const Result<Shebang> shebang = known != nullptr ? known->shebang : ReadShebang(args[1]);
  return shebang && shebang->Has(Shebang::kNoWrites);
}

/// Moves the reply of the command on the fiber to its client's output.
void Dispatcher::Impl::TakeScriptReply(std::string& out) {
  const size_t start = out.size();
  scripts->MoveOutputTo(out);
  for (Awaited& each : awaited) {
    each.from += start;
    each.to += start;
  }
}

bool Dispatcher::busy() const { return impl_->scripts != nullptr && impl_->scripts->busy(); }

bool Dispatcher::answers_while_busy() const { return impl_->scripts->slow(); }

std::optional<Dispatcher::Outcome> Dispatcher::ContinueScript(std::string& out) {
  Impl& impl = *impl_;
  if (!impl.scripts->Resume()) return std::nullopt;
  const size_t start = out.size();
  impl.TakeScriptReply(out);
  Outcome outcome = impl.OutcomeOf(impl.scripts->caller(), &impl.scripts->command(),
                                   impl.newest_before_script, start, out);
  impl.pubsub.EndCommand(out);
  return outcome;
}

void Dispatcher::ExecuteWhileBusy(ClientState& client, Args args, const Prepared& prepared,
                                  std::string& out) {
  Impl& impl = *impl_;
  const size_t start = out.size();
  const Command* const command = prepared.command;
  std::optional<Error> refusal = impl.Refusal(client, args, command);
  if (!refusal && (command->spec->flags & kAllowBusy) == 0) refusal = Error{Code::kBusy, ""};
  ++client.commands;
  client.output_bytes_max = SIZE_MAX;  // the replies of these commands are short
  if (client.reply_mode == ReplyMode::kSkipNext) client.reply_mode = ReplyMode::kSkip;
  if (command != nullptr) client.last_command = command->full_name;
  if (refusal) {
    client.EndWait();
    impl.Refuse(client, command, *std::move(refusal), out);
  } else if (client.in_multi && (command->spec->flags & kNotQueued) == 0) {
    impl.Queue(client, args, *command, out);
  } else {
    // The paused script continues with its own values of these.
    const auto asked = impl.asked;
    const bool unasked = impl.unasked;
    const int64_t began_us = impl.began_reading_us;
    std::vector<Awaited> awaited = std::exchange(impl.awaited, {});
    impl.Call(client, args, *command, prepared, out);
    impl.asked = asked;
    impl.unasked = unasked;
    impl.began_reading_us = began_us;
    impl.awaited = std::move(awaited);
  }
  if (client.reply_mode == ReplyMode::kOn) return;
  out.resize(start);
  if (client.reply_mode == ReplyMode::kSkip) client.reply_mode = ReplyMode::kOn;
}

ScriptEngine& Dispatcher::scripts() { return impl_->Scripts().engine(); }

Result<void> Dispatcher::RunScript(CommandContext& ctx, const ScriptCall& call, Reply& reply) {
  return impl_->Scripts().Run(ctx, call, reply);
}

Result<void> Dispatcher::KillScript() { return impl_->Scripts().Kill(); }

Dispatcher::ScriptFigures Dispatcher::script_figures() const {
  if (impl_->scripts == nullptr) return {};
  const ScriptEngine& engine = std::as_const(*impl_->scripts).engine();
  return {engine.memory_bytes(), engine.text_bytes(), engine.size()};
}

}  // namespace cloakroom
