<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Site;
use Cloakroom\Symfony\Bags;

/** @internal Handles the application's direct handler calls, which can address any session and bypass `$_SESSION`. */
final class ById
{
    public function __construct(private readonly Site $site)
    {
    }

    public function exists(string $id): bool
    {
        $session = $this->site->call('GET', $id, ['NODATA', 'NOTOUCH']);
        if ($session !== null) {
            return true;
        }
        return $this->site->oldKeys?->exists($id) ?? false;
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        $fields = $this->site->read($id);
        if ($fields === null || Bags::isDormant($fields, $this->site)) {
            return '';
        }
        $data = Bags::join($fields);
        $format = ini_get('session.serialize_handler');
        // Omit keys that contain `|`. The `php` format uses it as a separator, and would parse the rest as a value.
        $unfit = $format === 'php' ? preg_grep('/\|/', array_keys($data)) : [];
        return Format::serialize(array_diff_key($data, array_flip($unfit)), $format);
    }

    public function write(#[\SensitiveParameter] string $id, string $text): void
    {
        $data = $text === '' ? [] : Format::unserialize($text, ini_get('session.serialize_handler'));
        if ($data === null) {
            throw new \InvalidArgumentException('The data does not have the format of session.serialize_handler');
        }
        $this->site->write($id, Bags::split($data));
    }
}
