// The table of the SESSION.* family. The handlers are in the files that session_modules.h names.
// They call the functions of store/operations.

#include <algorithm>
#include <string>

#include "redis_compat/command/registry.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_routing.h"
#include "store/operations/sessions/token.h"
#include "store/rows/user_block.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Runs a handler under a WorkLimit, and retries the command if it exceeds that. Transactions and
/// scripts cannot wait, so they have no limit.
template <Handler kHandler>
Result<void> Limited(CommandContext& ctx, Args args, Reply& reply) {
  WorkLimit& work = ctx.keys.sessions().work();
  if (!ctx.client.multi.in_exec && !ctx.shard.time_held()) work.Begin(ctx.now);
  Result<void> done = kHandler(ctx, args, reply);
  if (!work.End()) [[unlikely]] {
    // Reset the wait timer, so that this retry does not count toward a cross-shard timeout.
    if (auto* const call = std::get_if<Wait::Call>(&ctx.client.wait.progress)) call->since_ms = 0;
    done = ctx.RetryAfter(1);
  }
  return done;
}

constexpr uint64_t kGrow = kWrite | kDenyOom | kFast;
constexpr uint64_t kShrink = kWrite | kFast;
constexpr uint64_t kEnd = kShrink | kEndsSessions;
constexpr uint64_t kRevoke = kEnd | kRevokesLogins;

// Cluster-aware clients treat tokens and user names as keys. A token issued by the server hashes to
// its user's slot. Many libraries do not know the session commands, and do not follow their MOVED
// redirects in a pipeline.
constexpr KeyRange kTokens = {1, -1, 1};
constexpr KeyRange kSecond = {2, 2, 1};

/// Extracts the login details from a command's arguments, for CommandSpec::login.
template <typename Arguments>
std::optional<LoginArgs> LoginIn(Args args) {
  Arguments parsed;
  OptionReader reader(args, Arguments::kOptionsAt);
  if (args.size() < Arguments::kOptionsAt || !parsed.Read(reader)) return std::nullopt;
  const opt::Values<opt::User, opt::Reauth> options = parsed;
  LoginArgs login{.ns = Arguments::kSyntax.starts_with("ns ") ? args[1] : "",
                  .user = Arguments::template kTakes<opt::User> ? options.user.value_or("")
                                                                : args[Arguments::kOptionsAt - 1],
                  .age_ms = parsed.auth_age_ms.value_or(0),
                  .age_arg = reader.padded_at};
  if (login.user.empty() && !options.reauth && !parsed.auth_at && !parsed.auth_age_ms)
    return std::nullopt;
  const StringSpan meta = ListOf(parsed.meta);
  for (size_t i = 0; i < meta.size(); i += 2)
    if (meta[i] == kAddressMeta) login.address = meta[i + 1];
  return login;
}

template <typename Arguments, typename Flag>
bool HasFlag(Args args) {
  const auto options = Arguments::Parse(args);
  return options && (*options).*Flag::kMember;
}

/// An adoption ends the session of a user who is blocked or revoked.
bool SaveMayLogOut(Args args) {
  const auto options = opt::SessionSave::Parse(args);
  return options && (options->logout || options->adopted_version);
}

bool RemembersForNoTime(Args args) { return args[2] == "0"; }

template <typename Arguments>
constexpr CommandSpec SessionRow(std::string_view name, int arity, uint64_t flags, KeyRange keys,
                                 std::string_view summary, Handler handler,
                                 const Routing& routing = {}) {
  CommandSpec row{};
  row.name = name;
  row.arity = arity;
  row.flags = flags;
  row.keys = keys;
  row.categories = "session";
  row.group = "session";
  row.since = "0.1.0";
  row.summary = summary;
  row.syntax = Arguments::kSyntax;
  row.handler = handler;
  row.routing = routing;
  row.redact = Arguments::Redact;
  if constexpr (std::is_base_of_v<opt::AuthAt, Arguments>) row.login = LoginIn<Arguments>;
  if (keys.first != 0) {
    row.flags |= kSessionKeys;
    row.routing.is_never_redirected = Always;
  }
  if (routing.may_scatter()) row.footprint = FixedFootprint<Footprint::kLists>;
  return row;
}

/// Builds the table entry of a command whose first key is a token.
template <typename Arguments>
constexpr CommandSpec TokenRow(std::string_view name, int arity, uint64_t flags, KeyRange keys,
                               std::string_view summary, Handler handler,
                               const Routing& routing = {}) {
  CommandSpec row = SessionRow<Arguments>(name, arity, flags, keys, summary, handler, routing);
  row.token_key = KeyOfToken;
  return row.With(TokenCommandFootprint<Arguments>);
}

