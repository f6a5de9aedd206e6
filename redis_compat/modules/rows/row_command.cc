#include "redis_compat/modules/rows/row_command.h"

#include "redis_compat/modules/sessions/session_args.h"

namespace cloakroom {

Result<void> CheckRowNames(Args args, size_t ids) {
  TRY_VOID(CheckNamespace(args[1]));
  for (const std::string_view id : args.From(2).first(ids)) TRY_VOID(CheckUser(id));
  return {};
}

}  // namespace cloakroom
