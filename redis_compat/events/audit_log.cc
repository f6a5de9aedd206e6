#include "redis_compat/events/audit_log.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "redis_compat/events/command_trace.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/format.h"
#include "store/base/log.h"
#include "store/base/text/json_text.h"
#include "store/op/revoker.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kAuditBufferBytes = size_t{128} << 10;
constexpr size_t kAuditedCommandBytesMax = 4096;
constexpr size_t kAuditedNameBytesMax = 1024;
constexpr size_t kAuditedAddressBytesMax = 256;

/// Returns the code of an error reply in lower case, or "" for any other reply. The error's message
/// is left out because it may quote a secret.
std::string ErrorCodeOf(std::string_view reply) {
  if (!reply.starts_with('-')) return {};
  const std::string_view code = reply.substr(1, reply.find_first_of(" \r") - 1);
  return absl::AsciiStrToLower({code.data(), code.size()});
}

/// Whether an error code means that a login was denied, as opposed to a usage error or a request to
/// retry.
bool RefusesLogin(std::string_view code) {
  constexpr std::string_view kCodes[] = {"blocked", "revoked",      "sesslimit", "quota",
                                         "oom",     "usermismatch", "toobig"};
  return std::ranges::count(kCodes, code) > 0;
}

/// Formats the arguments as a redis-cli command line, in printable ASCII.
std::string CommandText(Args args) {
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\''; };
  std::string text;
  for (const std::string_view arg : args.all()) {
    if (!text.empty()) text += ' ';
    if (!arg.empty() && std::ranges::all_of(arg, is_plain))
      text += arg.substr(0, kAuditedCommandBytesMax);
    else
      AppendQuoted(text, arg.substr(0, kAuditedCommandBytesMax));
    if (text.size() >= kAuditedCommandBytesMax) return text.erase(kAuditedCommandBytesMax) + "...";
  }
  return text;
}

void LogAction(const Actor& actor, std::string_view command, std::string_view error) {
  const std::string_view account = actor.account;
  Log(LogLevel::kWarning, "Account {} at {} ran {}{}{}", CommandText(Args({&account, 1})),
      actor.client, command, error.empty() ? "" : ", with the result: ", error);
}

}  // namespace

AuditLog::~AuditLog() {
  while (!commands_.empty()) AbandonCommand(commands_.begin()->first);
  Flush();
}

void AuditLog::Open(LineSink& sink) {
  sink_ = &sink;
  flags_ |= kSessionKeys;
}

void AuditLog::Flush() {
  if (lines_.empty()) return;
  // Report dropped lines only when there are other lines to write. Otherwise an idle server would
  // keep writing, and dropping, the report itself.
  if (const uint64_t lost = sink_->losses().lines; lost > reported_losses_) {
    const std::string reason = fmt::format("{} lines since the server started", lost);
    reported_losses_ = lost;
    Append({.event = AuditEvent::kDropped, .reason = reason});
  }
  sink_->Append(lines_);
  lines_.clear();
}

void AuditLog::BeginRun(const ClientState& client, const CommandSpec& spec, Args args) {
  expected_.reset();
  if (!is_open()) return;
  running_ = &spec;
  running_args_ = args;
  if (actor_.account != client.auth.user) actor_.account = client.auth.user;
  if (actor_.client != client.origin.address) actor_.client = client.origin.address;
  shard_.keys().sessions().writer().ActFor(&actor_);
}

void AuditLog::EndRun(const ClientState& client, std::string_view reply) {
  const CommandSpec* const spec = std::exchange(running_, nullptr);
  shard_.keys().sessions().writer().ActFor(nullptr);
  if (client.wait.suspended()) return;
  if (!commands_.empty()) EndCommand(client.id, reply);
  if (!expected_ && !reply.starts_with('-')) return;
  const std::string error = ErrorCodeOf(reply);
  if (spec != nullptr && RefusesLogin(error))
    RecordRefusedLogin(client, *spec, running_args_, error);
  if (!expected_ || (!error.empty() && error != "partial")) return;
  Line& line = *expected_;
  line.account = actor_.account;
  line.client = actor_.client;
  Append(line);
  // Applications erase users routinely, so an erasure is not copied to the server log.
  if (line.event == AuditEvent::kErase) return;
  const std::string seconds = std::to_string(line.span_ms / kSecondMs);
  const std::string_view args[] = {
      line.event == AuditEvent::kBlock ? "SESSION.BLOCK" : "SESSION.UNBLOCK", line.ns, line.user,
      "FOR", seconds};
  LogAction({client.auth.user, client.origin.address},
            CommandText(Args(std::span(args).first(line.span_ms == 0 ? 3 : 5))), error);
  Flush();
}

