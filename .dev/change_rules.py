"""Which steps of `./dev test all` a changed file can break. steps.sh defines the steps."""

import re
import typing


class Rule(typing.NamedTuple):
    """`paths` are regular expressions for a whole path. A step is NAME, or NAME:LABEL for its tests
    with that label of ctest. FOLDER stands for the folder of the changed file. All rules that
    match apply, and a file that no rule matches selects everything."""

    reason: str
    paths: str
    steps: str

    def matches(self, path: str) -> bool:
        return any(re.fullmatch(pattern, path) for pattern in self.paths.split())


CPP = r"/.*\.(cc|h)"
SERVER = f"(store|redis_compat){CPP}"
TOOL = f"client/(cli|cpp){CPP}"
SIMULATIONS = "tests:sim planted asan:sim long:sim"
ALL_STORES = ("stores trixie sid experimental django boot3 next newest manual stores-upgrade "
              "old-programs")
# Each language's store, on all its platforms.
NODE = "stores:node next newest manual:node stores-upgrade old-programs:node"
PYTHON = "stores:python django stores-upgrade old-programs:python"
PHP = "stores:php trixie:php sid:php experimental manual:php stores-upgrade old-programs:php"
RUBY = "stores:ruby trixie:ruby sid:ruby manual:ruby stores-upgrade old-programs:ruby"
JAVA = "stores:java boot3 manual:java stores-upgrade old-programs:java"

