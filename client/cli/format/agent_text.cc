#include "client/cli/format/agent_text.h"

#include <span>

namespace cloakroom {
namespace {

struct AgentMark {
  std::string_view mark;
  std::string_view name;
};

// The first match wins, because user agents also name their ancestors: Edge includes "Chrome" and
// "Safari", Android includes "Linux", and an iPhone includes "like Mac OS X".
constexpr AgentMark kBrowsers[] = {{"Googlebot/", "Googlebot"},
                                   {"bingbot/", "Bingbot"},
                                   {"Edg/", "Edge"},
                                   {"Edge/", "Edge"},
                                   {"EdgA/", "Edge"},
                                   {"EdgiOS/", "Edge"},
                                   {"OPR/", "Opera"},
                                   {"OPT/", "Opera"},
                                   {"OPiOS/", "Opera"},
                                   {"Opera/", "Opera"},
                                   {"SamsungBrowser/", "Samsung Internet"},
                                   {"Vivaldi/", "Vivaldi"},
                                   {"YaBrowser/", "Yandex Browser"},
                                   {"UCBrowser/", "UC Browser"},
                                   {"DuckDuckGo/", "DuckDuckGo"},
                                   {"Ddg/", "DuckDuckGo"},
                                   {"FBAV/", "Facebook"},
                                   {"Instagram ", "Instagram"},
                                   {"GSA/", "Google app"},
                                   {"Firefox/", "Firefox"},
                                   {"FxiOS/", "Firefox"},
                                   {"Chromium/", "Chromium"},
                                   {"Chrome/", "Chrome"},
                                   {"CriOS/", "Chrome"},
                                   {"Trident/", "Internet Explorer"},
                                   {"MSIE ", "Internet Explorer"},
                                   {"Safari/", "Safari"}};
constexpr AgentMark kSystems[] = {{"Xbox", "Xbox"},       {"PlayStation", "PlayStation"},
                                  {"Windows", "Windows"}, {"iPad", "iPad"},
                                  {"iPhone", "iPhone"},   {"Android", "Android"},
                                  {"CrOS", "ChromeOS"},   {"Macintosh", "macOS"},
                                  {"FreeBSD", "FreeBSD"}, {"OpenBSD", "OpenBSD"},
                                  {"Linux", "Linux"}};

std::string FirstNamed(std::string_view agent, std::span<const AgentMark> marks) {
  for (const AgentMark& each : marks)
    if (agent.find(each.mark) != std::string_view::npos) return std::string(each.name);
  return "";
}

}  // namespace

std::string DescribeAgent(std::string_view user_agent) {
  const size_t slash = user_agent.find('/');
  if (slash == std::string_view::npos) return std::string(user_agent);
  std::string program = FirstNamed(user_agent, kBrowsers);
  std::string system = FirstNamed(user_agent, kSystems);
  if (system.empty()) return program.empty() ? std::string(user_agent) : program;
  // An app's user agent starts with the app's name, while a browser's starts with "Mozilla".
  if (program.empty() && !user_agent.starts_with("Mozilla/")) program = user_agent.substr(0, slash);
  return program.empty() ? system : program + " on " + system;
}

}  // namespace cloakroom
