#pragma once

#include <string_view>

#include "store/op/database_binding.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

// A new namespace belongs to the database of its first session, and one from before bindings stays
// unbound. To tell them apart, a state records the bindings of all its namespaces before it gets a
// new one. Until then, it has nothing that the last release cannot read.

/// The binding in force, which is never kUnrecorded. `ns` is nullptr if it does not exist.
[[nodiscard]] inline DatabaseBinding BindingOf(const SessionSpace& space, const Namespace* ns) {
  if (ns == nullptr) return DatabaseBinding::kPending;
  if (ns->binding != DatabaseBinding::kUnrecorded) return ns->binding;
  // `default` always exists, but cannot have been used before the state's first session.
  const bool is_old =
      !space.namespaces().records_bindings() && (ns->id != 0 || space.serial() != 0);
  return is_old ? DatabaseBinding::kUnbound : DatabaseBinding::kPending;
}

/// Adds the ops that give another state the bindings of `space`. O(namespaces).
void AddBindings(const SessionSpace& space, WriteBatch& batch);

/// Records the bindings of all namespaces, unless that has been done.
inline void BeginBindings(const SessionSpace& space, WriteBatch& batch) {
  if (!space.namespaces().records_bindings()) AddBindings(space, batch);
}

/// Gives `ns` a binding, whether or not it has one.
void BindNamespace(const SessionSpace& space, std::string_view ns, DatabaseBinding binding,
                   WriteBatch& batch);

}  // namespace cloakroom
