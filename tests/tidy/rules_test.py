"""Plants a violation of each rule and shows that it is found, and that what is allowed is not."""

import unittest

import rules
import vocabulary


def messages(check, path, text):
    return [message for _, message in check(path, text)]


def lines(check, path, text):
    return [line for line, _ in check(path, text)]


def machine(text, path="store/operations/data/string.cc"):
    return messages(rules.check_machine, path, text)


class IncludesTest(unittest.TestCase):
    def found(self, path, *includes):
        text = "".join(f"#include {include}\n" for include in includes)
        return messages(rules.check_includes, path, text)

    def test_upward_and_sideways_includes_are_found(self):
        for path, include in [
                ("store/base/hash.cc", '"store/op/op.h"'),
                ("store/op/op.h", '"store/table/table.h"'),
                ("store/table/table.cc", '"store/operations/data/string.h"'),
                ("store/table/table.cc", '"store/env/clock.h"'),
                ("store/operations/data/string.cc", '"store/shard/shard.h"'),
                ("store/operations/data/string.cc", '"redis_compat/resp/limits.h"'),
                ("store/cluster/ring/hash_ring.cc", '"store/table/table.h"'),
                ("store/rdb/rdb_reader.cc", '"store/operations/data/string.h"'),
                ("store/operations/data/string.cc", '"store/rdb/rdb_reader.h"'),
                ("store/shard/shard.cc", '"store/uv/uv_clock.h"'),
                ("store/uv/uv_clock.cc", '"store/op/op.h"'),
                ("redis_compat/resp/reply_writer.cc", '"store/op/op.h"'),
                ("redis_compat/dispatch/dispatcher.cc", '"store/persistence/persistence.h"'),
                ("redis_compat/dispatch/dispatcher.cc", '"store/operations/data/string.h"'),
                ("redis_compat/modules/data/strings.cc", '"store/shard/shard.h"'),
                ("redis_compat/modules/data/strings.cc", '"store/cluster/topology/topology.h"'),
                ("redis_compat/modules/data/strings.cc", '"redis_compat/server/server.h"'),
                ("redis_compat/migrate/shard_target.cc", '"redis_compat/modules/all_modules.h"'),
                ("redis_compat/migrate/follower_link.cc", '"redis_compat/server/server.h"'),
                ("redis_compat/server/server.cc", '"store/uv/uv_loop.h"'),
                ("redis_compat/server/server.cc", '"redis_compat/modules/all_modules.h"'),
                ("client/cli/main.cc", '"store/shard/shard.h"'),
        ]:
            self.assertEqual(len(self.found(path, include)), 1, f"{path} includes {include}")

    def test_what_the_table_allows_is_not_found(self):
        for path, include in [
                ("store/table/table.cc", '"store/table/table.h"'),
                ("store/table/table.cc", '"store/base/check.h"'),
                ("store/operations/data/string.cc", '"store/table/table.h"'),
                ("redis_compat/command/context.h", '"store/shard/shard.h"'),
                ("redis_compat/modules/server/info.cc", '"store/shard/shard.h"'),
                ("redis_compat/modules/cluster/a.cc", '"store/cluster/topology/topology.h"'),
                ("redis_compat/main.cc", '"store/uv/uv_loop.h"'),
                ("redis_compat/main.cc", "<uv.h>"),
                ("client/cpp/link.cc", "<hiredis/hiredis.h>"),
                ("store/uv/uv_loop.cc", "<uv.h>"),
                ("store/table/table.cc", "<vector>"),
        ]:
            self.assertEqual(self.found(path, include), [], f"{path} includes {include}")

    def test_libraries_have_a_home(self):
        for path, include in [
                ("redis_compat/server/server.cc", "<uv.h>"),
                ("store/table/table.cc", "<hiredis/read.h>"),
                ("redis_compat/config/config.cc", "<CLI/CLI.hpp>"),
                ("store/shard/shard.cc", "<thread>"),
                ("store/shard/shard.cc", "<mutex>"),
        ]:
            self.assertEqual(len(self.found(path, include)), 1, f"{path} includes {include}")

    def test_spelling_does_not_hide_an_include(self):
        text = ('int x;\n  #  include "store/operations/data/string.h" // why\n'
                '/*\n#include "store/uv/uv.h"*/\n')
        self.assertEqual(lines(rules.check_includes, "store/op/op.cc", text), [2])

    def test_a_folder_outside_the_table_is_found(self):
        self.assertEqual(len(self.found("store/other/a.cc")), 1)
        self.assertEqual(self.found("redis_compat/process/log_file.cc"), [])
        self.assertEqual(len(self.found("redis_compat/beside_main.cc")), 1)


