# usage: awk -v status=STATUS [-v step=NAME -v skips=FILE] -f count_tests.awk OUTPUT
# Prints how many tests passed, failed and were skipped in the output of a command of ./dev, which
# has ended with STATUS. A command without tests counts as one. Cases that a program skips count as
# skipped too, and a program that skips all its cases has not passed. FILE gets a line for each skip.
function note(test, cases) {
  sub(/:$/, "", test)
  if (skips) print step "/" test, cases >>skips
}

/% tests passed, [0-9]+ tests failed out of/ { counted = 1; passed += $NF - $4; failed += $4 }
/% tests passed out of [0-9]+$/ { counted = 1; passed += $NF }
/^tests\/users: [0-9]+ passed,/ { counted = 1; passed += $2; failed += $4; skipped += $6 }
/^\t *[0-9]+ - .* \(Skipped\)/ { passed--; skipped++; note($3, "all") }
/^skipped [0-9]+ of [0-9]+ cases/ { passed -= $2 >= $4; skipped += $2; note($7, $2) }
/^skipped [a-z0-9]+: / { skipped++; note($2, "all") }
END { print counted ? passed : !status, failed ? failed : status, skipped + 0 }
