<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Device;
use Cloakroom\Internal\Remembered;
use Cloakroom\StoreException;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;

/**
 * @internal Ends the copies of a browser's `remember_me` cookies, while the browser itself stays remembered.
 *
 * The object is created before the other devices end, because a cookie may still be linked to one of them. end() runs
 * with the response, so that no cookie is replaced unless its successor can be sent.
 */
final class CookieCopies
{
    /** @var array<string, RememberCookie> The cookies that the browser keeps, by name. */
    private readonly array $kept;
    /** @var list<string> The names of the cookies whose marks the session has. */
    private readonly array $marked;
    private readonly ?Device $device;

    /** @param string|null $user the identifier of the firewall's user */
    public function __construct(
        private readonly CookieLinks $links,
        private readonly Request $request,
        private readonly ?string $user,
    ) {
        $session = $links->session();
        $devices = $session->site->users()->devices($session->user, $session->id);
        $own = array_filter($devices, static fn (Device $each): bool => $each->current);
        $this->device = reset($own) ?: null;
        $this->marked = $this->device ? RememberCookie::namesAt($this->device) : [];
        $this->kept = array_filter($this->browsersCookies(), $this->isKept(...));
    }

    public function end(): void
    {
        $session = $this->links->session();
        if ($session->user === '' || (!$this->kept && !$this->marked)) {
            return;
        }
        if (array_diff(array_keys($this->kept), $this->links->settings()->names())) {
            error_log(Remembered::UNLINKED_WARNING . ": to end its copies, use autoconfigure and Symfony's handlers");
            return;
        }
        // Symfony may have issued or deleted a cookie since this object was created.
        $cookies = array_intersect_key($this->browsersCookies(), $this->kept);
        $issued = $this->links->sent;
        if ($issued?->isLinked() && $issued->owner === $session->user) {
            $cookies += array_intersect_key($this->browsersCookies(), [$issued->cookieName => 0]);
        }
        $this->links->relinkCookies($cookies);
        foreach (array_diff($this->marked, array_keys($cookies)) as $name) {
            (new RememberCookie($name, ''))->markSession($session);
        }
    }

    /** Finishes an end() that a limit has interrupted. The cookies that it has not relinked end with their copies. */
    public function endWithoutRoom(): void
    {
        $session = $this->links->session();
        try {
            // A quota allows this, because it frees memory.
            foreach (array_diff($this->marked, array_keys($this->links->relinked)) as $name) {
                (new RememberCookie($name, ''))->markSession($session);
            }
        } catch (StoreException $e) {
            $e->throwUnless('OOM', 'QUOTA', 'NOSESSION', StoreException::DISK_FULL);
            $this->endWithoutMarks();
            return;
        }
        if (!$this->links->relinked) {
            (new Remembered($session))->endSecret();
        }
    }

    /** Replaces only the secret. Where RememberCookie::hasLostSecret() would not notice that, ends the cookies. */
    private function endWithoutMarks(): void
    {
        $session = $this->links->session();
        $server = new Remembered($session);
        $linked = array_filter($this->kept, static fn (RememberCookie $each): bool => $each->isLinked());
        if (RememberCookie::hasSeveralAt($this->device) || in_array('', array_column($linked, 'secret'), true)) {
            $this->endCookiesByHandle();
            return;
        }
        $server->endSecret();
        try {
            foreach (array_intersect_key($this->browsersCookies(), $linked) as $name => $cookie) {
                $secret = $server->issue($cookie->expires() - time());
                if ($secret !== null) {
                    $this->links->relinked[$name] = $cookie->withSecret($secret);
                }
            }
        } catch (StoreException $e) {
            $e->throwUnless('OOM', 'QUOTA', 'NOSESSION', StoreException::DISK_FULL);
        }
    }

    /** Ends the browser's cookies with their copies, and keeps its session. SESSION.UPDATE needs no memory for that. */
    private function endCookiesByHandle(): void
    {
        $session = $this->links->session();
        $users = $session->site->users();
        $emptyMarks = RememberCookie::emptyMarks($this->marked);
        try {
            $users->update($session->user, ['HANDLE', $this->device->handle, ...$emptyMarks]);
        } catch (StoreException $e) {
            // The account lacks that command, or the server has no room, so only the device's end stops the copies.
            $e->throwUnless('NOPERM', 'OOM', StoreException::DISK_FULL);
            $users->revoke($session->user, ['HANDLE', 1, $this->device->handle], 'remember cookie ended');
            return;
        }
        (new Remembered($session))->endSecret();
    }

    /** @return array<string, RememberCookie> the cookies that the browser will have after this response, by name */
    private function browsersCookies(): array
    {
        $cookies = $this->links->received;
        foreach ($this->links->settings()->names() as $name) {
            $value = $this->request->cookies->all()[$name] ?? null;
            if (is_string($value) && !in_array($name, $this->links->decrypted, true)) {
                $cookies[$name] ??= new RememberCookie($name, $value);
            }
        }
        $set = $this->request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
        if ($set === null) {
            return $cookies;
        }
        $name = $set->getName();
        $sent = $this->links->sent;
        if (!$set->getValue()) {
            unset($cookies[$name]);
        } elseif ($sent !== null) {
            $cookies[$name] = $sent->withValue($set->getValue());
        }
        return $cookies;
    }

    private function isKept(RememberCookie $cookie): bool
    {
        // A link vouches for a cookie after a revocation, so no cookie of another user may get one.
        $isUsers = $this->user !== null && $cookie->user() === $this->user;
        if (!$cookie->isLinked()) {
            return $isUsers;
        }
        $session = $this->links->session();
        if ($cookie->owner !== $session->user) {
            return false;
        }
        // If the same request was sent twice, the first may just have replaced the mark.
        $mayBeDuplicate = $isUsers && in_array($cookie->cookieName, $this->marked, true);
        return $mayBeDuplicate || $cookie->handles($session->site);
    }
}