class MachineTest(unittest.TestCase):
    def test_each_way_to_the_machine_is_found(self):
        for text in [
                "auto t = std::chrono::steady_clock::now();",
                "using C = std::chrono::system_clock;",
                "gettimeofday(&tv, nullptr);", "clock_gettime(CLOCK_MONOTONIC, &ts);",
                "time_t t = time(nullptr);", "time_t t = time( NULL );", "auto t = std::time(0);",
                "std::random_device seed;", "int r = rand();", "srand(7);", "int r = ::rand ();",
                "getrandom(buffer, 16, 0);", "arc4random_buf(b, 16);", "RAND_bytes(b, 16);",
                'open("/dev/urandom", O_RDONLY);',
                "std::thread worker(Run);", "std::jthread worker(Run);", "std::mutex m;",
                "std::shared_mutex m;", "std::condition_variable_any c;", "pthread_create(&t);",
                "thread_local int x;", "auto f = std::async(Run);",
                "std::this_thread::sleep_for(1ms);", "usleep(10);", "sleep(1);", "::sleep (1);",
                "nanosleep(&ts, nullptr);", "uv_sleep(5);", "uv_hrtime();"]:
            self.assertGreaterEqual(len(machine(text)), 1, text)

    def test_words_that_only_look_like_it_are_not(self):
        for text in [
                "// std::thread and time(nullptr) are not for us", "/* sleep(1)\n rand() */",
                "TimeMs time() const;", "clock.WallMs();", "random.Below(7);", "operand(1);",
                "SeededRandom random(7);", "entry.rand();", "log->sleep();", "int sleep_ms = 1;",
                "std::chrono::milliseconds{5};", "lifetime(0);", "std::mt19937_64 engine(seed);",
                "const int n = 1'000'000;  // 'tis a sleep(1)",
                'f("POSIX clock_gettime, sleep(1)");', '#include "store/uv/uv_random.h"']:
            self.assertEqual(machine(text), [], text)

    def test_a_string_does_not_hide_what_follows(self):
        self.assertEqual(len(machine('f("// not a comment"); usleep(1);')), 1)
        self.assertEqual(len(machine("f('\"'); usleep(1); g('\"');")), 1)
        self.assertEqual(len(machine('f(R"(")"); usleep(1);')), 1)

    def test_uv_may(self):
        self.assertEqual(machine("clock_gettime(a, b);", "store/uv/uv_clock.cc"), [])

    def test_the_line_is_named(self):
        text = "// one\n/* two\nthree */ int x;\nusleep(1);\n"
        self.assertEqual(lines(rules.check_machine, "store/op/op.cc", text), [4])


class ShapeTest(unittest.TestCase):
    def found(self, path, text):
        return messages(rules.check_shape, path, text)

    def test_long_lines_are_found(self):
        self.assertEqual(self.found("store/op/op.cc", "x" * 100), [])
        self.assertEqual(len(self.found("store/op/op.cc", "x" * 101)), 1)
        self.assertEqual(self.found("store/op/op.cc", "\u00e4" * 100), [])

    def test_what_is_left_undone_is_found(self):
        for word in ("TO" "DO", "FIX" "ME"):
            self.assertEqual(len(self.found("a.cc", f"// {word}: later\n")), 1)
            self.assertEqual(len(self.found("README.md", f"{word}\n")), 1)
            self.assertEqual(self.found("a.cc", f"// {word}S\n"), [])

    def test_a_comment_that_leans_on_its_neighbour_is_found(self):
        for text in ["int a;\n/// The same of b.\nint b;\n", "int a;\nint b;  // As above.\n"]:
            self.assertEqual(self.found("a.cc", text), ["a comment names its subject"])
            self.assertEqual(self.found("a.py", text), [])
        self.assertEqual(self.found("a.cc", "// Sorts names.\n// The same name may recur.\n"), [])

    def test_a_header_is_included_once(self):
        self.assertEqual(len(self.found("a.h", "int x;\n")), 1)
        self.assertEqual(self.found("a.h", "#pragma once\n"), [])


def in_tree(check, files):
    return [message for _, _, message in check(files)]


