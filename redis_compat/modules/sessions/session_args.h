#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "store/base/result.h"
#include "store/cluster/topology/features.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {

/// The options of session and table commands, as bits. Each command lists those it accepts.
enum SessionOption : uint64_t {
  kOptIdle = 1 << 0,              // IDLE seconds
  kOptAbs = 1 << 1,               // ABS seconds
  kOptAuthAt = 1 << 2,            // AUTHAT unix milliseconds
  kOptMax = 1 << 3,               // MAX n EVICT|REJECT
  kOptMeta = 1 << 4,              // META n name value ...
  kOptFields = 1 << 5,            // FIELDS n field value ...
  kOptNames = 1 << 6,             // FIELDS n field ...
  kOptDel = 1 << 7,               // DEL n field ...
  kOptUnchanged = 1 << 8,         // UNCHANGED n field ...
  kOptHandle = 1 << 9,            // HANDLE n handle ...
  kOptNx = 1 << 10,               // NX
  kOptXx = 1 << 11,               // XX
  kOptIfVer = 1 << 12,            // IFVER version
  kOptSince = 1 << 13,            // SINCE version
  kOptIfNewer = 1 << 14,          // IFNEWER version
  kOptMaxAuthAge = 1 << 15,       // MAXAUTHAGE seconds
  kOptNoData = 1 << 16,           // NODATA
  kOptNoTouch = 1 << 17,          // NOTOUCH
  kOptUser = 1 << 18,             // USER user
  kOptReauth = 1 << 19,           // REAUTH
  kOptGrace = 1 << 20,            // GRACE milliseconds
  kOptCursor = 1 << 21,           // CURSOR cursor
  kOptCount = 1 << 22,            // COUNT n
  kOptCurrent = 1 << 23,          // CURRENT token
  kOptExcept = 1 << 24,           // EXCEPT token
  kOptAll = 1 << 25,              // ALL
  kOptNs = 1 << 26,               // NS name
  kOptAbove = 1 << 27,            // ABOVE id
  kOptAsk = 1 << 28,              // ASK
  kOptSinceTime = 1 << 29,        // SINCE unix milliseconds
  kOptState = 1 << 30,            // STATE name
  kOptTo = 1ULL << 31,            // TO id
  kOptLogout = 1ULL << 32,        // LOGOUT
  kOptBrief = 1ULL << 33,         // BRIEF
  kOptMark = 1ULL << 34,          // MARK
  kOptTouch = 1ULL << 35,         // TOUCH
  kOptUsers = 1ULL << 36,         // USERS n user handle ...
  kOptPartial = 1ULL << 37,       // PARTIAL
  kOptMatch = 1ULL << 38,         // MATCH field pattern, once or several times in a row
  kOptNoCase = 1ULL << 39,        // NOCASE
  kOptScanned = 1ULL << 40,       // WITHSCANNED
  kOptIfHandle = 1ULL << 41,      // IFHANDLE handle
  kOptReplace = 1ULL << 42,       // REPLACE
  kOptRestart = 1ULL << 43,       // RESTART
  kOptOrder = 1ULL << 44,         // ORDER n field ...
  kOptJoined = 1ULL << 45,        // JOINED
  kOptNoReuse = 1ULL << 46,       // NOREUSE
  kOptFollow = 1ULL << 47,        // FOLLOW
  kOptExceptHandle = 1ULL << 48,  // EXCEPTHANDLE handle
  kOptNoSync = 1ULL << 49,        // NOSYNC
  kOptFor = 1ULL << 50,           // FOR seconds
  kOptReason = 1ULL << 51,        // REASON text
  kOptIp = 1ULL << 52,            // IP address or range
  kOptBefore = 1ULL << 53,        // BEFORE unix milliseconds
  kOptAgent = 1ULL << 54,         // AGENT pattern
  kOptWithCut = 1ULL << 55,       // WITHCUT
  kOptDevice = 1ULL << 56,        // DEVICE cookie
  kOptReportOnly = 1ULL << 57,    // REPORTONLY
  kOptFrom = 1ULL << 58,          // FROM address
  kOptProof = 1ULL << 59,         // PROOF proof
};

/// The parsed options of a command. `given` has a bit set for each option that was present.
struct SessionOptions {
  uint64_t given = 0;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;   // ABS, FOR
  TimeMs auth_at = 0;  // AUTHAT, BEFORE
  TimeMs grace_ms = 0;
  TimeMs max_auth_age_ms = 0;
  SessionCap cap;
  StringSpan meta;
  StringSpan fields;  // FIELDS, with or without values
  StringSpan deleted;
  StringSpan unchanged;
  StringSpan order;
  StringSpan matches;  // MATCH, a field and a pattern for each clause
  StringSpan handles;  // HANDLE, or the pairs of USERS
  int64_t if_version = 0;
  int64_t since = 0;
  int64_t if_newer = 0;
  int64_t above = 0;
  std::string_view handle;  // IFHANDLE, EXCEPTHANDLE
  std::string_view text;    // STATE, REASON, AGENT, DEVICE, PROOF
  std::string_view ip;      // IP, FROM
  std::string_view user;
  std::string_view cursor = "0";
  size_t count = kCountDefault;
  std::string_view token;  // CURRENT, EXCEPT, TO
  std::string_view ns;     // empty: any namespace

