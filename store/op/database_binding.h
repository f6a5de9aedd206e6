#pragma once

#include <cstdint>
#include <optional>

namespace cloakroom {

/// From which databases clients may use the sessions of a namespace. The numbers are stored.
enum class DatabaseBinding : uint32_t {
  kUnrecorded = 0,  // see BindingOf; never in an op
  kPending = 1,     // the next session binds the namespace
  kUnbound = 2,     // from any, because the namespace is older than bindings or is not persisted
  kLifted = 3,      // from any, as an operator has chosen
  kDatabase0 = 4,   // only from database 0. The other databases follow
};

[[nodiscard]] constexpr DatabaseBinding BoundTo(uint32_t db) {
  return DatabaseBinding{static_cast<uint32_t>(DatabaseBinding::kDatabase0) + db};
}

/// The only database that `binding` admits, if there is one.
[[nodiscard]] constexpr std::optional<uint32_t> DatabaseOf(DatabaseBinding binding) {
  if (binding < DatabaseBinding::kDatabase0) return std::nullopt;
  return static_cast<uint32_t>(binding) - static_cast<uint32_t>(DatabaseBinding::kDatabase0);
}

/// Whether only an operator can still change `binding`.
[[nodiscard]] constexpr bool IsDecided(DatabaseBinding binding) {
  return binding > DatabaseBinding::kPending;
}

}  // namespace cloakroom
