<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal Runs a callback at the end of the script, after the destructors of all other objects. */
final class AfterDestructors
{
    private self $successor;

    public function __construct(private readonly \Closure $callback, private readonly bool $last = false)
    {
    }

    /** Defers the callback to a new object, because PHP destroys objects created during shutdown after all others. */
    public function __destruct()
    {
        if ($this->last) {
            ($this->callback)();
        } else {
            $this->successor = new self($this->callback, last: true);
        }
    }
}
