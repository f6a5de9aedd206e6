#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace cloakroom {

/// The kinds of all warnings, which are the label values of the metric cloakroom_warning. Each
/// begins with the name of a `doctor` check. Tests require an alert and a row in the manual for
/// each.
inline constexpr auto kWarningKinds = std::to_array<std::string_view>({"tls_expiry",
                                                                       "tls_address",
                                                                       "tls_files",
                                                                       "cluster_secret",
                                                                       "password",
                                                                       "password_ignored",
                                                                       "copyout",
                                                                       "logins_refused",
                                                                       "logins_limited",
                                                                       "audit_log",
                                                                       "persistence_space",
                                                                       "memory_history",
                                                                       "memory_unbounded",
                                                                       "cluster_outside",
                                                                       "cluster_stranger",
                                                                       "cluster_quorum",
                                                                       "cluster_node",
                                                                       "cluster_primary",
                                                                       "cluster_copies",
                                                                       "cluster_disk",
                                                                       "cluster_detour",
                                                                       "cluster_votes",
                                                                       "cluster_placement",
                                                                       "cluster_size",
                                                                       "cluster_moves",
                                                                       "cluster_restore",
                                                                       "cluster_tables",
                                                                       "cluster_aclfile",
                                                                       "cluster_subscribers",
                                                                       "cluster_standby",
                                                                       "cluster_replica",
                                                                       "sessions_database",
                                                                       "sessions_timeouts"});

/// One of kWarningKinds. Any other name does not compile, so no warning can lack a metric.
struct WarningKind {
  // Implicit, so that a literal can be passed as it is.
  consteval WarningKind(const char* listed) : name(*std::ranges::find(kWarningKinds, listed)) {}

  std::string_view name;
};

}  // namespace cloakroom