bool FindDestroyed(Args args, std::vector<size_t>& keys) {
  const size_t end = DestroyedEnd(args.all());
  for (size_t i = 1; i < end; ++i) keys.push_back(i);
  return true;
}

void RedactDestroy(std::span<std::string> args) {
  const size_t end = DestroyedEnd(args);
  std::ranges::fill(args.subspan(1, end - 1), kRedacted);
  RedactArguments(args.subspan(end), "", opt::SessionDestroy::kSpecs);
}

constexpr CommandSpec DestroyRow() {
  CommandSpec row = TokenRow<opt::SessionDestroy>(
      "session.destroy", -2, kEnd | kUserSessions | kMovableKeys, kTokens,
      "Logs out: ends the sessions of these tokens", SessionDestroy, kDestroyRouting);
  row.find_keys = FindDestroyed;
  row.redact = RedactDestroy;
  // Destroying an old id also ends its session in the slot to which ROTATE TO has moved it.
  return row.With(FixedFootprint<Footprint::kTokens, Footprint::kSessions>).LogsOut();
}

// Client libraries reject commands with keys in several slots, so COMMAND reports the namespace as
// the key of SESSION.CHECK.
constexpr CommandSpec CheckRow() {
  CommandSpec row = SessionRow<opt::SessionCheck>(
      "session.check", -4, kReadonly | kSessionKeys | kShowsKey, {0, 0, 2},
      "Checks whether sessions are still live, by user and handle", SessionCheck, kCheckRouting);
  row.since = "0.3.0";
  row.find_keys = FindCheckedUsers;
  return row;
}

/// Puts a command in the `dangerous` ACL category. Used for commands that cover a whole namespace,
/// which no login needs.
constexpr CommandSpec Dangerous(CommandSpec row) {
  row.categories = "session dangerous";
  return row;
}

/// Sets the first version of a command that was added after 0.1.0.
constexpr CommandSpec Newer(CommandSpec row, std::string_view version = "0.2.0") {
  row.since = version;
  return row;
}

/// The flags of commands that access a session's data by its handle, which is not secret.
constexpr uint64_t kByHandle = kUserSessions | kGrantedByName;

RowKey BlockOfArgs(Args args) { return BlockKey(args[1], args[2]); }

/// Builds the table entry of SESSION.BLOCK or UNBLOCK. A block is stored as a row, like a user
/// record. These commands are outside the `session` ACL category, which applications are granted.
template <typename Arguments>
constexpr CommandSpec BlockRow(std::string_view name, int arity, std::string_view summary,
                               Handler handler, const Routing& routing = {}) {
  CommandSpec row = SessionRow<Arguments>(
      name, arity, kShrink | kTableCommand | kAuditedByHandler | kNoScript | kNoMulti, kSecond,
      summary, handler, routing);
  row.categories = "admin dangerous";
  row.row_key = BlockOfArgs;
  return Newer(row.With(FixedFootprint<Footprint::kLists>), "0.4.0");
}

/// SESSION.POLICY has settings instead of options, and none of them is secret.
struct PolicyArguments {
  static constexpr std::string_view kSyntax = "ns [SET name value [name value ...]]";
  static void Redact(std::span<std::string> args) {
    for (std::string& arg : args.subspan(1)) arg = std::string(Shown(arg));
  }
};

struct DatabaseArguments : PolicyArguments {
  static constexpr std::string_view kSyntax = "ns [index | ANY]";
};

std::optional<uint32_t> LocateNamespace(Args args) { return SlotOf(args[1]); }

/// A site must not take a namespace from another, so this is outside the `session` ACL category.
constexpr CommandSpec DatabaseRow() {
  CommandSpec row = SessionRow<DatabaseArguments>(
      "session.database", -2,
      kAudited | kWrite | kReadsWithoutOptions | kShowsKey | kNoScript | kNoMulti, kNoKeys,
      "Shows, moves or lifts the binding of a namespace to a database", SessionDatabase,
      {.locate = LocateNamespace});
  row.categories = "admin dangerous";
  return Newer(row, "0.8.0");
}

Result<void> SessionHelp(CommandContext& ctx, Args args, Reply& reply);

