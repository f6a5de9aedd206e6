<?php

declare(strict_types=1);

/**
 * Loads the classes of Debian's libraries and of Cloakroom from one map, as `composer install --optimize-autoloader`
 * does. Debian's own autoloaders, one for each library, would take more time than the page.
 */
function autoload(string ...$libraries): void
{
    $file = getenv('CACHE') . '/classes-' . md5(getenv('CLIENT') . implode($libraries)) . '.php';
    $map = @include $file;
    if (!$map) {
        $map = map_classes($libraries);
        is_dir(dirname($file)) || mkdir(dirname($file));
        file_put_contents($file, '<?php return ' . var_export($map, true) . ';');
    }
    [$classes, $functions] = $map;
    spl_autoload_register(static function (string $class) use ($classes): void {
        if (isset($classes[$class = strtolower($class)])) {
            require $classes[$class];
        }
    });
    foreach ($functions as $each) {
        require_once $each;
    }
}

/**
 * @param list<string> $libraries
 * @return array{array<string, string>, list<string>} the file of each class, and the files that define functions
 */
function map_classes(array $libraries): array
{
    foreach ($libraries as $library) {
        require_once "$library/autoload.php";
    }
    $classes = [];
    foreach (spl_autoload_functions() as $loader) {
        $loader('Unknown'); // fills its static map
        $loader = new ReflectionFunction($loader(...));
        foreach ($loader->getStaticVariables()['classes'] ?? [] as $class => $path) {
            $classes[$class] = dirname($loader->getFileName()) . $path;
        }
    }
    $source = getenv('CLIENT') . '/php/src/';
    foreach (glob("$source{,*/}*.php", GLOB_BRACE) as $path) {
        $classes['cloakroom\\' . strtolower(strtr(substr($path, strlen($source), -4), '/', '\\'))] = $path;
    }
    $fileOf = static fn (string $function): string => (new ReflectionFunction($function))->getFileName();
    return [$classes, array_values(array_unique(array_map($fileOf, get_defined_functions()['user'])))];
}
