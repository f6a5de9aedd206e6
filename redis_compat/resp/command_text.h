#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

namespace cloakroom {

/// Appends one command argument in RESP.
void AppendArg(std::string& out, std::string_view arg);
/// Appends a whole command in RESP.
void AppendCommand(std::string& out, std::span<const std::string_view> args);
void AppendCommand(std::string& out, std::initializer_list<std::string_view> args);
/// Appends an AUTH command. An empty `user` selects the default account.
void AppendAuth(std::string& out, std::string_view user, std::string_view password);

}  // namespace cloakroom
