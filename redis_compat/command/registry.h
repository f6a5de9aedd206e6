#pragma once

#include <array>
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
#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

struct CommandContext;
struct Footprint;
struct FootprintContext;
struct RowKey;

/// Executes one command: reads the keyspace, fills ctx.batch and writes the reply. If it fails,
/// nothing is committed.
using Handler = Result<void> (*)(CommandContext& ctx, Args args, Reply& reply);

/// Command properties. COMMAND shows them under Redis's names.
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
  // Flags that Redis lacks or does not show. The keys of a kSessionKeys command are tokens or
  // users, which have a slot but belong to no database.
  kSessionKeys = 1 << 17,
  kMayReplicate = 1 << 18,         // may send to replicas, so CLIENT PAUSE WRITE holds it
  kForSubscribers = 1 << 19,       // a subscriber may send it, even in RESP2
  kUserSessions = 1 << 20,         // lists or changes a user's sessions; requires kSessionKeys
  kReadsWithoutOptions = 1 << 21,  // read-only without its optional arguments; requires kWrite
  kRunsScripts = 1 << 22,          // may run a slow script, so it runs on a fiber
  kNoMandatoryKeys = 1 << 23,      // no_mandatory_keys
  // Uses no entries, but other state that only the primary has: scripts, watches, replicas.
  kPrimaryOnly = 1 << 24,
  kEndsSessions = 1 << 25,  // in a cluster, its reply waits for the in-sync replicas
  // Transactions.
  kNotQueued = 1 << 26,  // runs at once inside MULTI
  kEndsQueue = 1 << 27,  // ends the queue, so it needs no memory; requires kNotQueued
  kRunsQueue = 1 << 28,  // executes the queued commands, and has their properties
  kWatches = 1 << 29,
  kUnwatches = 1 << 30,            // ends the watches outside MULTI
  kUnwatchesInMulti = 1ULL << 31,  // ends the watches inside MULTI
  kSelectsDb = 1ULL << 32,         // argument 1 is the database of later commands
  // Memory and log space.
  kMayGrow = 1ULL << 33,       // may need memory, although it has no kDenyOom
  kCopiesValues = 1ULL << 34,  // may log far more than its arguments
  kStoresUnion = 1ULL << 35,   // its first key gets at most the members of all the others
  kStoresSubset = 1ULL << 36,  // its first key gets at most the members of the second
  // What ACL checks besides keys.
  kNamesChannel = 1ULL << 37,     // argument 1 is a channel
  kNamesChannels = 1ULL << 38,    // all arguments after the name are channels
  kNamesPatterns = 1ULL << 39,    // all arguments after the name are channel patterns
  kAboveMaxClients = 1ULL << 40,  // allowed beyond maxclients, so that replicas can connect
  kFloatIncrement = 1ULL << 41,   // COMMAND DOCS shows its argument "increment" as a double
  kReadsByPatterns = 1ULL << 42,  // reads keys that no argument names
  // Tables: ids, user records and friendships.
  kTableCommand = 1ULL << 43,  // a table command; with kWrite, its reply waits for AckLevel::kSafe
  // Has no key, but COMMAND reports argument 1 as one: some cluster-aware clients need a slot.
  kShowsKey = 1ULL << 44,
  kCallsByHash = 1ULL << 45,     // argument 1 is a script's SHA-1; requires kRunsScripts
  kRestoresBackup = 1ULL << 46,  // runs despite a RestoreMark
  // No category grants it. An account needs a rule that names it, or all commands and namespaces.
  kGrantedByName = 1ULL << 47,
  // Auditing. A command that is administrative, erases rows or scans all data has exactly one of
  // these flags. Each kExempt... flag is a reason why the command is not audited.
  kAudited = 1ULL << 48,           // the logs name each call and its account
  kAuditedByHandler = 1ULL << 49,  // its handler records the calls that matter
  kExemptAsReport = 1ULL << 50,    // it only reports on the server, and monitoring polls it
  kExemptAsListing = 1ULL << 51,   // it lists keys, sessions or blocks, but no values or fields
  kExemptAsStep = 1ULL << 52,      // it is a step of a transfer whose start is audited
  kExemptAsRoutine = 1ULL << 53,   // it affects only its connection, or keys or rows that it names
  kExemptAsRefused = 1ULL << 54,   // a production server always refuses it
  // It has kDenyOom, but maxmemory-keys does not stop it, because workers take jobs with it.
  kMovesElements = 1ULL << 55,
  kRevokesLogins = 1ULL << 56,  // it can refuse logins that are under way: see login_age.h
  // It has kDenyOom, but is refused for memory only if it adds something, because workers send it
  // whenever they start.
  kRepeatedAtStart = 1ULL << 57,
};
/// For commands that use no data, and so may run during loading or on a disconnected replica.
inline constexpr uint64_t kAnytime = kLoading | kStale;

