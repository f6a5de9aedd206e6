#include "client/cli/shell/reply_text.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <string_view>

#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/number.h"
#include "store/base/text/ip_range.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

using enum ReplyKind;

void AppendRaw(std::string& out, const ReplyTree& reply) {
  for (const ReplyTree& element : reply.elements) AppendRaw(out, element);
  if (reply.elements.empty()) out.append(reply.text).append("\n");
}

void AppendJsonText(std::string& out, const std::string& text) {
  if (IsPrintableAscii(text) && text.find('"') == text.npos && text.find('\\') == text.npos)
    ((out += '"') += text) += '"';
  else if (IsUtf8(text))
    out += nlohmann::json(text).dump(-1, ' ', /*ensure_ascii=*/true);
  else
    out += fmt::format(R"({{"base64":"{}"}})", absl::Base64Escape(text));
}

void AppendJsonScalar(std::string& out, const ReplyTree& reply) {
  double number = 0;
  if (reply.kind == kNil) {
    out += "null";
  } else if (reply.kind == kError) {
    AppendJsonText(out += R"({"error":)", reply.text);
    out += '}';
  } else if (reply.kind == kInteger || reply.kind == kBoolean) {
    out += reply.text;
  } else if (reply.kind == kDouble && ParseDouble(reply.text, number) && std::isfinite(number)) {
    out += fmt::format("{}", number);
  } else {
    AppendJsonText(out, reply.text);
  }
}

void AppendJson(std::string& out, const ReplyTree& reply) {
  if (!reply.is_aggregate()) return AppendJsonScalar(out, reply);
  const std::vector<ReplyTree>& all = reply.elements;
  const bool is_map = reply.kind == kMap;
  // A map is written as a JSON object if all its keys are valid text, otherwise as an array of
  // pairs.
  bool is_object = is_map;
  for (size_t i = 0; is_object && i < all.size(); i += 2)
    is_object = !all[i].is_aggregate() && (IsPrintableAscii(all[i].text) || IsUtf8(all[i].text));
  out += is_object ? '{' : '[';
  for (size_t i = 0; i < all.size(); ++i) {
    if (i > 0) out += ',';
    if (is_object) {
      AppendJsonText(out, all[i++].text);
      out += ':';
    } else if (is_map) {
      AppendJson(out += '[', all[i++]);
      out += ',';
    }
    AppendJson(out, all[i]);
    if (is_map && !is_object) out += ']';
  }
  out += is_object ? '}' : ']';
}

/// Whether a reply's map entry holds a Unix timestamp. Small numbers do not count, because the
/// field `abs` is a timestamp in a session but a duration in a policy.
bool IsUnixTime(const ReplyTree& name, const ReplyTree& value) {
  constexpr std::string_view kNames[] = {"created", "seen", "auth_at", "deadline", "abs",
                                         "ended",   "at",   "since",   "until",    "reused"};
  constexpr TimeMs kYear2001 = 1'000'000'000'000;
  return value.kind == kInteger && value.Number() >= kYear2001 &&
         (std::ranges::count(kNames, name.text) > 0 || IpRange::Parse(name.text));
}

bool TakesLines(const ReplyTree& reply) {
  return reply.elements.size() > (reply.kind == kMap ? 2U : 1U) ||
         std::ranges::any_of(reply.elements, TakesLines);
}

/// Formats replies in the kQuoted and kTerminal output formats.
struct QuotedWriter {
  std::string& out;
  bool is_terminal;
  TimeMs now;

