#pragma once

#include <string>
#include <string_view>

struct lua_State;

namespace cloakroom {

// Conversions between replies and Lua values. A Lua error is a longjmp, which runs no
// destructor, so all memory here must be owned by Lua or by the caller.

/// Consumes the first value of `reply` and pushes it. The reply must come from this server.
///
///   +text  {ok = text}     -text  {err = text, ignore_error_stats_update = true}
///   :n     a number        $      a string, or false for nil
///   *      a table         _      nil          #  a boolean
///   ,      {double = x}    (      {big_number = text}
///   %      {map = {}}      ~      {set = {member = true}}
///   =      {verbatim_string = {format = 'txt', string = text}}
///
/// Raises a Lua error if memory or Lua's stack is exhausted.
void PushReplyValue(lua_State* lua, std::string_view& reply);

/// Pushes {err = text} for the error `line`:
///   '-CODE text'                  text is 'CODE text'
///   'text', 'a text' or '-text'   text is 'ERR text' or 'ERR a text'
void PushErrorValue(lua_State* lua, std::string_view line);

/// Pops the top of the stack, and appends it to `out` as a reply.
///   protocol         the client's protocol: 2 or 3
///   script_protocol  the protocol that the script selected; with 3, booleans stay booleans
/// Raises a Lua error if memory is exhausted.
void AppendReplyOf(lua_State* lua, int protocol, int script_protocol, std::string& out);

/// Pops the error value that aborted the script `sha`, and appends it as an error reply.
void AppendScriptError(lua_State* lua, std::string_view sha, std::string& out);

/// Appends `line` as an error reply. Strips trailing line breaks, and turns others into spaces.
void AppendErrorLine(std::string_view line, std::string& out);

}  // namespace cloakroom
