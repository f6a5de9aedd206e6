"""The rows of the session stores for PHP. Each site runs on one worker of PHP's own web server.
Like one of php-fpm, it keeps compiled code and persistent connections between requests."""

import atexit
import os
import shutil
import tempfile

from pages.measure import SITES, Program, page_row
from row import Row

# What a deployment would build once: the map of the classes, and Symfony's container.
CACHE = f"{tempfile.gettempdir()}/cloakroom-bench-php-{os.getpid()}"
atexit.register(shutil.rmtree, CACHE, ignore_errors=True)

LIFETIME = 14 * 86400
SETTINGS = ["opcache.enable_cli=1", "opcache.validate_timestamps=0",
            "opcache.file_update_protection=0", "display_errors=1", "error_reporting=8191",
            f"session.cookie_lifetime={LIFETIME}", f"session.gc_maxlifetime={LIFETIME}",
            "session.save_handler=redis",
            'session.save_path="tcp://127.0.0.1:${STORE_PORT}?persistent=1"']
PHP = 'echo "PHP ", PHP_VERSION, " phpredis ", (new ReflectionExtension("redis"))->getVersion();'
LARAVEL = ('require "Illuminate/autoload.php";'
           r'echo " Laravel ", Illuminate\Foundation\Application::VERSION;')
SYMFONY = ('require "Symfony/Bundle/SecurityBundle/autoload.php";'
           'require "Symfony/Bundle/FrameworkBundle/autoload.php";'
           r'echo " Symfony ", Symfony\Component\HttpKernel\Kernel::VERSION;')


def site(script: str, *, framework: str = "", handler: str = "") -> Program:
    command = ["env", f"CACHE={CACHE}", f"HANDLER=Cloakroom\\{handler}", "php", "-q",
               *(f"-d{each}" for each in SETTINGS), "-S", "127.0.0.1:{port}", str(SITES / script)]
    return Program(command, ["php", "-r", PHP + framework], "experimental",
                   pages=14 if framework else 100)


ROWS: list[Row] = [
    page_row("php-page", "PHP: the managed store against phpredis's handler in C, with igbinary",
             site("php_site.php", handler="SessionHandler")),
    page_row("php-drop-in-page", "PHP: the drop-in store against phpredis's handler",
             site("php_site.php", handler="DropInHandler")),
    page_row("laravel-page", "Laravel: the driver `cloakroom` against `redis`",
             site("laravel_site.php", framework=LARAVEL)),
    page_row("symfony-page", "Symfony: the managed store against phpredis's handler",
             site("symfony_site.php", framework=SYMFONY)),
]
