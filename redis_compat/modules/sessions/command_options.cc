#include "redis_compat/modules/sessions/command_options.h"

#include "redis_compat/command/command_info.h"
#include "redis_compat/command/secret_args.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/value/session_device.h"

namespace cloakroom {
namespace {

Result<void> CheckNameLength(std::string_view what, std::string_view name, size_t bytes_max) {
  if (name.empty()) return Fail(Code::kInvalid, "{} must not be empty", what);
  if (name.size() <= bytes_max) return {};
  return Fail(Code::kOutOfRange, "{} has {} bytes, must be 1 to {}", what, name.size(), bytes_max);
}

static_assert(kTokenBytesMin <= kForeignTokenCharsMin);
/// Redacts an argument that is marked as hidden, or is long enough to be a misplaced token.
void RedactUnless(bool is_shown, std::string& arg) {
  if (!is_shown || arg.size() >= kTokenBytesMin) arg = kRedacted;
}

/// Looks up the option `name` for redaction, or returns nullptr. An option of another command is
/// recognized only if it reveals no text, because the name may really be a misplaced value.
const OptionSpec* FindRedactedOption(std::string_view name, OptionSpecs own) {
  for (const OptionSpec* const option : opt::kAll) {
    const bool is_harmless =
        option->form == OptionSpec::kFlag || option->form == OptionSpec::kNumber ||
        option->form == OptionSpec::kCap ||
        (option->form == OptionSpec::kText && option->visibility == opt::kHidden);
    if (EqualsIgnoreCase(name, option->name) &&
        (is_harmless || std::ranges::count(own, option) > 0))
      return option;
  }
  return nullptr;
}

/// Redacts the option at the beginning of `args`. Returns the number of its arguments. Arguments
/// that do not have the right form are hidden.
size_t RedactOption(std::span<std::string> args, OptionSpecs own) {
  const OptionSpec* const option = FindRedactedOption(args[0], own);
  if (option == nullptr || option->visibility == opt::kHidesAllThatFollows) {
    std::ranges::fill(args, kRedacted);
    return args.size();
  }
  const bool is_shown = option->visibility == opt::kShown;
  if (option->form == OptionSpec::kFlag || args.size() == 1) return 1;
  if (option->form == OptionSpec::kText) {
    RedactUnless(is_shown, args[1]);
    return 2;
  }
  int64_t number = 0;
  const bool is_number = ParseInteger(args[1], number);
  RedactUnless(is_number, args[1]);
  if (option->form == OptionSpec::kNumber || args.size() == 2) return 2;
  if (option->form == OptionSpec::kCap) {
    RedactUnless(EqualsIgnoreCase(args[2], "EVICT") || EqualsIgnoreCase(args[2], "REJECT"),
                 args[2]);
    return 3;
  }
  // If the count is invalid, the remaining arguments could be anything, so hide them all.
  const size_t left = args.size() - 2;
  const size_t parts = option->form == OptionSpec::kPairs ? 2 : 1;
  const bool fits = is_number && number >= 0 && static_cast<uint64_t>(number) <= left / parts;
  const size_t count = fits ? static_cast<size_t>(number) * parts : left;
  for (std::string& arg : args.subspan(2, count)) RedactUnless(fits && is_shown, arg);
  return 2 + count;
}

}  // namespace

Result<void> CheckNamespace(std::string_view ns) { return CheckNameLength("ns", ns, 255); }

Result<void> CheckUser(std::string_view user) { return CheckNameLength("user", user, 1024); }

Result<void> CheckMetaNames(StringSpan meta) {
  for (size_t i = 0; i < meta.size(); i += 2)
    if (meta[i] == kDeviceMeta) return Fail(Code::kInvalid, "this META name is reserved");
  return {};
}

std::string_view Shown(std::string_view arg) {
  return arg.size() >= kTokenBytesMin ? kRedacted : arg;
}

void RedactArguments(std::span<std::string> args, std::string_view leading, OptionSpecs options) {
  ForEachName(leading, [&args](std::string_view name) {
    if (args.empty()) return;
    RedactUnless(HasName("ns [ns] user handle", name), args[0]);
    args = args.subspan(1);
  });
  while (!args.empty()) args = args.subspan(RedactOption(args, options));
}

void OptionReader::RejectUnknown(OptionSpecs valid) {
  if (counted_ != 0) {  // the count of the preceding list option may have been too small
    status = Fail(Code::kInvalid,
                  "unknown option '{}' after {} {}, which takes {} of the {} words given",
                  Shown(args_[at_]), args_[counted_], args_[counted_ + 1], at_ - counted_ - 2,
                  args_.size() - counted_ - 2);
    return;
  }
  std::string names;
  for (const OptionSpec* const option : opt::kAll)
    if (std::ranges::count(valid, option) > 0)
      names.append(names.empty() ? "" : ", ").append(option->name);
  status =
      Fail(Code::kInvalid, "unknown option '{}', must be one of: {}", Shown(args_[at_]), names);
}

void OptionReader::RejectRepeated(const OptionSpec& option) {
  status = Fail(Code::kInvalid, "{} is given twice", option.name);
}

void OptionReader::Read(const OptionSpec& option, std::optional<std::string_view>& value) {
  if (at_ < args_.size())
    value = args_[at_++];
  else
    status = Fail(Code::kInvalid, "{} needs a value", option.name);
}

void OptionReader::Read(const OptionSpec& option, std::optional<int64_t>& value) {
  std::optional<std::string_view> text;
  Read(option, text);
  if (!text) return;
  if (option.may_be_padded) {
    padded_at = at_ - 1;
    while (text->size() > 1 && text->front() == '0') text->remove_prefix(1);
  }
  int64_t number = 0;
  const bool is_number = ParseInteger(*text, number);
  if (is_number && number >= option.min && number <= option.max) {
    value = number * option.scale;
    return;
  }
  const std::string range = option.max == INT64_MAX ? fmt::format("must be {} or more", option.min)
                                                    : fmt::format("must be {} to {}{}", option.min,
                                                                  option.max, option.unit);
  status = is_number ? Fail(Code::kOutOfRange, "{} {}, {}", option.name, number, range)
                     : Fail(Code::kInvalid, "{} is not an integer or out of range, {}", option.name,
                            range);
}

void OptionReader::Read(const OptionSpec& option, std::optional<SessionCap>& value) {
  std::optional<int64_t> max;
  Read(option, max);
  if (!max) return;
  if (at_ < args_.size() && (args_.Is(at_, "EVICT") || args_.Is(at_, "REJECT")))
    value = {static_cast<uint32_t>(*max),
             args_.Is(at_++, "EVICT") ? OnLimit::kEvict : OnLimit::kReject};
  else
    status = Fail(Code::kInvalid, "MAX {} needs EVICT or REJECT", *max);
}

void OptionReader::Read(const OptionSpec& option, std::optional<StringSpan>& value) {
  if (option.form == OptionSpec::kClauses) return ReadClauses(option, value);
  counted_ = at_ - 1;
  std::optional<int64_t> count;
  Read(option, count);
  if (!count) return;
  const StringSpan rest = args_.From(at_);
  const uint64_t wanted =
      static_cast<uint64_t>(*count) * (option.form == OptionSpec::kPairs ? 2 : 1);
  if (wanted > rest.size()) {
    status = Fail(Code::kInvalid, "{} {} needs {} word{} after it, got {}", option.name, *count,
                  wanted, wanted == 1 ? "" : "s", rest.size());
    return;
  }
  value = rest.first(wanted);
  at_ += wanted;
}

void OptionReader::ReadClauses(const OptionSpec& option, std::optional<StringSpan>& value) {
  const size_t first = --at_;
  while (at_ < args_.size() && args_.Is(at_, option.name)) at_ += 3;
  if (at_ <= args_.size())
    value = args_.From(first).first(at_ - first);
  else
    status = Fail(Code::kInvalid, "{} needs a field and a pattern", option.name);
}

}  // namespace cloakroom
