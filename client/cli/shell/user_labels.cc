#include "client/cli/shell/user_labels.h"

#include <fmt/format.h>

#include "client/cli/format/text_layout.h"
#include "store/rows/folding.h"

namespace cloakroom {
namespace {

constexpr size_t kLabelledUsersMax = 1000;

/// One search for a label, through several scans.
class LabelScanner {
 public:
  LabelScanner(Conversation& server, const std::string& ns, std::string_view text, LabelMatch match)
      : server_(server), ns_(ns), folded_(FoldLabel(text)), match_(match) {}

  /// Adds the matches among the sessions that SESSION.SCAN lists with `options`.
  Result<void> Scan(const Conversation::ArgList& options, LabelledUsers& found) const {
    Conversation::ArgList args = {"SESSION.SCAN", ns_, "CURSOR", "0", "COUNT", "1000", "ALL"};
    args.insert(args.end(), options.begin(), options.end());
    std::string& cursor = args[3];
    do {
      TRY(const ReplyTree page, server_.Ask(args));
      if (page.elements.size() != 2)
        return Fail(Code::kVerbatim, "SESSION.SCAN did not return a list");
      cursor = page.elements[0].text;
      for (const ReplyTree& session : page.elements[1].elements)
        if (!session["user"].text.empty() && Matches(LabelOf(session)))
          found.by_id.insert(
              {session["user"].text, {LabelOf(session), session["ended"].text.empty()}});
    } while (cursor != "0" && found.by_id.size() < kLabelledUsersMax);
    if (cursor != "0") found.caveat = "the search stopped early, because too many users match";
    return {};
  }

 private:
  [[nodiscard]] bool Matches(const std::string& label) const {
    if (label.empty()) return false;
    const std::string folded = FoldLabel(label);
    return match_ == LabelMatch::kWhole ? folded == folded_ : folded.find(folded_) != folded.npos;
  }

  Conversation& server_;
  const std::string& ns_;
  const std::string folded_;
  const LabelMatch match_;
};

}  // namespace

const std::string& LabelOf(const ReplyTree& session) { return session["meta"]["user_label"].text; }

std::string FirstLabel(const ReplyTree& sessions) {
  for (const ReplyTree& session : sessions.elements)
    if (!LabelOf(session).empty()) return LabelOf(session);
  return "";
}

std::string LabelOfUser(Conversation& server, const std::string& ns, const std::string& id) {
  const ReplyTree page = server.Ask({"SESSION.LIST", ns, id}).value_or(ReplyTree());
  std::string label = page.elements.empty() ? "" : FirstLabel(page.elements.back());
  if (!label.empty()) return label;
  return FirstLabel(server.Ask({"SESSION.ENDED", ns, id}).value_or(ReplyTree()));
}

std::string WithLabel(std::string_view id, std::string_view label) {
  constexpr size_t kLabelColumnsMax = 80;
  if (label.empty()) return PrintableText(id);
  return fmt::format("{} ({})", PrintableText(id), ShortenedText(label, kLabelColumnsMax));
}

Result<LabelledUsers> FindByLabel(Conversation& server, const std::string& ns,
                                  const std::string& text, LabelMatch match) {
  const LabelScanner scanner(server, ns, text, match);
  LabelledUsers found;
  const auto only_live = [&found](std::string_view why) {
    found.caveat = fmt::format("only logged-in users were searched by label, because {}", why);
    return found;
  };
  TRY_VOID(scanner.Scan({"LABEL", text}, found));
  if (!found.caveat.empty()) return found;
  const Result<void> ended = scanner.Scan({"ENDED", "LABEL", text}, found);
  if (ended) return found;
  if (ended.error().message.starts_with("NOHISTORY")) return only_live(ns + " keeps no history");
  if (ended.error().message.starts_with("NOPERM"))
    return only_live("this account may not run SESSION.ENDED");
  return tl::unexpected(ended.error());
}

}  // namespace cloakroom
