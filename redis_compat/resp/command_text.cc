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

void AppendArg(std::string& out, std::string_view arg) {
  AppendCount(out, '$', arg.size());
  out.append(arg).append("\r\n", 2);
}

void AppendCommand(std::string& out, std::span<const std::string_view> args) {
  AppendCount(out, '*', args.size());
  for (const std::string_view arg : args) AppendArg(out, arg);
}

void AppendCommand(std::string& out, std::initializer_list<std::string_view> args) {
  AppendCommand(out, std::span(args.begin(), args.size()));
}

void AppendAuth(std::string& out, std::string_view user, std::string_view password) {
  if (user.empty())
    AppendCommand(out, {"AUTH", password});
  else
    AppendCommand(out, {"AUTH", user, password});
}

}  // namespace cloakroom
