#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "redis_compat/command/args.h"
#include "redis_compat/modules/sessions/option_table.h"
#include "store/base/result.h"

namespace cloakroom {

using OptionSpecs = std::span<const OptionSpec* const>;

/// Checks that a namespace or user name is neither empty nor too long.
[[nodiscard]] Result<void> CheckNamespace(std::string_view ns);
[[nodiscard]] Result<void> CheckUser(std::string_view user);
[[nodiscard]] Result<void> CheckMetaNames(StringSpan meta);

/// Returns an argument for quoting in an error, or a placeholder if it may be a misplaced token.
[[nodiscard]] std::string_view Shown(std::string_view arg);

/// Redacts the secrets in `args`, even if they are malformed: tokens, fields, meta, and any other
/// argument long enough to be a token. `args` begin with the arguments that `leading` names.
void RedactArguments(std::span<std::string> args, std::string_view leading, OptionSpecs options);

/// Steps through the options of a command, and stops at the first error.
class OptionReader {
 public:
  OptionReader(Args args, size_t from) : args_(args), at_(from) {}

  [[nodiscard]] bool has_more() const { return at_ < args_.size() && status; }
  /// If the next argument names `option`, reads its operands into `value` and returns true.
  template <typename Value>
  [[nodiscard]] bool Take(const OptionSpec& option, Value& value) {
    if (args_[at_].size() != option.name.size() || !EqualsIgnoreCase(args_[at_], option.name))
      return false;
    ++at_;
    counted_ = 0;
    value ? RejectRepeated(option) : Read(option, value);
    return true;
  }
  void RejectUnknown(OptionSpecs valid);

  Result<void> status;
  size_t padded_at = 0;  // the index of an operand that may be padded, or 0

 private:
  void RejectRepeated(const OptionSpec& option);
  static void Read(const OptionSpec& /*option*/, bool& value) { value = true; }
  void Read(const OptionSpec& option, std::optional<int64_t>& value);
  void Read(const OptionSpec& option, std::optional<std::string_view>& value);
  void Read(const OptionSpec& option, std::optional<SessionCap>& value);
  void Read(const OptionSpec& option, std::optional<StringSpan>& value);
  void ReadClauses(const OptionSpec& option, std::optional<StringSpan>& value);

  const Args args_;
  size_t at_;
  size_t counted_ = 0;  // the index of the last option if that has a count, or 0
};

namespace opt {

/// A text that is built at compile time, and can be a template argument.
template <size_t kCapacity>
struct FixedText {
  constexpr FixedText() = default;
  constexpr FixedText(const char (&text)[kCapacity]) { Append({text, kCapacity - 1}); }  // NOLINT
  constexpr void Append(std::string_view text) {
    for (const char each : text) bytes[size++] = each;
  }
  [[nodiscard]] constexpr std::string_view view() const { return {bytes, size}; }

  char bytes[kCapacity]{};
  size_t size = 0;
};

template <typename... Options>
constexpr auto SyntaxOf(std::string_view leading) {
  constexpr std::string_view kTexts[] = {Options::kSpec.syntax..., ""};
  constexpr Joint kJoints[] = {Options::kJoint..., Joint::kOptional};
  FixedText<320> syntax;
  syntax.Append(leading);
  std::string_view closing;
  for (size_t i = 0; i != sizeof...(Options); ++i) {
    if (kJoints[i] == Joint::kAndMaybe) {
      syntax.Append(" [");
    } else if (kJoints[i] == Joint::kOr || kJoints[i] == Joint::kAnd) {
      syntax.Append(kJoints[i] == Joint::kOr ? " | " : " ");
    } else {
      const std::string_view brackets = kJoints[i] == Joint::kOptional ? "[]"
                                        : kJoints[i + 1] == Joint::kOr ? "<>"
                                                                       : "";
      syntax.Append(std::exchange(closing, brackets.substr(brackets.size() / 2)));
      syntax.Append(syntax.size == 0 ? "" : " ");
      syntax.Append(brackets.substr(0, 1));
    }
    syntax.Append(kTexts[i]);
    if (kJoints[i] == Joint::kAndMaybe) syntax.Append("]");
  }
  syntax.Append(closing);
  return syntax;
}

/// The values of some options, each in the member that option_table.h names. A function that serves
/// several commands takes the Values that it reads, to which the options of any command convert.
template <typename... Options>
struct Values : Options... {
  template <typename Option>
  static constexpr bool kTakes = (std::is_same_v<Option, Options> || ...);

  Values() {}  // not defaulted, because the compiler would then zero every member first
  template <typename... Others>
  Values(const Values<Others...>& other) : Options(other.template Get<Options>())... {}  // NOLINT

  template <typename Option>
  [[nodiscard]] Option Get() const {
    if constexpr (kTakes<Option>)
      return static_cast<const Option&>(*this);
    else
      return {};
  }
  template <typename Option>
  [[nodiscard]] bool Has() const {
    if constexpr (kTakes<Option>)
      return static_cast<bool>(this->*Option::kMember);
    else
      return false;
  }

