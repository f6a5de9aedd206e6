"""usage: run.py [TEST ...]: runs the named tests, such as redis_py_test, or all in this folder.
Exits with 1 if a test fails or none has run."""

import os
import pathlib
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent


def main(names: list[str]) -> int:
    sys.path[:0] = [str(HERE), str(HERE.parent / "e2e")]
    os.environ["NODE_PATH"] = str(HERE.parents[1] / "build" / "users" / "node_modules")
    loader = unittest.defaultTestLoader
    tests = loader.loadTestsFromNames(names) if names else loader.discover(str(HERE), "*_test.py")
    result = unittest.TextTestRunner(verbosity=2).run(tests)
    failed = len({str(getattr(test, "test_case", test))  # failed subtests count as one test
                  for test, _ in result.failures + result.errors})
    # testsRun does not include classes that were skipped as a whole.
    skipped_runs = sum(isinstance(test, unittest.TestCase) for test, _ in result.skipped)
    for test, reason in result.skipped:
        print(f"skipped tests/users {test}: {reason}")
    print(f"tests/users: {result.testsRun - failed - skipped_runs} passed, {failed} failed, "
          f"{len(result.skipped)} skipped", flush=True)
    return 0 if result.testsRun and result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