void AuditLog::RecordNoMemory(const ClientState& client, const CommandSpec& spec, Args args) {
  if (!is_open()) return;
  if ((spec.flags & kRunsQueue) == 0) return RecordRefusedLogin(client, spec, args, "oom");
  client.multi.queue.ForEach([&](const Command& queued, Args its_args) {
    RecordRefusedLogin(client, *queued.spec, its_args, "oom");
  });
}

/// Records a refused login. Does nothing if the command did not try to log a user in.
void AuditLog::RecordRefusedLogin(const ClientState& client, const CommandSpec& spec, Args args,
                                  std::string_view error) {
  std::optional<LoginArgs> login = spec.login == nullptr ? std::nullopt : spec.login(args);
  if (!login) return;
  if (login->ns.empty()) {
    const SessionSpace& space = shard_.keys().sessions();
    const SessionSpace::Found found = space.Find(spec.token_key(args[1]), shard_.now());
    if (found.entry != nullptr) {
      login->ns = space.NamespaceOf(found.view).name;
      if (login->user.empty()) login->user = found.view.user;
    }
  }
  if (login->user.empty()) return;
  Append({.event = AuditEvent::kLoginRefused,
          .ns = login->ns.substr(0, kAuditedNameBytesMax),
          .user = login->user.substr(0, kAuditedNameBytesMax),
          .address = login->address,
          .reason = error,
          .account = client.auth.user,
          .client = client.origin.address});
}

void AuditLog::BeginCommand(const ClientState& client, const Command& command, Args args) {
  const CommandSpec& spec = *command.spec;
  const bool only_reads = (spec.flags & kReadsWithoutOptions) != 0 &&
                          args.size() == static_cast<size_t>(std::abs(spec.arity));
  const bool continues_scan = spec.routing.has_cursor() && spec.routing.locate(args) != 0;
  if ((spec.flags & kAudited) == 0 || only_reads || continues_scan) return;
  // Skip commands from other cluster nodes, which have no account, and commands with an empty
  // namespace name, which is never valid.
  if (client.auth.user.empty() || (UsesNamespace(spec) && args[1].empty())) return;
  if (const auto known = commands_.find(client.id); known != commands_.end()) {
    if (known->second.command == &command) return;
    AbandonCommand(client.id);
  }
  std::vector<std::string> storage;
  std::vector<std::string_view> argv;
  commands_[client.id] = {&command,
                          {client.auth.user, client.origin.address},
                          std::string(UsesNamespace(spec) ? args[1].substr(0, 255) : ""),
                          CommandText(WithoutSecrets(command, args, storage, argv))};
}

void AuditLog::ShowArguments(const ClientState& client, Args shown) {
  if (const auto known = commands_.find(client.id); known != commands_.end())
    known->second.text = CommandText(shown);
}

void AuditLog::EndCommand(uint64_t client, std::string_view reply) {
  if (const auto ended = commands_.extract(client)) Record(ended.mapped(), ErrorCodeOf(reply));
}

void AuditLog::RecordCommand(const ClientState& client, Args shown) {
  Record({nullptr, {client.auth.user, client.origin.address}, "", CommandText(shown)}, "");
}

void AuditLog::Record(const RunningCommand& command, std::string_view error) {
  LogAction(command.actor, command.text, error);
  Append({.event = AuditEvent::kAdmin,
          .ns = command.ns,
          .reason = error,
          .account = command.actor.account,
          .client = command.actor.client,
          .command = command.text});
  Flush();
}

void AuditLog::RecordRollback(const std::vector<std::string>& options) {
  LogLine(LogLevel::kWarning,
          "Later changes are gone: users who were blocked since then can log in again. "
          "`cloakroom-cli audit --event block` lists the blocks to repeat");
  const std::vector<std::string_view> args(options.begin(), options.end());
  Append({.event = AuditEvent::kRollback, .command = CommandText(Args(args))});
  Flush();
}

