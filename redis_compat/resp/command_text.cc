#include "redis_compat/resp/command_text.h"

#include <fmt/format.h>

namespace cloakroom {
namespace {

void AppendCount(std::string& out, char kind, size_t count) {
  const fmt::format_int digits(count);
  out += kind;
  out.append(digits.data(), digits.size()).append("\r\n", 2);
}

}  // namespace

void AppendWord(std::string& out, std::string_view word) {
  AppendCount(out, '$', word.size());
  out.append(word).append("\r\n", 2);
}

void AppendCommand(std::string& out, std::span<const std::string_view> words) {
  AppendCount(out, '*', words.size());
  for (const std::string_view word : words) AppendWord(out, word);
}

void AppendCommand(std::string& out, std::initializer_list<std::string_view> words) {
  AppendCommand(out, std::span(words.begin(), words.size()));
}

void AppendAuth(std::string& out, std::string_view user, std::string_view password) {
  if (user.empty())
    AppendCommand(out, {"AUTH", password});
  else
    AppendCommand(out, {"AUTH", user, password});
}

}  // namespace cloakroom
