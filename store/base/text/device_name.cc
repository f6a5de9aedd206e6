// Most programs state their own name in the header, so three rules find them without a table: an
// app begins with its name, a bot follows "compatible;", and a browser adds its name to those of
// the browsers that it imitates. The tables have the imitated ones, abbreviations, and systems.

#include "store/base/text/device_name.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <span>

#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

constexpr size_t kNowhere = std::string_view::npos;
constexpr size_t kProgramBytesMax = 56;

struct AgentMark {
  std::string_view text;
  std::string_view name;
};

// In each table the first match wins, because agents also name their ancestors: Android has
// "Linux", and Chrome has "Safari".
constexpr AgentMark kSystems[] = {{"Xbox", "Xbox"},
                                  {"PlayStation", "PlayStation"},
                                  {"Nintendo", "Nintendo"},
                                  {"Windows Phone", "Windows Phone"},
                                  {"Windows", "Windows"},
                                  {"iPad", "iPad"},
                                  {"iPod", "iPod"},
                                  {"iPhone", "iPhone"},
                                  {"; Quest", "Meta Quest"},
                                  {"OpenHarmony", "HarmonyOS"},
                                  {"KAIOS/", "KaiOS"},
                                  {"Android", "Android"},
                                  {"CrOS", "ChromeOS"},
                                  {"KaiOS/", "KaiOS"},
                                  {"iOS", "iOS"},
                                  {"Macintosh", "macOS"},
                                  {"Mac OS X", "macOS"},
                                  {"macOS", "macOS"},
                                  {"Tizen", "Tizen"},
                                  {"Web0S", "webOS"},
                                  {"FreeBSD", "FreeBSD"},
                                  {"OpenBSD", "OpenBSD"},
                                  {"Linux", "Linux"}};

// Programs whose product has another name, or that state none.
constexpr AgentMark kPrograms[] = {{"Edg/", "Edge"},
                                   {"EdgA/", "Edge"},
                                   {"EdgiOS/", "Edge"},
                                   {"OPR/", "Opera"},
                                   {"OPT/", "Opera"},
                                   {"OPX/", "Opera"},
                                   {"OPiOS/", "Opera"},
                                   {"Opera Mini/", "Opera"},
                                   {"Opera/", "Opera"},
                                   {"OculusBrowser/", "Browser"},
                                   {"Ecosia ", "Ecosia"},
                                   {"SamsungBrowser/", "Samsung Internet"},
                                   {"YaBrowser/", "Yandex Browser"},
                                   {"UCBrowser", "UC Browser"},
                                   {"UCMobile/", "UC Browser"},
                                   {"HuaweiBrowser/", "Huawei Browser"},
                                   {"MiuiBrowser/", "Mi Browser"},
                                   {"Ddg/", "DuckDuckGo"},
                                   {"Brave", "Brave"},
                                   {"GSA/", "Google app"},
                                   {"Instagram", "Instagram"},
                                   {"FBAN/", "Facebook"},
                                   {"FBAV/", "Facebook"},
                                   {"MicroMessenger/", "WeChat"},
                                   {"musical_ly", "TikTok"},
                                   {"BytedanceWebview/", "TikTok"},
                                   {"[LinkedInApp]", "LinkedIn"},
                                   {"[Pinterest/", "Pinterest"},
                                   {"Twitter for ", "Twitter"},
                                   {"HeadlessChrome/", "Headless Chrome"},
                                   {"Dalvik/", "App"}};

// The browsers that others imitate.
constexpr AgentMark kAncestors[] = {
    {"Firefox/", "Firefox"},           {"FxiOS/", "Firefox"},         {"; wv)", "Chrome WebView"},
    {"Chromium/", "Chromium"},         {"Chrome/", "Chrome"},         {"CriOS/", "Chrome"},
    {"Trident/", "Internet Explorer"}, {"MSIE ", "Internet Explorer"}};

// Products that do not tell which program has sent them.
constexpr std::string_view kCommonProducts[] = {
    "Mozilla", "AppleWebKit", "Chrome", "Safari",   "Gecko",         "Firefox", "Version",
    "Mobile",  "CriOS",       "FxiOS",  "Chromium", "Ubuntu",        "Debian",  "Fedora",
    "Mint",    "SUSE",        "Build",  "Profile",  "Configuration", "Linux",   "Android",
    "Release", "Browser",     "KAIOS",  "KaiOS",    "Goanna"};

