#include "store/operations/sessions/namespace_binding.h"

#include "store/op/session_op.h"

namespace cloakroom {

void AddBindings(const SessionSpace& space, WriteBatch& batch) {
  space.namespaces().ForEachByName([&](const Namespace& ns) {
    const DatabaseBinding binding = BindingOf(space, &ns);
    if (IsDecided(binding) || ns.name == kDefaultNamespace)
      Add(batch, SessionDatabaseOp{ns.name, binding});
    return true;
  });
}

void BindNamespace(const SessionSpace& space, std::string_view ns, DatabaseBinding binding,
                   WriteBatch& batch) {
  BeginBindings(space, batch);
  Add(batch, SessionDatabaseOp{ns, binding});
}

}  // namespace cloakroom
