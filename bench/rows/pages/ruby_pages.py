"""The rows of the session stores for Ruby."""

from pages.measure import SITES, Program, page_row
from row import Row

PUMA = ["ruby", "-e", 'load Gem.bin_path("puma", "puma")', "--", "--environment", "production",
        "--threads", "1:1", "--bind", "tcp://127.0.0.1:{port}"]
VERSIONS = ["ruby", "-rpuma/const", "-rrack", "-rredis", "-rredis/rack/version", "-e",
            'puts "Ruby #{RUBY_VERSION} Puma #{Puma::Const::VERSION} Rack #{Rack.release}",'
            ' "redis-rb #{Redis::VERSION} redis-rack #{Redis::Rack::VERSION}"']

ROWS: list[Row] = [
    page_row("rack-page", "Rack: `Rack::Session::Cloakroom` against redis-rack",
             Program([*PUMA, str(SITES / "rack_site.ru")], VERSIONS, platform="sid", pages=60,
                     starts=1)),
]
