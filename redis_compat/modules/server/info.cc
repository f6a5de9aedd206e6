// The INFO command, which selects sections. The sections themselves are in info_*.cc.

#include "redis_compat/modules/server/info.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/server/server.h"
#include "store/base/put.h"

namespace cloakroom {
namespace {

struct Section {
  std::string_view name;
  bool by_default;
  void (*write)(CommandContext& ctx, const InfoFields& fields, InfoText& info);
};

constexpr Section kSections[] = {
    {"server", true, InfoServer},
    {"clients", true, InfoClients},
    {"memory", true, InfoMemory},
    {"persistence", true, InfoPersistence},
    {"stats", true, InfoStats},
    {"replication", true, InfoReplication},
    {"cpu", true, InfoCpu},
    {"modules", true, InfoModules},
    {"commandstats", false, InfoCommandStats},
    {"errorstats", true, InfoErrorStats},
    {"latencystats", false, InfoLatencyStats},
    {"cluster", true, InfoCluster},
    {"keyspace", true, InfoKeyspace},
    {"sessions", true, InfoSessions},
    {"tables", true, InfoTables},
    {"warnings", false, InfoWarnings},
};

}  // namespace

void InfoText::Section(std::string_view title) {
  text_.Append(text_.size() == 0 ? "# " : "\r\n# ");
  text_.Append(title);
  text_.Append("\r\n");
}

void InfoText::Text(std::string_view name, std::string_view value) {
  char* end = PutBytes(text_.Tail(name.size() + value.size() + 3), name);
  *end++ = ':';
  text_.Wrote(PutBytes(PutBytes(end, value), "\r\n"));
}

void InfoText::Integer(std::string_view name, int64_t value) {
  const fmt::format_int digits(value);
  Text(name, {digits.data(), digits.size()});
}

void InfoText::Integer(std::string_view name, uint64_t value) {
  const fmt::format_int digits(value);
  Text(name, {digits.data(), digits.size()});
}

void InfoText::Bytes(std::string_view name, uint64_t bytes) {
  Field(name, bytes);
  text_.Append(name);
  Text("_human", HumanBytes(bytes));
}

std::string HumanBytes(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{}B", bytes);
  auto amount = static_cast<double>(bytes);
  constexpr std::string_view kUnits = "KMGTP";
  size_t unit = 0;
  for (amount /= 1024; amount >= 1024 && unit + 1 < kUnits.size(); ++unit) amount /= 1024;
  return fmt::format("{:.2f}{}", amount, kUnits[unit]);
}

/// INFO [section ...] -> the sections as text. Unknown sections are ignored.
Result<void> Info(CommandContext& ctx, Args args, Reply& reply) {
  const auto asked = [args](std::string_view name) {
    const auto argv = args.From(1);
    return std::any_of(argv.begin(), argv.end(),
                       [name](std::string_view arg) { return EqualsIgnoreCase(arg, name); });
  };
  const bool all = asked("all") || asked("everything");
  const bool defaults = all || args.size() == 1 || asked("default");
  InfoFields fields;
  ctx.server.process.ForEachInfoField([&fields](std::string_view name, std::string value) {
    fields.insert_or_assign(std::string(name), std::move(value));
  });
  InfoText info;
  for (const Section& section : kSections)
    if (all || (defaults && section.by_default) || asked(section.name))
      section.write(ctx, fields, info);
  return reply.Verbatim(info.text());
}

}  // namespace cloakroom