RULES = (
    Rule("it defines how everything is built and tested",
         r"dev \.dev/.*\.(sh|awk|cmake) \.ci/.*\.awk \.python-version CMakePresets\.json "
         r"(bench/|client/|client/cpp/|tests/)?CMakeLists\.txt tests/scripts\.cmake", "all"),
    Rule("the rules for the source, and the tests of ./dev",
         r"\.dev/.*\.py \.ci/(run|expected_skips) \.github/.* \.(git|docker)ignore \.clang-format "
         r"tests/arm64\.cmake tests/tidy/.*", "slow:tidy long:tidy"),
    Rule("it configures the linters", r"\.clang-tidy tests/tidy/.*", "lint"),

    Rule("the server", SERVER, "tests slow planted asan long stores:basic users upgrade"),
    Rule("it differs in a build without DCHECKs", r"store/base/(check|inject_bug)\.h",
         "release package"),
    Rule("the rare faults of its simulations show only with many seeds",
         f"store/(replication|cluster/(failover|topology)){CPP}", "seeds:sim"),
    Rule("code that runs on other threads, or hands them work",
         f"store/(uv|wal|env|shard|persistence){CPP} store/base/log\\..* store/sessions/value/.*cc "
         r"store/cluster/node/busy_.* redis_compat/process/log_file\..* "
         f"redis_compat/(server|connections){CPP}", "tsan"),
    Rule("the commands that all session stores use",
         f"(redis_compat/modules|store/operations|store)/sessions{CPP}", "stores:frameworks"),
    Rule("a format or protocol that the last release uses too",
         f"store/(op|wal|snapshot|persistence|replication|rows|cluster){CPP} "
         f"redis_compat/(cluster|forwarding){CPP}", "stores-upgrade"),
    Rule("a parser with a fuzz target",
         f"store/(base|op|wal|snapshot|rdb|hyperloglog|rows|restore|persistence){CPP} "
         f"store/(sessions/value|operations/sessions|shard|replication/protocol){CPP} "
         f"redis_compat/(connections|dispatch|events){CPP} redis_compat/modules/[^/]*\\.(cc|h) "
         f"store/cluster/(failover|links|logins|rpc|slots|topology){CPP} "
         f"redis_compat/(resp|config|acl|http|migrate|script|cluster|forwarding){CPP} "
         f"client/cli/(table/file|shell|format|incident|console){CPP}", "fuzz"),
    Rule("the chart and the systemd units start, probe and stop the programs",
         r"redis_compat/main\.cc "
         f"redis_compat/(config|http|process|server){CPP} "
         f"client/cli/(backup|cluster|commands){CPP}",
         "chart service"),

    Rule("cloakroom-cli and the C++ client", rf"{TOOL} client/(cli|cpp)/.*\.(cmake|in)",
         "tests slow asan:for:client/cli long"),
    Rule("the tests form and check their clusters with it",
         f"client/cli/(cluster|commands){CPP}", "stores:basic upgrade"),
    Rule("the console's pages", r"client/cli/console/.*\.(html|css|js|json|svg)",
         "tests:for:client/cli/console long:browser"),
    Rule("the example site", "client/examples/.*", "long:for:docs long:browser long:soak"),
    Rule("the Node store", "client/node/.*", f"{NODE} long:node"),
    Rule("the Python store", "client/python/.*",
         f"{PYTHON} long:python long:browser long:soak"),
    Rule("the PHP store", "client/php/.*", f"{PHP} long:for:bench/rows"),
    Rule("the Ruby store", "client/ruby/.*", f"{RUBY} long:for:bench/rows"),
    Rule("the Java store", "client/java/.*", JAVA),
    Rule("the Go stores, and their applications",
         r"client/go/.* client/FORMAT\.md tests/stores/(go|scs|gorilla|gin|echo)/.*",
         "stores:go old-programs:go long:for:bench/rows"),
    Rule("a test compares the states of all stores", r"client/.*/[sS]tate\.(js|php|rb)",
         "stores:for:tests/stores/contract"),
    Rule("the contract's tests read it", r"docs/frameworks/store-rules\.md",
         "stores:for:tests/stores/contract"),
    Rule("the stores are packed and installed",
         r"client/(node|python|php|ruby)/(?!tests?/).* client/pack\.sh package\.json",
         "stores:packages"),
    Rule("the packages contain it, or their tests run it",
         r"LICENSE client/pack\.sh client/(node|python)/.*(testing|manual|pytest_).* "
         r"client/python/pyproject\.toml client/node/package\.json "
         r"docs/(testing-(node|python)|frameworks/django)\.md "
         r"docker/(portable|debian)/.* bench/train\.py "
         r"tests/package/.*\.py", "package"),

    Rule("the chart", r"docker/chart/.* docker/(Dockerfile|kubernetes\.yaml|\w+\.sh) "
         r"tests/chart/.*\.(py|sh)", "chart"),
    Rule("the files that operators install",
         r"docker/debian/.* docker/[\w.]+\.(conf|cfg|json|ya?ml|py) docker/Dockerfile",
         "tests:for:tests/e2e/operation long:for:tests/e2e/operation "
         "long:soak users chart service"),
    Rule("the benchmarks", r"bench/.*\.(cc|h|go|py|js|php|rb|ru) tests/unit/bench/.*",
         "long:bench"),
    Rule("a test runs the lines of the sweep", r"bench/rows/sweep_commands\.txt",
         "tests:for:bench/rows"),
    Rule("it runs the benchmark of Spring", r"bench/rows/(bench|pages/(measure|java_pages))\.py",
         "stores:for:client/java"),
    Rule("the load generator has unit tests", f"bench/load{CPP}", "asan:bench"),

    Rule("the tests run the manual's examples, and follow its links",
         r"[A-Z]+\.md docs/.*\.(md|png|svg) "
         r"(\.dev|bench|client|docker|redis_compat|store|tests)/.*\.md",
         "tests:for:docs slow:for:docs long:for:docs"),
    Rule("the page of guarantees may name its cases",
         r"tests/(e2e|sim|unit)/.*_test\.(py|cc)", "tests:for:docs"),
    Rule("a unit test reads its example", r"store/.*FORMAT\.md", "tests:unit"),
    Rule("the tests of the stores read it",
         r"docs/(clients|stores|sockets|phones|production|testing[\w-]*)\.md", "stores:frameworks"),
    Rule("its examples are run", r"docs/frameworks/.*\.md docs/testing(-node)?\.md",
         "stores:frameworks manual next"),
    Rule("the soak test follows it", r"docs/(production|recipes|incidents)\.md",
         "long:soak service"),
    Rule("the chart's tests check its commands", r"docs/kubernetes\.md", "chart"),
    Rule("it lists the alerts", r"docs/(operations|standby-region)\.md", "users"),
    Rule("the queues' tests use its account", r"docs/queues\.md", "users"),
    Rule("it has benchmark tables", r"bench/RESULTS\.md docs/(performance|sharding|tables)\.md",
         "long:bench"),
    Rule("the console's tests use its account", r"docs/console\.md", "long:browser"),

    Rule("unit tests", "tests/(unit|contract)/.*", "tests:unit asan"),
    Rule("it also runs in the build with planted bugs",
         "tests/unit/store/(cluster/failover|operations/sessions|base|table)/.*", "planted"),
    Rule("it also runs under ThreadSanitizer",
         r"tests/unit/store/uv/.* tests/e2e/.*(stalled_disk|cluster_busy)(_test\.py|\.cc)", "tsan"),
    Rule("the simulations", rf"tests/sim{CPP} tests/sim/.*\.py", f"{SIMULATIONS} seeds:sim"),
    Rule("what the C++ tests share", f"tests/support{CPP}",
         "tests slow planted asan tsan long:bench long:sim fuzz"),
    Rule("the fuzz targets", r"tests/fuzz/(?!README).*", "fuzz"),
    Rule("end-to-end tests", r"tests/e2e/\w+/[\w.]+\.(py|js|cc|toml)",
         "tests:for:FOLDER slow:for:FOLDER"),
    Rule("what the end-to-end tests share", r"tests/e2e/\w+\.cc tests/e2e/\w+/recorded/.*",
         "tests:e2e slow:e2e long:rare"),
    Rule("it affects only the tests that import it", r"tests/e2e/\w+\.py", ""),
    Rule("the browser's tests", r"tests/e2e/people/.*\.(py|js)", "long:browser"),
    Rule("it has cases that CI leaves out",
         r"tests/e2e/(commands|migration|operation|storage)/[\w.]+\.(py|cc|toml)",
         "long:for:FOLDER"),
    Rule("the upgrade's test", r"tests/e2e/cluster/upgrade_test\.py", "upgrade"),
    Rule("the data of releases", r"tests/released/\w+/.*", "tests:released"),
    Rule("the soak test", r"tests/soak/(?!README).*", "long:soak"),
    Rule("the tests with programs of others", r"tests/users/(?!README).*", "users"),
    Rule("the test of the systemd units", r"tests/service/.*\.py", "service"),
    Rule("the recorded sessions of releases", r"tests/stores/recorded/data/.*", "stores"),
    Rule("the tests of all stores",
         r"tests/stores/((contract|recorded|sites|walks)/)?\w+\.(py|php)", ALL_STORES),
    Rule("the tests of programs that ran with a release", r"tests/stores/upgrades/.*\.(py|js)",
         "old-programs"),
    Rule("an application in Node",
         r"tests/stores/(express|fastify|hono|next)/.* tests/stores/package\.json", NODE),
    Rule("an application in Python", "tests/stores/(django|flask|fastapi|recipe|sites/allauth)/.*",
         PYTHON),
    Rule("an application in PHP",
         "tests/stores/(php|laravel|symfony|sites/(dokuwiki|simplesamlphp))/.*", PHP),
    Rule("an application in Ruby", "tests/stores/(rack|rails|sites/devise)/.*", RUBY),
    Rule("an application in Java", "tests/stores/spring/.*", JAVA),
    Rule("it also runs with the installed packages",
         "tests/stores/(express|fastify|hono|django|flask|fastapi)/.* "
         "tests/stores/(php|laravel|symfony|rack|rails)/.*", "stores:packages"),
)