void AuditLog::RecordLogin(const LoginEvent& event) {
  using enum LoginEvent::Kind;
  // The audit event for each login event, indexed by LoginEvent::Kind.
  constexpr AuditEvent kEvents[] = {
      AuditEvent::kLogin,         AuditEvent::kReauth,      AuditEvent::kEnd,   AuditEvent::kEnd,
      AuditEvent::kImpersonation, AuditEvent::kEnd,         AuditEvent::kReuse, AuditEvent::kBind,
      AuditEvent::kNewAddress,    AuditEvent::kWrongDevice, AuditEvent::kResume};
  // Skip kEndAll, because the command itself is already logged, and kReconnect, which changes no
  // login. A replica logs only its local events. A local event without an actor comes from the dry
  // run of a transaction.
  if (event.kind == kEndAll || event.kind == kReconnect || shard_.loading() ||
      (event.is_local() ? event.actor == nullptr : shard_.following()))
    return;
  std::array<char, kHandleChars> handle;
  PutHandleText(handle.data(), event.handle);
  const Revoker revoker = Revoker::Read(event.by);
  Line line{.event = kEvents[static_cast<size_t>(event.kind)],
            .ns = event.ns,
            .user = event.user,
            .handle = {handle.data(), handle.size()},
            .address = event.address,
            .reason = event.reason,
            .account = revoker.account,
            .detail = revoker.detail,
            .acting_as = event.acting_as.substr(0, kAuditedNameBytesMax)};
  // Take the address from the command's arguments, because SESSION.ROTATE updates the session's
  // metadata only after the login.
  if (event.kind != kEnd && running_ != nullptr && running_->login != nullptr)
    if (const auto login = running_->login(running_args_); login && !login->address.empty())
      line.address = login->address;
  // A command may also clean up sessions that had already ended. Do not attribute those to the
  // command's account.
  const bool has_expired = event.reason == EndCauseName(EndCause::kIdle) ||
                           event.reason == EndCauseName(EndCause::kAbsolute);
  if (event.actor != nullptr && !has_expired &&
      (revoker.account.empty() || revoker.account == event.actor->account)) {
    line.account = event.actor->account;
    line.client = event.actor->client;
  }
  Append(line);
}

void AuditLog::RecordChange(Line line, const SessionHandle& handle) {
  if (!is_open()) return;
  const std::string text = HandleText(handle);
  line.handle = text;
  line.account = actor_.account;
  line.client = actor_.client;
  Append(line);
}

void AuditLog::Append(const Line& line) {
  if (!is_open()) return;
  AppendTime();
  AppendJsonMember(lines_, "event", AuditEventName(line.event));
  AppendJsonMember(lines_, "namespace", line.ns);
  AppendJsonMember(lines_, "user", line.user);
  AppendJsonMember(lines_, "handle", line.handle);
  AppendJsonMember(lines_, "address", line.address.substr(0, kAuditedAddressBytesMax));
  AppendJsonMember(lines_, "reason", line.reason);
  AppendJsonMember(lines_, "account", line.account);
  AppendJsonMember(lines_, "client", line.client);
  if (!line.detail.empty()) AppendJsonMember(lines_, "detail", line.detail);
  if (!line.acting_as.empty()) AppendJsonMember(lines_, "acting_as", line.acting_as);
  if (!line.command.empty()) AppendJsonMember(lines_, "command", line.command);
  if (line.event == AuditEvent::kBlock)
    AppendJsonMember(
        lines_, "duration",
        line.span_ms == 0 ? "permanent" : fmt::format("{}s", line.span_ms / kSecondMs));
  lines_.back() = '}';
  lines_ += '\n';
  if (lines_.size() >= kAuditBufferBytes && line.event != AuditEvent::kDropped) Flush();
}

/// Starts an audit log line with its timestamp.
void AuditLog::AppendTime() {
  if (const TimeMs wall = shard_.wall(); std::exchange(time_, wall) != wall) {
    const std::string utc = UtcText(wall);
    time_text_ = fmt::format(R"({{"time":"{}T{}.{:03}Z",)", utc.substr(0, 10), utc.substr(11, 8),
                             wall % 1000);
  }
  lines_ += time_text_;
}

}  // namespace cloakroom