// The browsers of old phones, televisions and consoles call themselves Safari too.
constexpr std::string_view kSafariSystems[] = {"iPhone", "iPad", "iPod", "iOS", "macOS", "Windows"};

bool Mentions(std::string_view text, std::string_view part) { return text.find(part) != kNowhere; }

std::string_view FirstMarked(std::string_view agent, std::span<const AgentMark> marks) {
  for (const AgentMark& each : marks)
    if (Mentions(agent, each.text)) return each.name;
  return {};
}

/// The name with which `text` begins, without its version: "My Shop" of "My Shop 2.1 (iPhone)".
std::string_view LeadingName(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  text = text.substr(0, text.find_first_of("/();"));
  for (size_t at = text.find(' '); at != kNowhere && at + 1 < text.size();
       at = text.find(' ', at + 1))
    if (absl::ascii_isdigit(text[at + 1]) || text[at + 1] == '+') text = text.substr(0, at);
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

/// The bot of "(compatible; Googlebot/2.1; +http://...)" or "(Applebot/0.1; +http://...)", or "".
std::string_view BotOf(std::string_view agent) {
  constexpr std::string_view kCompatible = "compatible;";
  if (!agent.starts_with("Mozilla/")) return {};
  if (const size_t at = agent.find(kCompatible); at != kNowhere && !Mentions(agent, "MSIE "))
    return LeadingName(agent.substr(at + kCompatible.size()));
  const size_t address = std::min(agent.find("; +http"), agent.find("; http"));
  if (address == kNowhere) return {};
  return LeadingName(agent.substr(agent.find_last_of("(;", address - 1) + 1));
}

/// The first product outside brackets that is not common, as "Vivaldi" of "Vivaldi/6.5", or "".
std::string_view RareProduct(std::string_view agent) {
  int depth = 0;
  size_t word = 0;
  for (size_t at = 0; at + 1 < agent.size(); ++at) {
    const char c = agent[at];
    if (c == '(' || c == '[') ++depth;
    if (c == ')' || c == ']') --depth;
    if (c == ' ' || c == ')' || c == ']') word = at + 1;
    if (c != '/' || depth != 0 || !absl::ascii_isalpha(agent[word]) ||
        !absl::ascii_isdigit(agent[at + 1]))
      continue;
    const std::string_view product = agent.substr(word, at - word);
    if (!Mentions(product, "/") && std::ranges::count(kCommonProducts, product) == 0)
      return product;
  }
  return {};
}

std::string_view ProgramOf(std::string_view agent, std::string_view system) {
  if (const std::string_view name = FirstMarked(agent, kPrograms); !name.empty()) return name;
  if (const std::string_view name = LeadingName(agent); name != "Mozilla") return name;
  if (const std::string_view name = RareProduct(agent); !name.empty()) return name;
  if (const std::string_view name = FirstMarked(agent, kAncestors); !name.empty()) return name;
  return Mentions(agent, "Safari") && std::ranges::count(kSafariSystems, system) != 0 ? "Safari"
                                                                                      : "";
}

/// Shortens and escapes a name that the client has chosen. Apps on iOS send "%20" for a space.
std::string ShortPrintable(std::string_view name) {
  std::string kept;
  while (!name.empty()) {
    const bool is_space = name.starts_with("%20");
    const size_t size = is_space ? 3 : std::max<size_t>(CharacterBytes(name), 1);
    if (kept.size() + size > kProgramBytesMax) break;
    kept += is_space ? " " : name.substr(0, size);
    name.remove_prefix(size);
  }
  std::string printable;
  AppendPrintable(printable, kept);
  return printable;
}

}  // namespace

std::string DeviceName(std::string_view agent) {
  agent = agent.substr(0, kNamedAgentBytesMax);
  std::string_view program = agent;
  std::string_view system;
  if (std::ranges::count(agent, '/') > (agent.find_first_of(" (") == kNowhere ? 1 : 0)) {
    // A bot only pretends to run on its system.
    program = BotOf(agent);
    if (program.empty()) {
      system = FirstMarked(agent, kSystems);
      program = ProgramOf(agent, system);
    }
  }
  std::string name = ShortPrintable(program);
  if (name.find_first_not_of(' ') == kNowhere)
    return std::string(system.empty() ? kUnknownDevice : system);
  if (!system.empty() && !Mentions(name, system)) name.append(" on ").append(system);
  return name;
}

}  // namespace cloakroom