class SizesTest(unittest.TestCase):
    def function(self, head, count, indent=""):
        return f"{indent}{head} {{\n" + f"{indent}  f();\n" * (count - 2) + f"{indent}}}\n"

    def test_a_long_function_is_found(self):
        for count, found in ((100, 0), (101, 1)):
            for path, text in [
                    ("a.cc", self.function("void F(int a = 1)", count)),
                    ("a.cc", self.function("TEST_F(A, B)", count)),
                    ("a.h", "class A {\n public:\n" + self.function("A()", count, "  ") + "};\n"),
                    ("a.py", "def f():\n" + "    g()\n" * (count - 1))]:
                self.assertEqual(len(in_tree(rules.check_sizes, {path: text})), found, text[:30])

    def test_a_class_counts_in_all_its_files(self):
        files = {f"store/op/{i}.cc": self.function(f"Result<int> Log::Impl::F{i}()", 99)
                 for i in range(9)}
        files["store/op/log.h"] = "class Log {\n" + "  int a;\n" * 7 + "};\n"
        self.assertEqual(in_tree(rules.check_sizes, files), [])
        files["store/op/more.cc"] = "Log::~Log() {}\n"
        self.assertEqual(in_tree(rules.check_sizes, files),
                         ["the class Log has 901 lines, at most 900: divide it"])

    def test_a_long_file_of_small_parts_is_not(self):
        text = "namespace a {\n" + self.function("void F()", 50) * 30 + "}\n"
        self.assertEqual(in_tree(rules.check_sizes, {"a.cc": text}), [])


class CirclesTest(unittest.TestCase):
    def found(self, *edges):
        return in_tree(rules.check_circles, {
            f"store/{path}": f'#include "store/{target}"\n' for path, target in edges})

    def test_circles_of_folders_and_of_files_are_found(self):
        self.assertEqual(self.found(("a/x.cc", "a/x.h"), ("a/x.h", "b/y.h")), [])
        self.assertEqual(len(self.found(("a/x.cc", "b/y.h"), ("b/z.cc", "a/w.h"))), 1)
        self.assertEqual(len(self.found(("a/x.h", "a/y.h"), ("a/y.h", "a/x.h"))), 1)


class FoldersTest(unittest.TestCase):
    def test_a_folder_says_what_it_is(self):
        files = {"store/op/op.h": "", "store/op/README.md": ""}
        self.assertEqual(in_tree(rules.check_folders, files), [])
        del files["store/op/README.md"]
        self.assertEqual(in_tree(rules.check_folders, files), ["no README.md"])

    def test_a_full_folder_is_found(self):
        for count, found in ((50, 0), (51, 1)):
            files = {f"tests/e2e/{i}.py": "" for i in range(count)}
            self.assertEqual(len(in_tree(rules.check_folders, files)), found)

    def test_an_unlinted_file_that_is_gone_is_found(self):
        files = {rules.UNLINTED: "# why\ntests/a.py\ntests/b.py\n", "tests/a.py": ""}
        self.assertEqual(in_tree(rules.check_folders, files), ["there is no tests/b.py"])


class VocabularyTest(unittest.TestCase):
    def found(self, text, path="store/op/op.h"):
        return messages(vocabulary.check, path, text)

    def test_a_retired_word_is_found_with_the_word_to_use(self):
        for name, word, use in [("image_size", "image", "snapshot"),
                                ("kInStep", "in_step", "in_sync"),
                                ("VisitorCount", "visitor", "anonymous"),
                                ("HTTPWords2", "words", "arg"),
                                ("ahead_ms_", "ahead_ms", "wall_offset_ms")]:
            self.assertEqual(self.found(f"int {name};"),
                             [f'{name}: "{word}" is retired, use {use}'])

    def test_a_name_is_reported_at_its_first_line(self):
        self.assertEqual(lines(vocabulary.check, "store/op/op.h", "\nint room;\nF(room);\n"), [2])

    def test_names_of_files_and_folders_are_found(self):
        for path in ("store/op/image_file.h", "store/images/file.h"):
            self.assertEqual(len(self.found("", path)), 1)

    def test_longer_words_comments_and_literals_are_not(self):
        self.assertEqual(self.found('return Password(cloakroom, "in_step");  // an image'), [])

    def test_an_exception_holds_only_for_its_place_and_its_word(self):
        self.assertEqual(self.found("Code::kImagesFail; parser.Feed(bytes);"), [])
        self.assertEqual(self.found("PlaceWord word;", "store/table/segment.h"), [])
        self.assertEqual(len(self.found("PlaceWord word;")), 2)
        self.assertEqual(len(self.found("int image_word;", "store/table/segment.h")), 1)
        self.assertEqual(len(self.found("class PrimaryFeed;")), 1)


if __name__ == "__main__":
    unittest.main()
