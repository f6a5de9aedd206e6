#!/usr/bin/python3
"""Serves the example shop. STORE_USER and STORE_PASSWORD name its account in Cloakroom. SITE_SECRET
signs forms; without it, forms that are open in a browser expire at a restart."""

import argparse
import os
import pathlib
import secrets
import signal
import socket
import sys

# In the repository, the package `cloakroom` needs no installation.
sys.path.append(str(pathlib.Path(__file__).resolve().parent / "../../python"))
try:
    import cloakroom
    import redis
    import waitress
    from cloakroom.flask import CloakroomInterface

    from shop import NAMESPACE, STREAMS_MAX, app, stopping
except ModuleNotFoundError as missing:
    sys.exit(f"{sys.executable} lacks the module {missing.name}. `./dev demo` installs all that "
             "the site needs for /usr/bin/python3; the README.md beside it has the list.")


def stop(*_: object) -> None:
    stopping.set()
    sys.exit()


def main() -> None:
    env = os.environ.get
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", nargs="*", metavar="HOST:PORT",
                        default=[f"{env('STORE_HOST', '127.0.0.1')}:{env('STORE_PORT', '6379')}"],
                        help="a server, or nodes of a cluster (127.0.0.1:6379)")
    parser.add_argument("--cacert", metavar="FILE",
                        help="connect to Cloakroom by TLS, and trust this certificate authority")
    parser.add_argument("--bind", default="127.0.0.1", help="where the site listens (127.0.0.1)")
    parser.add_argument("--port", type=int, default=8080, help="0: a free one (8080)")
    parser.add_argument("--proxy", metavar="IP", help="the proxy that serves the site by HTTPS")
    parser.add_argument("--bind-to-device", action="store_true",
                        help="make copied cookies useless, in browsers that can")
    parser.add_argument("--device-max-age", type=int, default=600, metavar="SECONDS",
                        help="the lifetime of a device cookie (600)")
    options = parser.parse_args()

    tls = {"connection_class": redis.SSLConnection, "ssl_ca_certs": options.cacert,
           "ssl_check_hostname": True} if options.cacert else {}
    try:
        client = cloakroom.any_node(options.nodes, username=env("STORE_USER"),
                                    password=env("STORE_PASSWORD"), **tls)
        # Let an eleventh login evict the user's oldest session.
        client.execute_command("SESSION.POLICY", NAMESPACE, "SET", "max", 10)
    except (redis.RedisError, ValueError) as error:
        sys.exit(f"The site cannot use Cloakroom at {' '.join(options.nodes)}: {error}\n"
                 "`./dev run` starts a server. If it has a password, set STORE_PASSWORD.")
    try:
        app.session_interface = CloakroomInterface(
            client, NAMESPACE, user="user", label="email", record_addresses=True,
            bind_to_device=options.bind_to_device and {"max_age": options.device_max_age})
    except ValueError as error:
        parser.error(f"--device-max-age: {error}")
    app.config["STORE_USER"] = env("STORE_USER") or "default"
    app.secret_key = env("SITE_SECRET") or secrets.token_hex()

    proxy = {}
    if options.proxy:
        app.config.update(SESSION_COOKIE_NAME="__Host-shop", SESSION_COOKIE_SECURE=True)
        proxy = {"trusted_proxy": options.proxy, "trusted_proxy_headers": "x-forwarded-for"}
    try:
        listener = socket.create_server((options.bind, options.port))
    except (OSError, OverflowError) as error:
        sys.exit(f"The site cannot listen: {error}. Choose another --port or --bind.")
    for each in (signal.SIGINT, signal.SIGTERM):
        signal.signal(each, stop)
    print(f"The shop is at http://{options.bind}:{listener.getsockname()[1]}/", flush=True)
    waitress.serve(app, sockets=[listener], threads=8 + STREAMS_MAX, connection_limit=500,
                   max_request_body_size=16_384, **proxy)


if __name__ == "__main__":
    main()
