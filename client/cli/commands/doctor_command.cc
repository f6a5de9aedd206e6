#include "client/cli/commands/doctor_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

#include "client/cli/cluster/doctor_checks.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/format/text_layout.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr const char* kInvisibleToDoctor[] = {"firewall", "HAProxy", "Prometheus and its alerts",
                                              "off-site copies", "restore drill"};

void PrintDiagnosisAsJson(const Diagnosis& diagnosis) {
  using nlohmann::ordered_json;
  ordered_json all = {{"nodes", diagnosis.nodes},
                      {"findings", ordered_json::array()},
                      {"notes", ordered_json::array()},
                      {"not_visible", kInvisibleToDoctor}};
  for (const DoctorFinding& each : diagnosis.findings)
    all["findings"].push_back({{"check", each.check},
                               {"problem", each.problem},
                               {"remedy", each.remedy},
                               {"nodes", each.nodes}});
  for (const DoctorFinding& each : diagnosis.remarks)
    all["notes"].push_back({{"check", each.check},
                            {"text", each.problem},
                            {"advice", each.remedy},
                            {"nodes", each.nodes}});
  fmt::print("{}\n", all.dump(-1, ' ', false, ordered_json::error_handler_t::replace));
}

void PrintDiagnosis(const Diagnosis& diagnosis) {
  for (const DoctorFinding& each : diagnosis.findings)
    fmt::print("{}: {}\n  nodes:  {}\n  remedy: {}\n\n", each.check, PrintableText(each.problem),
               PrintableText(fmt::to_string(fmt::join(each.nodes, ", "))),
               PrintableText(each.remedy));
  for (const DoctorFinding& each : diagnosis.remarks)
    fmt::print(
        "note ({}): {}\n  nodes:  {}\n  advice: {}\n\n", each.check, PrintableText(each.problem),
        PrintableText(fmt::to_string(fmt::join(each.nodes, ", "))), PrintableText(each.remedy));
  const size_t findings = diagnosis.findings.size();
  const size_t nodes = diagnosis.nodes.size();
  fmt::print("{} on {}\nNot visible from here: {}\n", Counted(findings, "finding"),
             Counted(nodes, "node"), fmt::join(kInvisibleToDoctor, ", "));
}

}  // namespace

int RunDoctorCommand(Endpoint endpoint, const std::vector<std::string>& args, bool as_json) {
  CLI::App app(
      "Check a server, or all nodes of its cluster, against docs/production.md.\n"
      "Prints each finding with its remedy, and changes nothing.",
      "cloakroom-cli [OPTIONS] doctor");
  app.footer(
      "Exits with 1 if there are findings. What it fails to check is a finding too. Notes are "
      "not.");
  app.set_help_flag("--help", "Print this help and exit");
  app.add_flag("--json", as_json, "Print one JSON object");
  if (const auto code = ParseArguments(app, args)) return *code;
  endpoint.timeout = Endpoint().timeout;
  const Diagnosis diagnosis = Diagnose(endpoint);
  if (as_json)
    PrintDiagnosisAsJson(diagnosis);
  else
    PrintDiagnosis(diagnosis);
  return diagnosis.findings.empty() ? 0 : 1;
}

}  // namespace cloakroom
