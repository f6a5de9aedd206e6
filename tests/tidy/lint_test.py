"""Which files lint.py hands to which linter."""

import unittest

import lint


class LintTest(unittest.TestCase):
    def test_flake8_gets_all_python_and_mypy_what_is_no_test(self):
        paths = ["bench/rows/a.py", "docker/b.py", "docker/b_test.py", "tests/e2e/c.py"]
        flake8, *mypy = lint.python_commands(paths)
        self.assertEqual(flake8[-4:], paths)
        self.assertEqual([[word for word in command if word in paths] for command in mypy],
                         [["bench/rows/a.py"], ["docker/b.py"]])

    def test_a_package_has_its_own_linters(self):
        def folders(*below):
            return {command[2] for command in lint.package_commands(below)}
        self.assertEqual(folders(), lint.PACKAGES.keys())
        self.assertEqual(folders("client/"), lint.PACKAGES.keys())
        self.assertEqual(folders("store", "client/php/src"), {"client/php"})
        self.assertEqual([each[0] for each in lint.python_commands(["client/python/a.py"])],
                         ["flake8"])

    def test_a_new_test_is_checked_without_its_old_neighbours(self):
        self.assertEqual(lint.units(["tests/new.cc"], [["tests/old.cc", "tests/new.cc"], ["b.cc"]]),
                         [["tests/new.cc"]])

    def test_what_the_build_does_not_compile_is_checked_too(self):
        paths = ["tests/fuzz/a_fuzz.cc", "tests/fuzz/b_fuzz.cc", "tests/support/c.h"]
        self.assertEqual(lint.units(paths, []), [[path] for path in paths])


if __name__ == "__main__":
    unittest.main()
