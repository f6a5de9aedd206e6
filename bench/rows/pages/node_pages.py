"""The rows of the session stores for Node.js, with the packages that client/node is tested with."""

import peers
from pages.measure import SITES, Program, page_row
from row import Row

MODULES = peers.ROOT / "client" / "node" / "node_modules"
VERSIONS = ("console.log('Node.js', process.versions.node, ...process.argv.slice(1).flatMap("
            "(name) => [name, require(`${process.env.NODE_PATH}/${name}/package.json`).version]))")
EXPRESS = ["express", "express-session"]


def site(packages: list[str], script: str, *args: str) -> Program:
    # A site idles during the other sites' turns. V8 would then shrink its heap and drop compiled
    # code, which it never does in a busy process.
    node = ["env", f"NODE_PATH={MODULES}", "NODE_ENV=production", "node", "--no-memory-reducer"]
    return Program([*node, str(SITES / script), *args],
                   [*node, "-e", VERSIONS, *packages, "connect-redis", "redis"],
                   pages=100, warming_rounds=8, connections=10, starts=1)


ROWS: list[Row] = [
    page_row("express-page", "Express: the managed store against connect-redis",
             site(EXPRESS, "express_site.js", "CloakroomStore")),
    page_row("express-drop-in-page", "Express: the drop-in store against connect-redis",
             site(EXPRESS, "express_site.js", "DropInStore")),
    page_row("fastify-page", "Fastify: the managed store against @fastify/session on connect-redis",
             site(["fastify", "@fastify/session"], "fastify_site.js")),
]