/// The positions and access modes of a command's keys, as COMMAND shows them. A negative `last`
/// counts from the end. All positions are 0 if there are no keys.
struct KeyRange {
  int first = 0;
  int last = 0;
  int step = 0;
  /// Redis key-specification flags, such as "RW insert", from which ACL checks derive the required
  /// permissions. Empty: "RW access update" with kWrite, otherwise "RO access".
  std::string_view use{};
  /// The flags of the keys after the first. Empty: the same as `use`.
  std::string_view use_of_rest{};
  /// Computes the flags from the arguments, if `use` contains "variable_flags".
  std::string_view (*use_in)(Args args) = nullptr;
  /// The index of the argument that counts the keys after it, `counted_step` apart. 0: none.
  int count_arg = 0;
  int counted_step = 1;
  /// If set, the keys are the first half of the arguments after this word. The options before it
  /// are those of AfterReadOption.
  std::string_view keyword{};
  int keyword_from = 1;  // the first index at which clients should look for it

  /// Returns a copy of the positions with other key-specification flags.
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

/// What a command's arguments say about the login that it attempts.
struct LoginArgs {
  std::string_view ns{};       // empty: that of the session in the command's first key
  std::string_view user{};     // empty: likewise
  std::string_view address{};  // the browser's
  TimeMs age_ms = 0;
  size_t age_arg = 0;  // the index of AUTHAGE's operand; 0: there is none
};

/// The definition of a command: one row of its family's table. COMMAND, COMMAND DOCS, ACL
/// categories, routing and help all derive from it.
struct CommandSpec {
  std::string_view name;  // lower case; for a subcommand "id", not "client|id"
  int arity;              // argument count including the name; -n: at least n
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
  /// The tips for proxies that COMMAND shows, separated by spaces.
  std::string_view tips{};
  Routing routing{};
  std::span<const CommandSpec> subcommands = {};
  /// Appends the indexes of the keys, or returns false if `args` are invalid. nullptr: use `keys`.
  bool (*find_keys)(Args args, std::vector<size_t>& keys) = nullptr;
  /// Removes passwords and session tokens from a copy of the arguments, for SLOWLOG and MONITOR.
  /// nullptr: the command has no secrets.
  void (*redact)(std::span<std::string> args) = nullptr;
  /// Set if the first key of a kSessionKeys command is a token. Computes its session key, which
  /// the dispatcher does once, before execution, to prefetch the session.
  SessionKey (*token_key)(std::string_view token) = nullptr;
  /// For a kTableCommand command with a key: returns the key of the row that it reads first, whose
  /// slot decides where it runs. `args` must fit the arity.
  RowKey (*row_key)(Args args) = nullptr;
  /// Adds to ctx.batch what the command might write if earlier commands of a transaction change
  /// its keys. Called right after the handler, and `done` says whether that succeeded. nullptr:
  /// the handler's batch is already the worst case.
  void (*possible_ops)(CommandContext& ctx, Args args, bool done) = nullptr;
  /// The commands of other slots that a pipeline must not reorder with this one. nullptr: none.
  Footprint (*footprint)(Args args, const FootprintContext& context) = nullptr;
  /// Set if the command can log a user in. Returns nullopt if this call is invalid, or no login.
  std::optional<LoginArgs> (*login)(Args args) = nullptr;
  /// Set if the command can be part of a logout. Whether this call is, which admits it on a full
  /// disk. `args` must fit the arity.
  bool (*logs_out)(Args args) = nullptr;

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
  [[nodiscard]] constexpr CommandSpec LogsOut(decltype(logs_out) when = Always) const {
    CommandSpec row = *this;
    row.logs_out = when;
    return row;
  }
};

/// The spec of a command that only has subcommands.
[[nodiscard]] constexpr CommandSpec ContainerRow(std::string_view name, std::string_view group,
                                                 std::string_view since, std::string_view summary,
                                                 std::span<const CommandSpec> subcommands) {
  CommandSpec row{name, -2, 0, kNoKeys, "", group, since, summary, "", nullptr};
  row.subcommands = subcommands;
  return row;
}

/// Whether an argument count, which includes the name, satisfies `arity`.
[[nodiscard]] inline bool ArityFits(int arity, size_t arg_count) {
  return arity >= 0 ? arg_count == static_cast<size_t>(arity)
                    : arg_count >= static_cast<size_t>(-arity);
}

/// Whether, in a cluster, only a primary can execute the command. All other commands concern the
/// node or the connection, including MULTI, EXEC and DISCARD: see Forwarding.
[[nodiscard]] inline bool NeedsPrimary(const CommandSpec& spec) {
  constexpr uint64_t kOfPrimary = kWrite | kReadonly | kMayReplicate | kRunsScripts | kPrimaryOnly;
  return (spec.flags & kOfPrimary) != 0;
}

/// Whether the command operates on a namespace's sessions or rows rather than on plain keys.
[[nodiscard]] inline bool UsesNamespace(const CommandSpec& spec) {
  return spec.group == "session" || ((spec.flags & kTableCommand) != 0 && NeedsPrimary(spec));
}

/// Whether the command is safe to retry, because it changes nothing and sends no message.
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

/// The maximum number of commands and subcommands in a registry.
inline constexpr size_t kCommandsMax = 512;

/// A registered command with its counters.
struct Command {
  const CommandSpec* spec = nullptr;
  const Command* parent = nullptr;
  uint32_t id = 0;        // below kCommandsMax; subcommands have their own
  std::string full_name;  // "get", "client|id"
  std::string called;     // the name that clients use: the spec's, unless renamed
  mutable CommandStats stats;
  mutable std::array<std::string, 2> info;  // COMMAND's reply in RESP2 and RESP3, once asked for
  std::vector<std::unique_ptr<Command>> subcommands;
};

/// All commands by name. Clients can call a renamed command only by its new name, and a removed
/// one not at all. A command's original name is the one in its CommandSpec.
class Registry {
 public:
  Registry();
  ~Registry();
  /// Adds a family's table, which must outlive the registry.
  void Add(std::span<const CommandSpec> family);
  /// Looks up a command, ignoring case. Returns nullptr if there is none. O(1), no allocation.
  [[nodiscard]] const Command* Find(std::string_view name) const;
  /// The command or subcommand that `args` name, or nullptr.
  [[nodiscard]] const Command* Resolve(Args args) const;
  /// All commands that clients can call, in order of registration.
  [[nodiscard]] const std::vector<std::unique_ptr<Command>>& commands() const;

