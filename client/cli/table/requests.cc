#include "client/cli/table/requests.h"

#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"

namespace cloakroom::tables {

std::string Request(const ArgList& args) {
  size_t size = 8;
  for (const std::string_view arg : args) size += arg.size() + 8;
  std::string request;
  request.reserve(size);
  AppendCommand(request, args);
  return request;
}

ArgList ArgsOf(std::string_view request) { return ScalarsOf(request); }

}  // namespace cloakroom::tables
