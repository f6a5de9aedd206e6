"""The rows of the session stores for Java. Their site is tests/stores/spring/shop/Bench.java,
because that folder's script has the libraries."""

import peers
from pages.measure import Program, page_row
from row import Row

SERVE = ["env", "CLOAKROOM_BOOT=4", "CLOAKROOM_MAIN=shop.Bench",
         str(peers.ROOT / "tests/stores/spring/serve.sh")]
VERSIONS = ["sh", "-ec", r"""java=$("$@" --version)
echo Java $(echo $java | cut -d ' ' -f 2)
grep -oE '/(spring-boot|spring-session-core|lettuce-core)/[0-9][^/]*' "$0" | tr / ' '""",
            str(peers.ROOT / "build/java/4.classpath"), *SERVE]

ROWS: list[Row] = [
    page_row("spring-page", "Spring Boot with Spring Security: cloakroom-spring-session against "
             "`RedisSessionRepository`",
             Program(SERVE, VERSIONS, pages=150, warming_rounds=8, starts=1)),
]
