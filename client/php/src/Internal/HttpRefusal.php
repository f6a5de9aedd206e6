<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Symfony\Component\HttpKernel\Exception\HttpExceptionInterface;

/** @internal A refused login that Laravel and Symfony answer with their page for status 403. */
final class HttpRefusal extends StoreException implements HttpExceptionInterface
{
    public function getStatusCode(): int
    {
        return 403;
    }

    /** @return array<string, string> */
    public function getHeaders(): array
    {
        return [];
    }
}