  /// Appends a reply without its last line feed. All lines but the first begin with `indent`
  /// blanks.
  void Append(const ReplyTree& reply, size_t indent) {
    switch (reply.kind) {
      case kStatus:
        return AppendPlain(reply.text);
      case kError:
        return AppendPlain("(error) " + reply.text);
      case kInteger:
        return AppendPlain("(integer) " + reply.text);
      case kDouble:
        return AppendPlain("(double) " + reply.text);
      case kBigNumber:
        return AppendPlain("(big number) " + reply.text);
      case kBoolean:
        return AppendPlain(fmt::format("({})", reply.text));
      case kString:
        return AppendString(reply.text);
      case kVerbatim:
        return AppendLines(reply.text);
      case kArray:
      case kPush:
        return AppendElements(reply, ')', "(empty array)", indent);
      case kSet:
        return AppendElements(reply, '~', "(empty set)", indent);
      case kMap:
        return AppendElements(reply, '#', "(empty hash)", indent);
      default:
        return AppendPlain("(nil)");
    }
  }

  void AppendPlain(std::string_view text) {
    if (is_terminal) return AppendPrintable(out, text);
    out += text;
  }

  void AppendLines(std::string_view text) {
    while (!text.empty()) {
      const std::string_view line = text.substr(0, text.find('\n'));
      text.remove_prefix(std::min(line.size() + 1, text.size()));
      AppendPlain(line.substr(0, line.find_last_not_of('\r') + 1));
      if (!text.empty()) out += '\n';
    }
  }

  void AppendString(std::string_view text) {
    if (!is_terminal || !IsUtf8(text)) return AppendQuoted(out, text);
    out += '"';
    while (!text.empty()) {
      const std::string_view character = text.substr(0, CharacterBytes(text));
      text.remove_prefix(character.size());
      if (character.size() > 1) {
        AppendPrintable(out, character);
      } else {
        std::string quoted;
        AppendQuoted(quoted, character);
        out.append(quoted, 1, quoted.size() - 2);
      }
    }
    out += '"';
  }

  void AppendElements(const ReplyTree& reply, char mark, std::string_view if_empty, size_t indent) {
    const size_t step = reply.kind == kMap ? 2 : 1;
    const size_t count = reply.elements.size() / step;
    const size_t digits = std::to_string(count).size();
    const size_t inner = indent + digits + 2;
    if (count == 0) out += if_empty;
    for (size_t i = 0; i < count; ++i) {
      if (i > 0) out.append("\n").append(indent, ' ');
      out += fmt::format("{:>{}}{} ", i + 1, digits, mark);
      const ReplyTree& element = reply.elements[i * step];
      Append(element, inner);
      if (reply.kind == kMap) AppendValue(element, reply.elements[i * step + 1], inner);
    }
  }

  void AppendValue(const ReplyTree& name, const ReplyTree& value, size_t indent) {
    out += " => ";
    if (TakesLines(value)) out.append("\n").append(indent, ' ');
    if (!is_terminal || !IsUnixTime(name, value)) return Append(value, indent);
    out += fmt::format("{}, {} ({})", DescribeDate(value.Number()),
                       DescribeDistance(value.Number(), now), value.text);
  }
};

}  // namespace

std::string ReplyText(const ReplyTree& reply, ReplyForm form, TimeMs now) {
  std::string out;
  if (form == ReplyForm::kRaw) {
    AppendRaw(out, reply);
    return out;
  }
  if (form == ReplyForm::kJson)
    AppendJson(out, reply);
  else
    QuotedWriter{out, form == ReplyForm::kTerminal, now}.Append(reply, 0);
  out += '\n';
  return out;
}

std::string AsTyped(std::string_view arg) {
  if (!arg.empty() && arg.find_first_of(" \t\"'") == arg.npos && PrintableText(arg) == arg)
    return std::string(arg);
  std::string quoted;
  QuotedWriter{quoted, true, 0}.AppendString(arg);
  return quoted;
}

ReplyTree WithMaps(ReplyTree reply) {
  if (reply.is_aggregate() && reply.elements.size() % 2 == 0) reply.kind = kMap;
  for (ReplyTree& element : reply.elements)
    if (element.is_aggregate()) element = WithMaps(std::move(element));
  return reply;
}

}  // namespace cloakroom
