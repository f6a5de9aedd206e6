#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/operations/sessions/session.h"
#include "store/rows/ids.h"

namespace cloakroom {

/// An option of the session and table commands.
struct OptionSpec {
  enum Form : uint8_t { kFlag, kNumber, kText, kCap, kNames, kPairs, kClauses };
  /// What SLOWLOG and MONITOR show of the operands. They always show numbers.
  enum Visibility : uint8_t { kShown, kHidden, kHidesAllThatFollows };

  std::string_view syntax;  // in the notation of CommandSpec::syntax
  Form form;
  Visibility visibility = kShown;
  // For kNumber: the range, its unit in errors, and the factor to the store's unit.
  int64_t min = 0;
  int64_t max = INT64_MAX;
  std::string_view unit{};
  int64_t scale = 1;
  bool may_be_padded = false;  // with leading zeros
  std::string_view name{};

  [[nodiscard]] constexpr OptionSpec WithName() const {
    OptionSpec spec = *this;
    spec.name = syntax.substr(0, syntax.find(' '));
    return spec;
  }
};

namespace opt {

/// An option whose operands are parsed into a `Value`, which is false if the option is absent.
template <typename T>
struct Spec : OptionSpec {
  using Value = T;
};
using NumberSpec = Spec<std::optional<int64_t>>;
using ListSpec = Spec<std::optional<StringSpan>>;
using Visibility = OptionSpec::Visibility;
inline constexpr Visibility kShown = OptionSpec::kShown;
inline constexpr Visibility kHidden = OptionSpec::kHidden;
inline constexpr Visibility kHidesAllThatFollows = OptionSpec::kHidesAllThatFollows;

constexpr Spec<bool> Flag(std::string_view syntax) { return {{syntax, OptionSpec::kFlag}}; }
constexpr NumberSpec Number(std::string_view syntax, int64_t min = 0, int64_t max = INT64_MAX,
                            std::string_view unit = "", int64_t scale = 1) {
  return {{syntax, OptionSpec::kNumber, kShown, min, max, unit, scale}};
}
constexpr NumberSpec Seconds(std::string_view syntax, int64_t min = 1) {
  return Number(syntax, min, kSpanMsMax / kSecondMs, " seconds", kSecondMs);
}
constexpr NumberSpec UnixTime(std::string_view syntax) {
  return Number(syntax, 0, kDeadlineMax, " unix milliseconds");
}
/// A forwarding node pads an age to a fixed width, so that it can update it while it waits.
constexpr NumberSpec Age(std::string_view syntax) {
  return {{syntax, OptionSpec::kNumber, kShown, 0, kSpanMsMax, " milliseconds", 1, true}};
}
constexpr Spec<std::optional<std::string_view>> Text(std::string_view syntax,
                                                     Visibility visibility) {
  return {{syntax, OptionSpec::kText, visibility}};
}
constexpr Spec<std::optional<SessionCap>> Cap(std::string_view syntax) {
  return {{syntax, OptionSpec::kCap, kShown, 0, kCapMax}};
}
constexpr ListSpec Names(std::string_view syntax, Visibility visibility) {
  return {{syntax, OptionSpec::kNames, visibility}};
}
constexpr ListSpec Pairs(std::string_view syntax, Visibility visibility) {
  return {{syntax, OptionSpec::kPairs, visibility}};
}
/// The value has the option's name, a field and a pattern for each clause.
constexpr ListSpec Clauses(std::string_view syntax) {
  return {{syntax, OptionSpec::kClauses, kHidesAllThatFollows}};
}

/// How an option is joined to the one before it in a command's syntax.
enum class Joint : uint8_t { kOptional, kRequired, kOr, kAnd, kAndMaybe };

// Each option's type, its member in the commands that take it, and its specification. The error for
// an unknown option lists the valid ones in this order.
#define CLOAKROOM_OPTIONS(X)                                                          \
  X(Idle, idle_ms, Seconds("IDLE seconds"))                                           \
  X(Abs, abs_ms, Seconds("ABS seconds"))                                              \
  X(AuthAt, auth_at, UnixTime("AUTHAT unix-time-milliseconds"))                       \
  X(AuthAge, auth_age_ms, Age("AUTHAGE milliseconds"))                                \
  X(Grace, grace_ms, Number("GRACE milliseconds", 0, kGraceMsMax, " milliseconds"))   \
  X(MaxAuthAge, max_auth_age_ms, Seconds("MAXAUTHAGE seconds", 0))                    \
  X(IfVer, if_version, Number("IFVER version"))                                       \
  X(Since, since_version, Number("SINCE version"))                                    \
  X(IfNewer, if_newer, Number("IFNEWER version"))                                     \
  X(Above, above, Number("ABOVE id", 0, kIdMax))                                      \
  X(SinceTime, since, UnixTime("SINCE unix-time-milliseconds"))                       \
  X(Max, cap, Cap("MAX n <EVICT | REJECT>"))                                          \
  X(Count, count, Number("COUNT count", 1))                                           \
  X(Meta, meta, Pairs("META n name value [name value ...]", kHidden))                 \
  X(Fields, fields, Pairs("FIELDS n field value [field value ...]", kHidden))         \
  X(FieldNames, field_names, Names("FIELDS n field [field ...]", kHidden))            \
  X(Del, deleted, Names("DEL n field [field ...]", kHidden))                          \
  X(Unchanged, unchanged, Names("UNCHANGED n field [field ...]", kHidden))            \
  X(Handles, handles, Names("HANDLE n handle [handle ...]", kShown))                  \
  X(Handle, handle, Text("HANDLE handle", kShown))                                    \
  X(Users, users_and_handles, Pairs("USERS n user handle [user handle ...]", kShown)) \
  X(Match, matches, Clauses("MATCH field pattern [MATCH field pattern ...]"))         \
  X(User, user, Text("USER user", kShown))                                            \
  X(Cursor, cursor, Text("CURSOR cursor", kShown))                                    \
  X(Current, current, Text("CURRENT token", kHidden))                                 \
  X(Except, except, Text("EXCEPT token", kHidden))                                    \
  X(To, to, Text("TO id", kHidden))                                                   \
  X(Ns, ns, Text("NS ns", kShown))                                                    \
  X(State, state, Text("STATE <FRIENDS | SENT | RECEIVED>", kShown))                  \
  X(Ask, ask, Flag("ASK"))                                                            \
  X(Nx, nx, Flag("NX"))                                                               \
  X(Xx, xx, Flag("XX"))                                                               \
  X(NoData, no_data, Flag("NODATA"))                                                  \
  X(NoTouch, no_touch, Flag("NOTOUCH"))                                               \
  X(Reauth, reauth, Flag("REAUTH"))                                                   \
  X(All, all, Flag("ALL"))                                                            \
  X(Logout, logout, Flag("LOGOUT"))                                                   \
  X(Brief, brief, Flag("BRIEF"))                                                      \
  X(Mark, mark, Flag("MARK"))                                                         \
  X(Partial, partial, Flag("PARTIAL"))                                                \
  X(Touch, touch, Flag("TOUCH"))                                                      \
  X(NoCase, no_case, Flag("NOCASE"))                                                  \
  X(WithScanned, with_scanned, Flag("WITHSCANNED"))                                   \
  X(IfHandle, if_handle, Text("IFHANDLE handle", kShown))                             \
  X(Replace, replace, Flag("REPLACE"))                                                \
  X(Keep, keep, Flag("KEEP"))                                                         \
  X(Restart, restart, Flag("RESTART"))                                                \
  X(Order, order, Names("ORDER n field [field ...]", kHidden))                        \
  X(Joined, joined, Flag("JOINED"))                                                   \
  X(NoSync, no_sync, Flag("NOSYNC"))                                                  \
  X(NoReuse, no_reuse, Flag("NOREUSE"))                                               \
  X(NoGrace, no_grace, Flag("NOGRACE"))                                               \
  X(Follow, follow, Flag("FOLLOW"))                                                   \
  X(ExceptHandle, except_handle, Text("EXCEPTHANDLE handle", kShown))                 \
  X(For, for_ms, Seconds("FOR seconds"))                                              \
  X(Reason, reason, Text("REASON text", kHidesAllThatFollows))                        \
  X(Detail, detail, Text("REASON text", kShown))                                      \
  X(Ip, ip, Text("IP range", kShown))                                                 \
  X(Before, before, UnixTime("BEFORE unix-time-milliseconds"))                        \
  X(Agent, agent, Text("AGENT pattern", kShown))                                      \
  X(Label, label, Text("LABEL text", kHidesAllThatFollows))                           \
  X(Acting, acting, Flag("ACTING"))                                                   \
  X(Ended, ended, Flag("ENDED"))                                                      \
  X(Logins, logins, Flag("LOGINS"))                                                   \
  X(WithCut, with_cut, Flag("WITHCUT"))                                               \
  X(Device, device_cookie, Text("DEVICE cookie", kHidden))                            \
  X(ReportOnly, report_only, Flag("REPORTONLY"))                                      \
  X(From, from, Text("FROM address", kShown))                                         \
  X(Proof, proof, Text("PROOF proof", kHidden))                                       \
  X(Seen, seen_version, Number("SEEN version"))                                       \
  X(WithVersion, with_version, Flag("WITHVERSION"))                                   \
  X(NoExtend, no_extend, Flag("NOEXTEND"))                                            \
  X(WithTtl, with_ttl, Flag("WITHTTL"))                                               \
  X(Adopt, adopted_version, Number("ADOPT version"))                                  \
  X(Secret, secret, Text("SECRET secret", kHidden))                                   \
  X(Peek, peek, Flag("PEEK"))

#define CLOAKROOM_OPTION_TYPE(Type, member, spec)          \
  struct Type {                                            \
    using Option = Type;                                   \
    decltype(spec)::Value member{};                        \
    static constexpr auto kMember = &Type::member;         \
    static constexpr OptionSpec kSpec = (spec).WithName(); \
    static constexpr Joint kJoint = Joint::kOptional;      \
  };
CLOAKROOM_OPTIONS(CLOAKROOM_OPTION_TYPE)

#define CLOAKROOM_OPTION_SPEC(Type, member, spec) &Type::kSpec,
inline constexpr const OptionSpec* kAll[] = {CLOAKROOM_OPTIONS(CLOAKROOM_OPTION_SPEC)};

template <typename Option, Joint kItsJoint>
struct Jointed : Option {
  static constexpr Joint kJoint = kItsJoint;
};
// These shape only the syntax: `Required<A>, Or<B>, And<C>, AndMaybe<D>, E` is `<A | B C [D]> [E]`.
template <typename Option>
using Required = Jointed<Option, Joint::kRequired>;
template <typename Option>
using Or = Jointed<Option, Joint::kOr>;
template <typename Option>
using And = Jointed<Option, Joint::kAnd>;
template <typename Option>
using AndMaybe = Jointed<Option, Joint::kAndMaybe>;

}  // namespace opt
}  // namespace cloakroom
