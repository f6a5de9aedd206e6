<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;

/** @internal Records the user of a login that was saved without the option `user`, and so as an anonymous session. */
final class Adoption
{
    private const HOOKS = ['__wakeup', '__unserialize', 'unserialize', '__destruct'];

    public function __construct(private readonly Records $records, private readonly Read $read)
    {
    }

    /**
     * Returns the session as it is afterwards. The server ends it if the user is blocked, or was logged out everywhere
     * since it began. After any other refusal, the session goes on anonymously, and its next request tries again.
     */
    public function run(): Read
    {
        $read = $this->read;
        try {
            $user = $this->user();
        } catch (\Throwable) {
            return $read; // A save will report the error.
        }
        if ($user === '') {
            return $read;
        }
        try {
            $this->records->amend($read, ['USER', $user, 'ADOPT', $read->seen, ...$this->meta($user)]);
        } catch (StoreException $e) {
            if ($e->is('ERR', 'NOPERM')) {
                return $read; // The server of 0.7.0 lacks ADOPT.
            }
            error_log("Cloakroom: a session's user is not recorded yet: {$e->getMessage()}");
        }
        return $this->records->find($read->id);
    }

    /**
     * Returns whom the data name. This runs for every visitor, before PHP decodes the session itself. So an object
     * whose class has hooks is decoded only if the option fails without it.
     */
    private function user(): string
    {
        $fields = $this->read->fields;
        preg_match_all('/\b[OC]:\d+:"([^"]+)"/', implode($fields), $found);
        $classes = array_unique($found[1]);
        $quietClasses = array_filter($classes, self::runsNoCode(...));
        $hasFailed = false;
        set_error_handler(static function () use (&$hasFailed): bool {
            return $hasFailed = true;
        });
        try {
            $user = $this->records->userOf([], Fields::data($fields, array_values($quietClasses)));
        } catch (\Throwable) {
            [$user, $hasFailed] = ['', true];
        } finally {
            restore_error_handler();
        }
        return $hasFailed && $quietClasses !== $classes ? $this->records->userOf($fields) : $user;
    }

    private static function runsNoCode(string $class): bool
    {
        return class_exists($class) && ((new \ReflectionClass($class))->isInternal()
            || !array_filter(self::HOOKS, static fn (string $hook): bool => method_exists($class, $hook)));
    }

    /** @return list<string|int> the option META. A page that reads another browser's session describes no device. */
    private function meta(string $user): array
    {
        $target = new Read($this->read->id);
        $isOwn = ($_COOKIE[session_name()] ?? $target->id) === $target->id;
        try {
            if ($this->records->label !== null) {
                (new Owner($this->records, previous: null))
                    ->prepare($target, $user, '', Fields::data($this->read->fields));
            }
            return Connection::pairs('META', $target->meta + ($isOwn ? Users::meta($this->records->meta) : []));
        } catch (\Throwable) {
            return []; // The option "meta" may need $_SESSION, which is still empty.
        }
    }
}
