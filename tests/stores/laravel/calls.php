<?php

declare(strict_types=1);

/** Makes one call that api.py has drawn. Ids and tokens are random, so the answer tells if they have changed. */
function call(string $name, mixed ...$arguments): mixed
{
    $session = session()->driver();
    $internal = array_flip(['_token', '_previous', '_flash', 'auth', 'noted']);
    $secrets = static fn (): array => ['id' => $session->getId(), 'token' => $session->token()];
    return match ($name) {
        'login' => auth($arguments[0])->loginUsingId($arguments[1])->id,
        'logout', 'logoutCurrentDevice' => auth($arguments[0])->$name(),
        'user' => auth($arguments[0])->id(),
        'all' => (object) array_diff_key($session->all(), $internal),
        'order' => array_keys($session->only($arguments)),
        'remember' => $session->remember($arguments[0], static fn () => $arguments[1]),
        'note' => $session->put('noted', $secrets()),
        'changed' => array_keys(array_diff_assoc($session->get('noted', []), $secrets())),
        'previousUrl' => $session->previousUrl() !== null,
        'restart' => [$session->save(), $session->start()],
        'readByHandler' => [(bool) $id = $session->getId(), $session->save(), stored($id)['a'] ?? null],
        'fail' => throw new RuntimeException('The page has failed'),
        default => method_exists($session, $name) ? $session->$name(...$arguments) : 'not in this version',
    };
}

/** @return array<mixed> */
function stored(string $id): array
{
    return unserialize(session()->getHandler()->read($id));
}