constexpr CommandSpec kSession[] = {
    SessionRow<opt::SessionCreate>("session.create", -3, kGrow | kUserSessions, kSecond,
                                   "Logs a user in: creates a session and returns its token",
                                   Limited<SessionCreate>)
        .With(SessionCreateFootprint),
    SessionRow<opt::SessionAnon>("session.anon", -2, kGrow | kShowsKey, kNoKeys,
                                 "Creates an anonymous session", Limited<SessionAnon>),
    TokenRow<opt::SessionPut>("session.put", -4, kGrow, kSecond,
                              "Creates or replaces a session under an id chosen by the application",
                              Limited<SessionPut>)
        .With(SessionPutFootprint),
    TokenRow<opt::SessionGet>("session.get", -2, kReadonly | kFast, kFirstKey,
                              "Reads a session, and resets its idle timeout", SessionGet),
    TokenRow<opt::SessionSet>(
        "session.set", -2, kShrink | kMayGrow, kFirstKey,
        "Changes a session's fields, metadata or timeouts; LOGOUT logs its user out",
        Limited<SessionSet>)
        .With(SessionSetFootprint)
        .LogsOut(HasFlag<opt::SessionSet, opt::Logout>),
    TokenRow<opt::SessionIncr>("session.incr", -4, kGrow, kFirstKey,
                               "Increments an integer field of a session", Limited<SessionIncr>),
    TokenRow<opt::SessionTouch>(
        "session.touch", -2, kShrink, kFirstKey,
        "Resets a session's idle timeout, and returns its TTL in milliseconds", SessionTouch),
    TokenRow<opt::SessionRotate>("session.rotate", -2, kGrow | kEndsSessions | kUserSessions,
                                 kFirstKey, "Replaces a session's token with a new one",
                                 Limited<SessionRotate>, kRotateRouting)
        .With(SessionRotateFootprint),
    Newer(
        SessionRow<opt::SessionSecret>(
            "session.secret", 3, kReadonly | kFast, kSecond,
            "Returns a secret from which a login can derive the successor of an id", SessionSecret),
        "0.8.0"),
    DestroyRow(),
    // BIND and PROVE run even when memory is full. Refusing them would leave a login unbound, or
    // lock the owner out of a bound session.
    Newer(TokenRow<opt::SessionBind>(
              "session.bind", -2, kShrink, kFirstKey,
              "Offers the browser of a new login to bind the session to its device", SessionBind),
          "0.4.0"),
    Newer(SessionRow<opt::SessionProve>(
              "session.prove", -3, kWrite | kUserSessions | kNoScript | kNoMulti, kSecond,
              "Verifies a device's proof, and returns a new device cookie or a challenge",
              Limited<SessionProve>, ByDeviceId(kReadRouting)),
          "0.4.0"),
    // These run when memory is full too. They add little to a session, and RESUME empties it.
    // With PEEK, RESUME identifies the device that is about to log out.
    Newer(TokenRow<opt::SessionRemember>(
              "session.remember", -3, kEnd, kFirstKey,
              "Returns a secret that can resume a session after its token is lost or has timed out",
              Limited<SessionRemember>)
              .LogsOut(RemembersForNoTime),
          "0.6.0"),
    Newer(SessionRow<opt::SessionResume>(
              "session.resume", -3, kEnd | kUserSessions | kNoScript | kNoMulti, kSecond,
              "Gives a remembered session a new token, and deletes its fields",
              Limited<SessionResume>, ByDeviceId(kReadRouting))
              .LogsOut(HasFlag<opt::SessionResume, opt::Peek>),
          "0.6.0"),
    Newer(SessionRow<opt::SessionForget>("session.forget", -3,
                                         kEnd | kUserSessions | kNoScript | kNoMulti, kSecond,
                                         "Logs out: ends the remembered session of a secret",
                                         SessionForget, ByDeviceId(kEndingRouting))
              .LogsOut(),
          "0.6.0"),
    Newer(TokenRow<opt::SessionLoad>("session.load", -3, kReadonly | kFast, kSecond,
                                     "Reads the session of a framework's id, without extending it",
                                     SessionLoad)
              .With(SessionLoadFootprint),
          "0.4.0"),
    Newer(TokenRow<opt::SessionSave>("session.save", -3, kShrink | kMayGrow, kSecond,
                                     "Creates, changes or extends the session of a framework's id",
                                     Limited<SessionSave>)
              .With(SessionSaveFootprint)
              .LogsOut(SaveMayLogOut),
          "0.4.0"),
    SessionRow<opt::SessionList>(
        "session.list", -3, kReadonly | kUserSessions, kSecond,
        "Lists a user's sessions, most recently used first, without their tokens", SessionList,
        kListRouting),
    Dangerous(SessionRow<opt::SessionScan>(
        "session.scan", -2, kReadonly | kExemptAsListing, kNoKeys,
        "Incrementally lists the sessions of a namespace", SessionScan, kSessionScanRouting)),
    SessionRow<opt::SessionRevoke>("session.revoke", -4, kRevoke | kUserSessions, kSecond,
                                   "Ends a user's sessions, all or by handle, and counts them",
                                   SessionRevoke, kRevokeRouting)
        .LogsOut(),
    Dangerous(SessionRow<opt::SessionRevokeAll>(
                  "session.revokeall", -2, kRevoke | kAudited | kShowsKey, kNoKeys,
                  "Ends all sessions of a namespace", Limited<SessionRevokeAll>, kRevokeAllRouting)
                  .LogsOut()),
    Newer(Dangerous(SessionRow<opt::SessionRevokeMatch>(
                        "session.revokematch", -2, kEnd | kAudited | kShowsKey, kNoKeys,
                        "Incrementally ends the sessions of a namespace that match",
                        SessionRevokeMatch, kRevokeMatchRouting)
                        .LogsOut()),
          "0.4.0"),
    BlockRow<opt::SessionBlock>("session.block", -3,
                                "Ends a user's sessions, and refuses further logins", SessionBlock,
                                kEndingRouting)
        .LogsOut(),
    BlockRow<opt::SessionUnblock>("session.unblock", 3, "Lets a blocked user log in again",
                                  SessionUnblock),
    Newer(Dangerous(SessionRow<opt::SessionBlocked>(
              "session.blocked", -2, kReadonly | kShowsKey | kExemptAsListing, kNoKeys,
              "Shows a user's block, or incrementally lists the blocks of a namespace",
              SessionBlocked, kBlockedRouting)),
          "0.4.0"),
    SessionRow<PolicyArguments>(
        "session.policy", -2, kAudited | kWrite | kReadsWithoutOptions | kFast | kShowsKey, kNoKeys,
        "Shows or sets the session policy of a namespace", SessionPolicyCommand, kPolicyRouting),
    DatabaseRow(),
    SessionRow<opt::Command<"">>("session.namespaces", 1, kReadonly, kNoKeys,
                                 "Lists the namespaces that have sessions, rows or a policy",
                                 SessionNamespaces, kNamespacesRouting),
    SessionRow<opt::SessionStats>("session.stats", -1, kReadonly, kNoKeys,
                                  "Counts the sessions of one namespace, or of all",
                                  Limited<SessionStats>, kStatsRouting),
    Newer(TokenRow<opt::SessionWhy>("session.why", -2, kReadonly | kFast, kFirstKey,
                                    "Returns the reason why a session ended", SessionWhy)),
    Newer(TokenRow<opt::SessionExplain>("session.explain", -3, kShrink, kFirstKey,
                                        "Records in the history why a session was logged out",
                                        SessionExplain),
          "0.7.0"),
    Newer(SessionRow<opt::SessionEnded>("session.ended", -3, kReadonly, kSecond,
                                        "Lists a user's ended sessions, the newest first",
                                        SessionEnded, kEndedRouting)),
    CheckRow(),
    Newer(SessionRow<opt::SessionRead>("session.read", 4, kReadonly | kByHandle, kSecond,
                                       "Reads a user's session by its handle, without extending it",
                                       SessionRead, kReadRouting),
          "0.5.0"),
    Newer(SessionRow<opt::SessionUpdate>(
              "session.update", -4, kWrite | kMayGrow | kCopiesValues | kEndsSessions | kByHandle,
              kSecond, "Changes the fields or metadata of a user's sessions, all or one by handle",
              Limited<SessionUpdate>, kUpdateRouting),
          "0.5.0"),
    Newer(SessionRow<opt::Command<"">>("session.help", 1, kAnytime, kNoKeys, "Prints this help",
                                       SessionHelp)),
};

/// SESSION.HELP -> a usage line, followed by two lines for each command.
Result<void> SessionHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  reply.Array(1 + 2 * std::size(kSession));
  reply.Simple("SESSION.<command> [<arg> [value] [opt] ...]. Commands are:");
  for (const CommandSpec& row : kSession) {
    std::string usage(row.name);
    for (char& letter : usage)
      if (letter != '.') letter = static_cast<char>(letter - 'a' + 'A');
    if (!row.syntax.empty()) usage.append(" ").append(row.syntax);
    reply.Simple(usage);
    reply.Simple("    " + std::string(row.summary) + ".");
  }
  return {};
}

}  // namespace

void RegisterSession(Registry& registry) { registry.Add(kSession); }

}  // namespace cloakroom
