#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/routing.h"
#include "store/base/result.h"
#include "store/op/session_key.h"

namespace cloakroom {

struct CommandContext;
struct Footprint;
struct FootprintContext;
struct RowKey;

/// Executes one command: reads the keyspace, fills ctx.batch and writes the reply. If it fails,
/// nothing is committed.
using Handler = Result<void> (*)(CommandContext& ctx, Args args, Reply& reply);

/// Properties of commands. COMMAND shows them under Redis's names.
enum CommandFlag : uint64_t {
  kWrite = 1 << 0,
  kReadonly = 1 << 1,
  kDenyOom = 1 << 2,
  kAdmin = 1 << 3,
  kPubsub = 1 << 4,
  kNoScript = 1 << 5,
  kBlocking = 1 << 6,
  kLoading = 1 << 7,
  kStale = 1 << 8,
  kSkipMonitor = 1 << 9,
  kSkipSlowlog = 1 << 10,
  kFast = 1 << 11,
  kNoAuthNeeded = 1 << 12,  // no_auth
  kNoMulti = 1 << 13,
  kMovableKeys = 1 << 14,
  kAllowBusy = 1 << 15,
  kNoAsyncLoading = 1 << 16,
  // Flags that Redis does not have, or does not show. The keys of kSessionKeys are tokens or users:
  // they have a slot, but are in no database.
  kSessionKeys = 1 << 17,
  kMayReplicate = 1 << 18,     // may send something to replicas: CLIENT PAUSE WRITE holds it
  kForSubscribers = 1 << 19,   // a subscriber may send it, even in RESP2
  kUserSessions = 1 << 20,     // lists or changes the sessions of a user; goes with kSessionKeys
  kShowsAlone = 1 << 21,       // only reads if it has no optional words; goes with kWrite
  kRunsScripts = 1 << 22,      // may run a slow script, so it runs on a fiber
  kNoMandatoryKeys = 1 << 23,  // no_mandatory_keys
  // Uses what only the primary has, though no entries: scripts, watches, replicas.
  kPrimaryOnly = 1 << 24,
  kEndsSessions = 1 << 25,  // in a cluster, its reply waits for the copies in step
  // Transactions.
  kNotQueued = 1 << 26,  // runs at once inside MULTI
  kEndsQueue = 1 << 27,  // leaves no queue, so it needs no memory; goes with kNotQueued
  kRunsQueue = 1 << 28,  // executes the queued commands, and has their properties
  kWatches = 1 << 29,
  kUnwatches = 1 << 30,            // ends the watches outside MULTI
  kUnwatchesInMulti = 1ULL << 31,  // ends them inside MULTI
  kSelectsDb = 1ULL << 32,         // word 1 is the database of the commands that follow
  // Room in memory and in the log.
  kMayGrow = 1ULL << 33,       // may need memory, although it has no kDenyOom
  kCopiesValues = 1ULL << 34,  // may log far more than its own words
  kStoresUnion = 1ULL << 35,   // its first key gets at most the members of all the others
  kStoresSubset = 1ULL << 36,  // its first key gets at most the members of the second
  // What ACL checks besides keys.
  kNamesChannel = 1ULL << 37,     // word 1 is a channel
  kNamesChannels = 1ULL << 38,    // all words from 1 on are channels
  kNamesPatterns = 1ULL << 39,    // all words from 1 on are patterns of channels
  kAboveMaxClients = 1ULL << 40,  // a connection above maxclients may send it: replicas do
  kFloatIncrement = 1ULL << 41,   // COMMAND DOCS shows its argument "increment" as a double
  kReadsByPatterns = 1ULL << 42,  // reads keys that no word names
  // Ids, users and friendships.
  kOfRows = 1ULL << 43,  // is of these families; with kWrite, its reply waits until it is safe
  // Has no key. COMMAND shows word 1 as one, because some cluster-aware libraries need a slot.
  kShowsKey = 1ULL << 44,
  kCallsByHash = 1ULL << 45,     // word 1 is the SHA-1 of a script; goes with kRunsScripts
  kRestoresBackup = 1ULL << 46,  // runs despite a RestoreMark
};
/// The flags of commands that do not use the state. They are allowed while the state is loading,
/// and on a replica without a primary.
inline constexpr uint64_t kAnytime = kLoading | kStale;

/// The positions and the use of a command's keys, as COMMAND shows them. `last` counts from the end
/// if it is negative. No keys: all 0.
struct KeyRange {
  int first = 0;
  int last = 0;
  int step = 0;
  /// How the keys are used, as the flags of a key specification of Redis: "RW insert". ACL derives
  /// from it which rights they need. Empty: "RW access update" with kWrite, or else "RO access".
  std::string_view use{};
  /// How the keys after the first are used. Empty: like the first.
  std::string_view use_of_rest{};
  /// The use that depends on the words, for a `use` with "variable_flags".
  std::string_view (*use_in)(Args args) = nullptr;
  /// The word that says how many keys follow it, `counted_step` words apart. 0: there is none.
  int count_word = 0;
  int counted_step = 1;

