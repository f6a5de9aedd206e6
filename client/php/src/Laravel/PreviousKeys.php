<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Illuminate\Contracts\Encryption\DecryptException;
use Illuminate\Encryption\Encrypter;
use Illuminate\Http\Request;

/**
 * @internal Finds and replaces what is encrypted with one of `app.previous_keys`.
 *
 * The driver `redis` encrypts the whole session and its cookie anew in every request. This store sends only changes.
 */
final class PreviousKeys
{
    /** The request attribute that is set while the browser's session cookie needs a previous key. */
    public const OUTDATED_COOKIE = '_cloakroom_outdated_cookie';

    /** Checks the session cookie, which the route's middleware has yet to decrypt. */
    public static function checkCookie(Request $request): void
    {
        $cookie = $request->cookies->all()[(string) config('session.cookie')] ?? null;
        if (is_string($cookie) && self::areNeededFor($cookie)) {
            $request->attributes->set(self::OUTDATED_COOKIE, true);
        }
    }

    /** @return array<string> the decrypted fields that needed a previous key when the session was read */
    public static function outdatedFields(Session $session): array
    {
        $codec = $session->site->codec;
        return $codec->encrypt ? $codec->decrypted(array_filter($session->record->raw, self::areNeededFor(...))) : [];
    }

    /**
     * Reads the session again, and stores its outdated fields with the current key. If another request changes one of
     * them in between, all are left to that request or the next.
     */
    public static function reencrypt(Session $session): void
    {
        $site = $session->site;
        $latest = $site->current($session->id, $session->user);
        $fields = $latest === null ? [] : self::outdatedFields($latest);
        if (!$fields) {
            return;
        }
        $condition = ['SINCE', $latest->version, 'UNCHANGED', count($fields), ...array_keys($fields)];
        $options = [...$condition, ...Changes::options($fields, $site->codec)];
        try {
            $site->call('SET', $session->id, [...$options, 'SEEN', $latest->version]);
            $session->version++;
        } catch (StoreException $e) {
            if (!$e->is('NOSESSION', 'VERCONFLICT', StoreException::DISK_FULL)) {
                throw $e;
            }
        }
    }

    /** Whether `$payload` will be unreadable once the application has dropped its previous keys. */
    private static function areNeededFor(#[\SensitiveParameter] string $payload): bool
    {
        if (!config('app.previous_keys')) {
            return false;
        }
        $current = self::currentKeyAlone();
        if ($current === null || self::decrypts($current, $payload)) {
            return false;
        }
        // An application's own encrypter may not use `app.key`. Encrypting again would then never help.
        $encrypter = app('encrypter');
        return self::decrypts($encrypter, $payload) && self::decrypts($current, $encrypter->encrypt('', false));
    }

    private static function currentKeyAlone(): ?Encrypter
    {
        $key = (string) config('app.key');
        if (str_starts_with($key, 'base64:')) {
            $key = base64_decode(substr($key, strlen('base64:')));
        }
        $cipher = (string) config('app.cipher');
        return Encrypter::supported($key, $cipher) ? new Encrypter($key, $cipher) : null;
    }

    private static function decrypts(object $encrypter, #[\SensitiveParameter] string $payload): bool
    {
        try {
            $encrypter->decrypt($payload, false);
            return true;
        } catch (DecryptException) {
            return false;
        }
    }
}