  /// The error message if the options do not go together, or nullptr.
  [[nodiscard]] const char* Conflict() const {
    if (Has<Nx>() && Has<Xx>()) return "NX and XX cannot be used together";
    if (Has<FieldNames>() && Has<NoData>()) return "FIELDS and NODATA cannot be used together";
    if (Has<IfVer>() && Has<Since>()) return "IFVER and SINCE cannot be used together";
    if (Has<Nx>() && Has<IfVer>()) return "NX and IFVER cannot be used together";
    if (Has<Nx>() && Has<IfHandle>()) return "NX and IFHANDLE cannot be used together";
    if (Has<AuthAt>() && Has<AuthAge>()) return "AUTHAT and AUTHAGE cannot be used together";
    if (Has<User>() && Has<Logout>()) return "USER and LOGOUT cannot be used together";
    if (Has<Brief>() && Has<MaxAuthAge>()) return "BRIEF and MAXAUTHAGE cannot be used together";
    if (Has<Brief>() && Has<Mark>()) return "BRIEF and MARK cannot be used together";
    if (Has<Joined>() && (Has<Brief>() || Has<FieldNames>() || Has<Mark>() || Has<MaxAuthAge>()))
      return "JOINED cannot be used with BRIEF, FIELDS, MARK or MAXAUTHAGE";
    if (Has<Seen>() && (Has<Brief>() || Has<Joined>()))
      return "SEEN cannot be used with BRIEF or JOINED";
    if (Has<NoGrace>() && Has<Follow>()) return "NOGRACE and FOLLOW cannot be used together";
    if (Has<Ended>() && Has<Logins>()) return "ENDED and LOGINS cannot be used together";
    if (Has<To>() && Has<Peek>()) return "TO and PEEK cannot be used together";
    if (Has<All>() && (Has<Handles>() || Has<Handle>()))
      return "ALL and HANDLE cannot be used together";
    if (Has<All>() && Has<IfVer>()) return "IFVER needs HANDLE, and cannot be used with ALL";
    if (Has<All>() && Has<NoSync>()) return "NOSYNC needs HANDLE, and cannot be used with ALL";
    if (Has<Except>() && Has<ExceptHandle>())
      return "EXCEPT and EXCEPTHANDLE cannot be used together";
    if (Has<Since>() != Has<Unchanged>()) return "SINCE and UNCHANGED must be used together";
    if (Has<ReportOnly>() && !Has<Device>()) return "REPORTONLY needs DEVICE";
    return nullptr;
  }
};

/// Declares a command's arguments: the leading ones by name, and then the options. The command's
/// syntax, parser and redaction derive from this, and an object holds the parsed options.
template <FixedText kLeading, typename... Options>
struct Command : Values<typename Options::Option...> {
  static constexpr auto kSyntaxText = SyntaxOf<Options...>(kLeading.view());
  static constexpr std::string_view kSyntax = kSyntaxText.view();
  static constexpr std::array<const OptionSpec*, sizeof...(Options)> kSpecs{&Options::kSpec...};
  static constexpr size_t kOptionsAt =
      kLeading.size == 0 ? 1 : 2 + std::count(kLeading.bytes, kLeading.bytes + kLeading.size, ' ');

  Command() {}  // see Values()

  /// Parses the options from args[at] on. Each may occur once, in any order. An error names the
  /// option and what is wrong with it.
  [[nodiscard]] static Result<Command> Parse(Args args, size_t at = kOptionsAt) {
    Result<Command> options(tl::in_place);
    if (at >= args.size()) return options;
    OptionReader reader(args, at);
    if (Result<void> read = options->Read(reader); !read)
      options = tl::unexpected(std::move(read).error());
    return options;
  }

  /// See CommandSpec::redact.
  static void Redact(std::span<std::string> args) {
    RedactArguments(args.subspan(1), kLeading.view(), kSpecs);
  }

  /// Like Parse, for a caller that needs the reader's state afterwards.
  [[nodiscard]] Result<void> Read(OptionReader& reader) {
    while (reader.has_more())
      if (!(reader.Take(Options::kSpec, this->*Options::kMember) || ...))
        reader.RejectUnknown(kSpecs);
    TRY_VOID(reader.status);
    if (const char* const conflict = this->Conflict()) return Fail(Code::kInvalid, "{}", conflict);
    const Values<Meta, User, Ns> names = *this;
    if (names.meta) TRY_VOID(CheckMetaNames(*names.meta));
    if (names.user) TRY_VOID(CheckUser(*names.user));
    return names.ns ? CheckNamespace(*names.ns) : Result<void>();
  }
};

}  // namespace opt

/// The operands of an option with a list. Empty if the option is absent.
[[nodiscard]] inline StringSpan ListOf(const std::optional<StringSpan>& option) {
  return option.value_or(StringSpan());
}

inline constexpr int64_t kPageSizeMax = 10000;
[[nodiscard]] inline size_t PageSizeOf(const opt::Count& option) {
  return static_cast<size_t>(std::min(option.count.value_or(100), kPageSizeMax));
}
[[nodiscard]] inline std::string_view CursorOf(const opt::Cursor& option) {
  return option.cursor.value_or("0");
}

}  // namespace cloakroom
