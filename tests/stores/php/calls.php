<?php

declare(strict_types=1);

/** Makes one call that api.py has drawn. */
function call(string $name, mixed $key = null, mixed $value = null): mixed
{
    if ($name === 'unset') {
        unset($_SESSION[$key]);
        return null;
    }
    return match ($name) {
        'get' => $_SESSION[$key] ?? null,
        'all' => (object) unserialize(serialize($_SESSION)),
        'set' => $_SESSION[$key] = $value,
        'push' => $_SESSION['list'][] = $key,
        'mutate' => [$_SESSION['object'] ??= new stdClass(), $_SESSION['object']->$key = $value][1],
        'share' => $_SESSION['twin'] = $_SESSION['object'],
        'alias' => $_SESSION[$key] = &$_SESSION[$value],
        'cycle' => (bool) $_SESSION[$key] = [$object = new ArrayObject([1]), $object],
        'sort' => krsort($_SESSION),
        'text' => bin2hex((string) session_encode()),
        'record' => record($key, $value),
        'clear' => $_SESSION = [],
        'id' => '<id>' . session_id() . '</id>',
        'regenerate_id' => session_regenerate_id($key),
        'create_id' => str_starts_with(session_create_id('shop-'), 'shop-'),
        'own_id' => [session_destroy(), session_id(session_create_id()), session_start()],
        'write_close', 'abort', 'destroy' => ["session_$name"(), session_status(), session_start()],
        'read_and_close' => [session_commit(), session_start([$name => true]), session_status(), session_start()],
        'encode' => strlen((string) session_encode()),
        'decode' => session_decode(match (ini_get('session.serialize_handler')) {
            'php' => "$key|" . serialize($value),
            'php_serialize' => serialize([$key => $value]),
            'igbinary' => igbinary_serialize([$key => $value]),
        }),
        'gc' => (int) session_gc(),
        'reset' => session_reset(),
        'unset_all' => session_unset(),
        'output' => [print(' '), headers_sent()],
        'at_shutdown' => register_shutdown_function(call(...), 'set', $key, $value),
        'in_destructor' => (bool) $GLOBALS['late'][] = new class ($key, $value) {
            public function __construct(private string $key, private mixed $value)
            {
            }

            public function __destruct()
            {
                $_SESSION[$this->key] = $this->value;
            }
        },
        'fail' => throw new RuntimeException('The page has failed'),
    };
}

/** Returns what another id holds, and stores a value there or destroys it. */
function record(string $id, mixed $value): array
{
    $own = session_id();
    session_write_close();
    session_id($id);
    session_start();
    [$found, $_SESSION['value']] = [$_SESSION, $value];
    $value === null ? session_destroy() : session_write_close();
    session_id($own);
    session_start();
    return $found;
}