  /// A range with these positions and another use.
  [[nodiscard]] constexpr KeyRange As(std::string_view its_use,
                                      std::string_view of_rest = {}) const {
    return {first, last, step, its_use, of_rest};
  }
};
inline constexpr KeyRange kNoKeys{};
inline constexpr KeyRange kFirstKey{1, 1, 1};
inline constexpr KeyRange kFirstTwoKeys{1, 2, 1};

// Common values of CommandSpec::tips.
inline constexpr std::string_view kTipVaries = "nondeterministic_output";
inline constexpr std::string_view kTipUnordered = "nondeterministic_output_order";
inline constexpr std::string_view kTipAllNodes =
    "request_policy:all_nodes response_policy:all_succeeded";
inline constexpr std::string_view kTipAllShards =
    "request_policy:all_shards response_policy:all_succeeded";
inline constexpr std::string_view kTipShardReports =
    "nondeterministic_output request_policy:all_shards response_policy:special";

/// One row of a family's table, with all facts about a command. COMMAND, COMMAND DOCS, ACL
/// categories, slot routing and help derive from it.
struct CommandSpec {
  std::string_view name;  // lower case; of a subcommand "id", not "client|id"
  int arity;              // number of words with the name; negative: at least so many
  uint64_t flags;         // CommandFlag
  KeyRange keys;
  std::string_view categories;  // ACL categories that the flags do not imply: "string", "hash", ...
  std::string_view group;       // COMMAND DOCS group: "string", "hash", "connection", "session"
  std::string_view since;       // "1.0.0"
  std::string_view summary;
  /// The arguments in the notation of Redis's docs. COMMAND DOCS derives `arguments` from it, and
  /// redis-cli its hints.
  ///   "key value [NX | XX] [EX seconds | PX milliseconds] [field value ...]"
  std::string_view syntax;
  Handler handler;
  /// The tips for proxies that COMMAND shows, separated by blanks.
  std::string_view tips{};
  Routing routing{};
  std::span<const CommandSpec> subcommands = {};
  /// Appends the indexes of the key words. Returns false if `args` are wrong. nullptr: `keys` tells
  /// them.
  bool (*find_keys)(Args args, std::vector<size_t>& keys) = nullptr;
  /// Removes passwords and session tokens from a copy of the words, which SLOWLOG or MONITOR then
  /// shows. nullptr: the command has no secrets.
  void (*redact)(std::span<std::string> words) = nullptr;
  /// The key of the session whose token is the command's first key, or nullptr if that is no token.
  /// For kSessionKeys. The turn computes it once, and prefetches the session.
  SessionKey (*token_key)(std::string_view token) = nullptr;
  /// The key of the row that the command reads first, whose slot decides where it is executed. For
  /// kOfRows with a key. The number of words fits the arity.
  RowKey (*row_key)(Args args) = nullptr;
  /// Puts into ctx.batch what the command may write if earlier commands of a transaction change its
  /// keys. The handler has just filled the batch, and has succeeded if `done`. nullptr: no more
  /// than the handler has written.
  void (*possible_ops)(CommandContext& ctx, Args args, bool done) = nullptr;
  /// Which commands of other slots it must keep its order with in a pipeline. nullptr: none.
  Footprint (*footprint)(Args args, const FootprintContext& context) = nullptr;

