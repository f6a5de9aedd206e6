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

/// The options of the commands on sessions and rows, as bits. Each command names the options that
/// it takes.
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
};

/// The parsed options of a command. `given` has a bit for each of them.
struct SessionOptions {
  uint64_t given = 0;
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  TimeMs auth_at = 0;
  TimeMs grace_ms = 0;
  TimeMs max_auth_age_ms = 0;
  SessionCap cap;
  WordSpan meta;
  WordSpan fields;  // FIELDS, with values or without
  WordSpan deleted;
  WordSpan unchanged;
  WordSpan order;
  WordSpan matches;  // MATCH, a field and a pattern for each clause
  WordSpan handles;  // HANDLE, or the pairs of USERS
  int64_t if_version = 0;
  int64_t since = 0;
  int64_t if_newer = 0;
  int64_t above = 0;
  std::string_view handle;  // IFHANDLE, EXCEPTHANDLE
  std::string_view state;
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

/// Parses the options in `taken`, which begin at args[from]. They may have any order, and each may
/// occur once. An error names the option, and tells whether it is unknown, repeated, without a
/// value, not a number, out of range, or excluded by another one. If a count does not fit the words
/// after it, the error tells how many words came.
[[nodiscard]] Result<SessionOptions> ParseSessionOptions(Args args, size_t from, uint64_t taken);

/// Whether the client may use the command on sessions of `ns`. If not, that is logged.
[[nodiscard]] bool CheckMayUse(const CommandContext& ctx, std::string_view ns);
/// Makes `token` unknown if its session is in a namespace that the client may not use.
///   precondition  the client has `rights`
void ConfineToken(const CommandContext& ctx, ShownToken& token);

/// Checks that all nodes of the cluster, if there is one, have `feature`.
///   what_needs  starts the error
[[nodiscard]] Result<void> CheckNodesKnow(const CommandContext& ctx, std::string_view what_needs,
                                          Feature feature = Feature::kSessionStores);

/// The time that AUTHAT gives.
[[nodiscard]] std::optional<AuthTime> AuthTimeOf(const CommandContext& ctx,
                                                 const SessionOptions& options);

/// What the options of SET or ROTATE change in a session, and on which condition.
[[nodiscard]] SetSessionRequest ChangesOf(const SessionOptions& options);

/// Checks that the client may run CONFIG SET. An application must not raise its own quota.
[[nodiscard]] Result<void> CheckMayChangeQuota(const CommandContext& ctx);

/// args[i] as a token under the options NS, NOREUSE and FOLLOW. Uses the session key that the turn
/// has computed, if there is one.
[[nodiscard]] inline ShownToken TokenAt(const CommandContext& ctx, Args args, size_t i,
                                        const SessionOptions& options = kNoOptions) {
  const std::string_view word = args[i];
  const bool known = ctx.first_token != nullptr && word.data() == ctx.first_key.bytes.data();
  ShownToken token = known ? ShownToken(word, *ctx.first_token) : ShownToken(word);
  token.ns = options.ns;
  if (options.has(kOptNoReuse)) token.if_spent = IfSpent::kRefuse;
  if (options.has(kOptFollow)) token.if_spent = IfSpent::kFollow;
  if (ctx.client.auth.rights != nullptr) [[unlikely]]
    ConfineToken(ctx, token);
  return token;
}

/// The end of the tokens of SESSION.DESTROY. All its words are tokens, except a last `NS name` and
/// a FOLLOW before that. No token is so short.
[[nodiscard]] size_t DestroyedEnd(Args args);

/// The handle of the option `name`.
[[nodiscard]] Result<SessionHandle> HandleOf(const SessionOptions& options, std::string_view name);

/// Checks the name of a namespace or a user: it must not be empty or too long.
[[nodiscard]] Result<void> CheckNamespace(std::string_view ns);
[[nodiscard]] Result<void> CheckUser(std::string_view user);

/// A word for an error message. A word that may be a misplaced token is replaced.
[[nodiscard]] std::string_view Shown(std::string_view word);

/// Replaces secrets in the words of a command, even if it is malformed: tokens, values of fields
/// and meta, and every other word that is long enough to be a token. Namespaces, users, handles,
/// names of fields and numbers stay.
void RedactSession(std::span<std::string> words);
/// Does so for the options of a command. Only those in `shown` are taken for options with words.
void RedactOptions(std::span<std::string> words, uint64_t shown);

/// Checks that a revocation may create the namespace `ns`. Namespaces are never freed, so a full
/// shard takes only a limited number of them.
[[nodiscard]] Result<void> CheckRoomToRevoke(const CommandContext& ctx, std::string_view ns);

/// Returns an error. If the command has ended the session of a reused token, replies with the error
/// instead, so that the batch is committed.
[[nodiscard]] Result<void> Refuse(CommandContext& ctx, const Error& error, Reply& reply);

/// Has the reply wait as the policy's `ack` says. The policy is that of the namespace `ns`, or that
/// of the session of `token`. Call this before the command's batch ends that session.
void WaitAsPolicySays(CommandContext& ctx, const SessionPolicy& policy);
void WaitAsPolicySays(CommandContext& ctx, std::string_view ns);
void WaitAsPolicySays(CommandContext& ctx, const ShownToken& token);

}  // namespace cloakroom
