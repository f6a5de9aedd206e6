#include "store/op/op_databases.h"

#include <algorithm>

#include "store/op/op_reader.h"

namespace cloakroom {

Result<void> FitsDatabases(std::string_view ops, uint32_t databases) {
  OpReader reader(ops);
  for (Op op; reader.Next(op);)
    if (!HasDatabase(op.db, databases) || op.db2 >= databases)
      return Fail(Code::kUnavailable,
                  "a record changes database {}, but there are only {} here (option databases)",
                  std::max(op.db, op.db2), databases);
  return {};
}

}  // namespace cloakroom