  static constexpr size_t kCountDefault = 100;
  static constexpr size_t kCountMax = 10000;

  [[nodiscard]] bool has(SessionOption option) const { return (given & option) != 0; }
  template <typename T>
  [[nodiscard]] std::optional<T> get(SessionOption option, const T& value) const {
    return has(option) ? std::optional<T>(value) : std::nullopt;
  }
};

inline constexpr SessionOptions kNoOptions;

/// Parses the options from args[from] on. Each option in `taken` may occur once, in any order. An
/// error names the option and the problem: unknown, repeated, missing its value, not a number, out
/// of range, conflicting, or with a count that does not match the arguments after it.
[[nodiscard]] Result<SessionOptions> ParseSessionOptions(Args args, size_t from, uint64_t taken);

/// Whether the client may run the command on sessions of `ns`. A denial is added to the ACL log.
[[nodiscard]] bool CheckMayUse(const CommandContext& ctx, std::string_view ns);
/// Makes `token` behave as unknown if the client may not use its session's namespace.
///   precondition  the client's `rights` are set
void ConfineToken(const CommandContext& ctx, PresentedToken& token);

/// Fails unless all cluster nodes, if any, support `feature`. The error starts with `what_needs`.
[[nodiscard]] Result<void> CheckNodesSupport(const CommandContext& ctx, std::string_view what_needs,
                                             Feature feature = Feature::kSessionStores);

/// The value of the AUTHAT option, if given.
[[nodiscard]] std::optional<AuthTime> AuthTimeOf(const CommandContext& ctx,
                                                 const SessionOptions& options);

/// The changes and the precondition that the options of SET or ROTATE specify.
[[nodiscard]] SetSessionRequest ChangesOf(const SessionOptions& options);

/// Checks that the client may run CONFIG SET. An application must not raise its own quota.
[[nodiscard]] Result<void> CheckMayChangeQuota(const CommandContext& ctx);

/// Returns args[i] as a token, applying the options NS, NOREUSE and FOLLOW. Reuses the session key
/// if the event loop has already computed it.
[[nodiscard]] inline PresentedToken TokenAt(const CommandContext& ctx, Args args, size_t i,
                                            const SessionOptions& options = kNoOptions) {
  const std::string_view arg = args[i];
  const bool known = ctx.first_token != nullptr && arg.data() == ctx.first_key.bytes.data();
  PresentedToken token = known ? PresentedToken(arg, *ctx.first_token) : PresentedToken(arg);
  token.ns = options.ns;
  if (options.has(kOptNoReuse)) token.if_rotated = IfRotated::kRefuse;
  if (options.has(kOptFollow)) token.if_rotated = IfRotated::kFollow;
  if (ctx.client.auth.rights != nullptr) [[unlikely]]
    ConfineToken(ctx, token);
  return token;
}

/// The index after SESSION.DESTROY's last token. All arguments are tokens except a trailing `NS
/// name` and a FOLLOW before it. Tokens are longer than these keywords.
[[nodiscard]] size_t DestroyedEnd(Args args);

/// Parses `options.handle`. `name` is the option to mention in the error.
[[nodiscard]] Result<SessionHandle> HandleOf(const SessionOptions& options, std::string_view name);

/// Checks that a namespace or user name is neither empty nor too long.
[[nodiscard]] Result<void> CheckNamespace(std::string_view ns);
[[nodiscard]] Result<void> CheckUser(std::string_view user);

/// Returns an argument for quoting in an error, or a placeholder if it may be a misplaced token.
[[nodiscard]] std::string_view Shown(std::string_view arg);

/// Redacts the secrets in a command, even a malformed one: tokens, field and meta values, and any
/// other argument long enough to be a token. Keeps namespaces, users, handles, field names and
/// numbers.
void RedactSession(std::span<std::string> args);
/// Redacts a list of options. Of the options with operands, only those in `shown` are recognized.
void RedactOptions(std::span<std::string> args, uint64_t shown);

/// Checks that a revocation may create the namespace `ns`. Namespaces are never freed, so a shard
/// that is out of memory accepts only a limited number.
[[nodiscard]] Result<void> CheckCapacityToRevoke(const CommandContext& ctx, std::string_view ns);

/// Fails with `error`. If the command has ended the session of a reused token, it instead writes
/// the error as a reply and succeeds, so that the batch is committed.
[[nodiscard]] Result<void> Refuse(CommandContext& ctx, const Error& error, Reply& reply);

/// Holds the reply as the policy's `ack` setting requires. The overloads use the policy of `ns` or
/// of the token's session. Call this before the command's batch ends that session.
void ApplyAckPolicy(CommandContext& ctx, const SessionPolicy& policy);
void ApplyAckPolicy(CommandContext& ctx, std::string_view ns);
void ApplyAckPolicy(CommandContext& ctx, const PresentedToken& token);

}  // namespace cloakroom
