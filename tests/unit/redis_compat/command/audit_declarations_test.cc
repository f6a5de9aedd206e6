#include <gtest/gtest.h>

#include <bit>

#include "redis_compat/command/command_info.h"
#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

bool NeedsAuditDeclaration(const CommandSpec& spec) {
  const bool is_administrative = (spec.flags & kAdmin) != 0 || HasName(spec.categories, "admin") ||
                                 HasName(spec.categories, "dangerous");
  // A write command that never needs more memory is assumed to delete data.
  const bool erases_rows =
      (spec.flags & (kTableCommand | kWrite | kDenyOom | kMayGrow)) == (kTableCommand | kWrite);
  return is_administrative || erases_rows || spec.routing.has_cursor();
}

void ExpectAuditDeclarations(const Command& command) {
  constexpr uint64_t kDeclarations = kAudited | kAuditedByHandler | kExemptAsReport |
                                     kExemptAsListing | kExemptAsStep | kExemptAsRoutine |
                                     kExemptAsRefused;
  const uint64_t flags = command.spec->flags;
  EXPECT_TRUE(!NeedsAuditDeclaration(*command.spec) || std::has_single_bit(flags & kDeclarations))
      << command.full_name << " must be either audited or exempt: see CommandFlag";
  EXPECT_FALSE((flags & kWrite) != 0 && (flags & (kExemptAsReport | kExemptAsListing)) != 0)
      << command.full_name << " writes";
  for (const auto& subcommand : command.subcommands) ExpectAuditDeclarations(*subcommand);
}

TEST(AuditLogTest, AdminEraseAndScanCommandsAreAuditedOrExplicitlyExempt) {
  Registry registry;
  RegisterAllModules(registry);
  for (const auto& command : registry.commands()) ExpectAuditDeclarations(*command);
}

}  // namespace
}  // namespace cloakroom
