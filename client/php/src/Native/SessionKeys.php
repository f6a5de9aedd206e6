<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\ImpersonatorKey;
use Cloakroom\Internal\Keys;
use Cloakroom\Internal\Update;
use Cloakroom\Symfony\Bags;

/**
 * @internal Maps the keys of an update to `$_SESSION`. In a Symfony session, a key refers to a Symfony attribute unless
 * it exists at the top level of `$_SESSION`.
 */
final class SessionKeys implements Keys
{
    /** @param bool $splitsBags whether the handler stores each of Symfony's attributes in a field of its own */
    public function __construct(
        private readonly string|\Closure $user,
        private readonly ?ImpersonatorKey $impersonator,
        private readonly bool $splitsBags,
    ) {
    }

    /**
     * Reads the option `impersonator`. Throws unless it is a key of its own.
     *
     * @param string|array<mixed> $option
     */
    public static function impersonator(string|array $option, string|\Closure|null $user): ImpersonatorKey
    {
        if ($user === null) {
            throw new \InvalidArgumentException('The option "impersonator" needs the option "user"');
        }
        $key = ImpersonatorKey::of($option);
        if ($key->field === $user && !$key->isNested()) {
            throw new \InvalidArgumentException('The option "impersonator" must name another session key than "user"');
        }
        return $key;
    }

    public function whyRefused(string|int $key): ?string
    {
        $format = ini_get('session.serialize_handler');
        $fits = match ($format) {
            'php' => is_string($key) && !str_contains($key, '|'),
            'php_binary' => is_string($key) && strlen($key) < 128,
            default => true,
        };
        return match (true) {
            !$fits => "the session.serialize_handler \"$format\" cannot store such a name",
            "$key" === $this->impersonator?->field, str_starts_with("$key", '_security_') => self::HOLDS_USER,
            (bool) preg_match('/^(_sf2_|_symfony_flashes)/', "$key") => 'it belongs to Symfony',
            default => null,
        };
    }

    public function field(string|int $key, array $data): string|int
    {
        $hasBags = isset($data[Bags::METADATA]) || isset($data[Bags::ATTRIBUTES]) || Bags::areSplit($data);
        if (!$hasBags || array_key_exists($key, $data)) {
            return $key;
        }
        if (!$this->splitsBags || isset($data[Bags::ATTRIBUTES])) {
            throw Update::storedWhole("Symfony's attributes are one field. SessionHandler splits them");
        }
        return Bags::ATTRIBUTES . "/$key";
    }

    public function login(string $user): array
    {
        return is_string($this->user) ? [$this->user => $user] : [];
    }
}
