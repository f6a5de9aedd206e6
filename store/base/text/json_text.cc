#include "store/base/text/json_text.h"

#include <algorithm>
#include <cstdint>
#include <tuple>

#include "store/base/format.h"
#include "store/base/put.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

bool IsPlainAscii(char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }

void AppendJsonEscaped(std::string& out, std::string_view text, bool is_utf8) {
  for (size_t i = 0; i < text.size(); ++i) {
    const unsigned byte = static_cast<uint8_t>(text[i]);
    const std::string_view rest = text.substr(i);
    if (byte < 0x80 && !IsPlainAscii(text[i])) {
      AppendFormat(out, "\\u{:04x}", byte);
    } else if (byte >= 0x80 && !is_utf8) {
      out += "\\ufffd";
    } else if (byte == 0xc2 && static_cast<uint8_t>(rest[1]) < 0xa0) {
      AppendFormat(out, "\\u{:04x}", static_cast<uint8_t>(text[++i]));
    } else if (rest.starts_with("\u2028") || rest.starts_with("\u2029")) {
      out += rest.starts_with("\u2028") ? "\\u2028" : "\\u2029";
      i += 2;
    } else {
      out += text[i];
    }
  }
}

}  // namespace

void AppendJsonMember(std::string& out, std::string_view name, std::string_view text) {
  if (std::ranges::all_of(text, [](char c) { return IsPlainAscii(c); })) [[likely]] {
    const size_t at = out.size();
    out.resize(at + name.size() + text.size() + 6);
    char* const after_name = PutBytes(PutBytes(out.data() + at, "\""), name);
    std::ignore = PutBytes(PutBytes(PutBytes(after_name, "\":\""), text), "\",");
    return;
  }
  out.append("\"").append(name).append("\":\"");
  const bool is_utf8 = IsUtf8(text);
  AppendJsonEscaped(out, text, is_utf8);
  out += "\",";
  if (!is_utf8) AppendFormat(out, R"("{}_hex":"{}",)", name, HexText(text));
}

}  // namespace cloakroom