  /// Renames a command, or removes it if `new_name` is empty. `name` may be a Redis-only command.
  ///   precondition  no other command is called `new_name`
  void Rename(std::string_view name, std::string_view new_name);
  /// Whether the command with this original name was renamed or removed.
  [[nodiscard]] bool IsRenamed(std::string_view original) const;
  /// The original name of the command that was renamed to `name`, if there is one.
  [[nodiscard]] std::optional<std::string_view> OriginalName(std::string_view name) const;
  /// Like Find, but tries original names first. Must not be used for client input.
  [[nodiscard]] const Command* FindOriginal(std::string_view name) const;
  /// Like Resolve, but tries original names first. Must not be used for client input.
  [[nodiscard]] const Command* ResolveOriginal(Args args) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Whether forwarding nodes themselves send this command, which they do by its original name.
[[nodiscard]] bool IsSentByNodes(std::string_view original);

/// The index after the option of XREAD or XREADGROUP that begins at index `i`.
[[nodiscard]] inline size_t AfterReadOption(Args args, size_t i) {
  if (args.Is(i, "GROUP")) return i + 3;
  return args.Is(i, "NOACK") ? i + 1 : i + 2;
}

/// Appends the indexes of the key arguments to `keys`. Returns false if `args` are invalid.
bool FindKeys(const CommandSpec& spec, Args args, std::vector<size_t>& keys);

}  // namespace cloakroom
