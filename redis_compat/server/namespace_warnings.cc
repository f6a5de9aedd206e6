#include "redis_compat/server/namespace_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "store/base/format.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

std::string PrintableName(const Namespace& ns) {
  std::string name;
  AppendPrintable(name, ns.name);
  return name;
}

std::string MoreNamespaces(size_t count) {
  return count == 1 ? "" : fmt::format(". That also applies to {} more", count - 1);
}

ServerWarning DatabaseWarning(const Namespace& ns, size_t count) {
  const uint32_t first = ns.findings.first_db.value_or(0);
  const uint32_t second = ns.findings.second_db.value_or(0);
  return {"sessions_database",
          fmt::format("The namespace '{}' is used from the databases {} and {}, which share its "
                      "logins{}",
                      PrintableName(ns), std::min(first, second), std::max(first, second),
                      MoreNamespaces(count)),
          fmt::format("If these are two sites, give one another namespace, and bind this one with "
                      "'SESSION.DATABASE {0} index'. If they should share their logins, run "
                      "'SESSION.DATABASE {0} ANY'",
                      PrintableName(ns))};
}

ServerWarning TimeoutsWarning(const Namespace& ns, const SessionPolicy& policy, size_t count) {
  std::vector<std::string> exceeded;
  if (ns.findings.has_longer_idle)
    exceeded.push_back(fmt::format("idle {}", policy.idle_ms / kSecondMs));
  if (ns.findings.has_longer_abs)
    exceeded.push_back(fmt::format("abs {}", policy.abs_ms / kSecondMs));
  return {"sessions_timeouts",
          fmt::format("Logins in the namespace '{}' exceed the policy's {}, because a store's own "
                      "lifetime overrides the policy{}",
                      PrintableName(ns), JoinText(exceeded, " and "), MoreNamespaces(count)),
          fmt::format("'SESSION.POLICY {} SET preset enforce' makes the policy's timeouts the "
                      "limits, and also shortens existing logins. To leave a timeout to the store, "
                      "set it to 'default'",
                      ns.policy ? PrintableName(ns) : std::string(kDefaultNamespace))};
}

}  // namespace

std::vector<ServerWarning> NamespaceWarnings(const Namespaces& namespaces) {
  std::vector<const Namespace*> shared;
  std::vector<const Namespace*> exceeded;
  for (const uint32_t id : namespaces.with_findings()) {
    const Namespace& ns = namespaces.At(id);
    if (ns.findings.second_db) shared.push_back(&ns);
    if (ns.findings.has_longer_idle || ns.findings.has_longer_abs) exceeded.push_back(&ns);
  }
  std::vector<ServerWarning> warnings;
  if (!shared.empty()) warnings.push_back(DatabaseWarning(*shared[0], shared.size()));
  if (!exceeded.empty())
    warnings.push_back(
        TimeoutsWarning(*exceeded[0], namespaces.PolicyOf(exceeded[0]), exceeded.size()));
  return warnings;
}

}  // namespace cloakroom