  [[nodiscard]] constexpr CommandSpec With(decltype(footprint) its_footprint) const {
    CommandSpec row = *this;
    row.footprint = its_footprint;
    return row;
  }
  [[nodiscard]] constexpr CommandSpec With(const Routing& its_routing) const {
    CommandSpec row = *this;
    row.routing = its_routing;
    return row;
  }
};

/// The row of a command that only has subcommands.
[[nodiscard]] constexpr CommandSpec ContainerRow(std::string_view name, std::string_view group,
                                                 std::string_view since, std::string_view summary,
                                                 std::span<const CommandSpec> subcommands) {
  CommandSpec row{name, -2, 0, kNoKeys, "", group, since, summary, "", nullptr};
  row.subcommands = subcommands;
  return row;
}

/// Whether a command with this arity takes `words` words.
[[nodiscard]] inline bool ArityFits(int arity, size_t words) {
  return arity >= 0 ? words == static_cast<size_t>(arity) : words >= static_cast<size_t>(-arity);
}

/// Whether only the primary of a cluster can answer the command. Other commands concern the node or
/// the connection. MULTI, EXEC and DISCARD concern the connection, too: see Forwarding.
[[nodiscard]] inline bool NeedsPrimary(const CommandSpec& spec) {
  constexpr uint64_t kOfPrimary = kWrite | kReadonly | kMayReplicate | kRunsScripts | kPrimaryOnly;
  return (spec.flags & kOfPrimary) != 0;
}

/// Whether the command is about the sessions or rows of namespaces, and not about keys.
[[nodiscard]] inline bool IsOfNamespaces(const CommandSpec& spec) {
  return spec.group == "session" || ((spec.flags & kOfRows) != 0 && NeedsPrimary(spec));
}

/// Whether the command changes nothing and sends no message. To execute it twice does no harm.
[[nodiscard]] inline bool IsRepeatable(const CommandSpec& spec) {
  return (spec.flags & (kWrite | kMayReplicate)) == 0;
}

/// Counters of one command or subcommand, for INFO commandstats.
struct CommandStats {
  uint64_t calls = 0;
  uint64_t usec = 0;
  uint64_t rejected = 0;
  uint64_t failed = 0;
};

/// How many commands and subcommands a registry may have.
inline constexpr size_t kCommandsMax = 512;

/// A registered command with its counters.
struct Command {
  const CommandSpec* spec = nullptr;
  const Command* parent = nullptr;
  uint32_t id = 0;        // below kCommandsMax; a subcommand has one of its own
  std::string full_name;  // "get", "client|id"
  std::string called;     // its name for clients: that of its row, unless it was renamed
  mutable CommandStats stats;
  std::vector<std::unique_ptr<Command>> subcommands;
};

/// All commands by name. Clients know a renamed command only by its new name, and a removed one not
/// at all. The original name is that of the row.
class Registry {
 public:
  Registry();
  ~Registry();
  /// Adds a family's table, which must outlive the registry.
  void Add(std::span<const CommandSpec> family);
  /// The command called `name`, in letters of any case, or nullptr. O(1), no allocation.
  [[nodiscard]] const Command* Find(std::string_view name) const;
  /// The command or subcommand that `args` name, or nullptr.
  [[nodiscard]] const Command* Resolve(Args args) const;
  /// All commands that clients can call, in order of registration.
  [[nodiscard]] const std::vector<std::unique_ptr<Command>>& commands() const;

  /// Gives the command that is called `name` another name. An empty one removes the command. `name`
  /// may be that of a command which only Redis has.
  ///   precondition  no other command is called `new_name`
  void Rename(std::string_view name, std::string_view new_name);
  /// Whether the command with this original name was renamed or removed.
  [[nodiscard]] bool IsRenamed(std::string_view original) const;
  /// The original name of the command that was renamed to `name`, if there is one.
  [[nodiscard]] std::optional<std::string_view> OriginalName(std::string_view name) const;
  /// As Find, but an original name counts too, and comes first. Not for what clients send.
  [[nodiscard]] const Command* FindOriginal(std::string_view name) const;
  /// As Resolve, but an original name counts too, and comes first. Not for what clients send.
  [[nodiscard]] const Command* ResolveOriginal(Args args) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Whether the nodes of a cluster send this command among the requests that they forward. They use
/// its original name.
[[nodiscard]] bool IsSentByNodes(std::string_view original);

/// Appends the indexes of the key words of `args`. Returns false if `args` are wrong.
bool FindKeys(const CommandSpec& spec, Args args, std::vector<size_t>& keys);

}  // namespace cloakroom
