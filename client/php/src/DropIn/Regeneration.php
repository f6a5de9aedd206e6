<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Native\Cookie;

/**
 * @internal Follows a request's calls of session_regenerate_id(). PHP first writes or destroys the old id, which are
 * keep() and delete() here, and then reads the new one, which is enter().
 *
 * If another request has renewed or ended the login first, the new id is *unissued*. It gets no session, and its cookie
 * is withdrawn, so that the browser keeps the cookie of that other request, whichever response arrives last. So it is
 * if the server has no room for the new id of session_regenerate_id(false).
 */
final class Regeneration
{
    /** The session that enters or leaves an impersonation, until PHP tells its new id. */
    private ?Read $switching = null;
    /** The session whose id gets a grace period, until PHP tells its new id. */
    private ?Read $kept = null;
    /** Whether the page has destroyed a user's id to renew it, until PHP tells the new id. */
    private bool $hasDeleted = false;
    private ?string $unissuedId = null;
    /** The login that `$unissuedId` was meant to continue. */
    private ?Read $late = null;
    /** The id that still has the login, because the server has refused its renewal. */
    private ?string $unrenewedId = null;
    private Cookie $cookie;

    public function __construct(private readonly RequestState $request, private readonly Records $records)
    {
    }

    /** Handles the old id of session_regenerate_id(false). Returns whether `$text` may be written under it. */
    public function keep(#[\SensitiveParameter] string $id, string $text): bool
    {
        $read = $this->request->readOf($id);
        $data = Fields::isOpaque(Fields::ofText($text)) ? [] : $_SESSION ?? [];
        $owner = new Owner($this->records, $read);
        [$user] = $owner->of($data);
        if ($read === null || $user === '') {
            return true;
        }
        if ($read->user === '') {
            // At a login, the old id gains neither the user nor what the page has stored with her.
            return $user === $this->records->userOf($read->fields);
        }
        if ($user !== $read->user || $read->isRevoked || $this->request->endsOldId || $owner->isSwitch($data)) {
            $this->delete($id);
            return false;
        }
        $this->kept = $read;
        return true;
    }

    /** Handles the old id of session_regenerate_id(true). */
    public function delete(#[\SensitiveParameter] string $id): void
    {
        $read = $this->request->readOf($id);
        $owner = new Owner($this->records, $read);
        if ($owner->isSwitch($_SESSION ?? []) && $read->link === null) {
            $this->switching = $read;
            return;
        }
        $user = (string) $read?->user === '' ? '' : $owner->of($_SESSION ?? [])[0];
        $this->hasDeleted = $user !== '' && $user === $read->user && !$read->isRevoked && !$this->request->endsOldId;
        $this->request->destroy($id, nextUser: $user);
    }

    /** Stores a user's session under the new id, before PHP would. */
    public function enter(#[\SensitiveParameter] string $id): void
    {
        [$switching, $kept, $hasDeleted] = [$this->switching, $this->kept, $this->hasDeleted];
        [$this->switching, $this->kept, $this->hasDeleted] = [null, null, false];
        $request = $this->request;
        $old = $request->login;
        $newId = new NewId($request, $this->records);
        if ($old === null || ($switching !== null && $newId->move($switching, $id))) {
            return;
        }
        if ($kept !== null) {
            $this->unrenewedId = $newId->supersede($id) ? null : $old->id;
        } elseif ($request->hasDestroyedLogin()) {
            $copy = $newId->copyLogin($id);
            if ($copy !== null && $hasDeleted) {
                $this->records->renewals()->linkDestroyed($old, $copy);
            }
        }
        if ($request->login === $old && ($request->hasLost($old) || $this->keepsOldId($old))) {
            $this->withhold($id, $old);
        }
    }

    /** Returns the id that stands for `$id`. A request may go on under its old id. */
    public function resolve(#[\SensitiveParameter] string $id): string
    {
        return $id === $this->unissuedId && $this->keepsOldId($this->late) ? $this->late->id : $id;
    }

    /** Prepares a write. If the page has logged out or in since its late renewal, the new id is issued after all. */
    public function beforeWrite(#[\SensitiveParameter] string $id): void
    {
        if ($id === $this->unissuedId && !$this->continuesLogin()) {
            $this->logOut($id);
            $this->issue();
        }
        $this->withdrawCookie();
    }

    /** Passes a logout under the unissued id on to the login that this id was meant to continue. */
    public function logOut(#[\SensitiveParameter] string $id): void
    {
        if ($id !== $this->unissuedId) {
            return;
        }
        if ($this->keepsOldId($this->late)) {
            $this->request->destroy($this->late->id);
        } else {
            $this->records->renewals()->endSuccessor($this->late->id);
        }
    }

    /** Lets the response set the new id, because the request begins another session. */
    public function issue(): void
    {
        $this->unissuedId = null;
    }

    /** Lets the response set the new id if it was withheld from this login. */
    public function issueFor(Read $login): void
    {
        if ($login === $this->late) {
            $this->issue();
        }
    }

    private function withhold(#[\SensitiveParameter] string $id, Read $late): void
    {
        $this->unissuedId = $id;
        $this->late = $late;
        $this->cookie = new Cookie();
        if ($this->cookie->canSend()) {
            // PHP adds the cookie after the handler's last call from session_regenerate_id().
            header_register_callback($this->withdrawCookie(...));
        }
    }

    private function withdrawCookie(): void
    {
        $isSet = $this->unissuedId !== null && $this->cookie->inResponse()[0] === $this->unissuedId;
        if ($isSet && $this->continuesLogin()) {
            $this->cookie->withdraw();
        }
    }

    /** A request whose login has ended cannot log in as another user either. */
    private function continuesLogin(): bool
    {
        [$user] = (new Owner($this->records, $this->late))->of($_SESSION ?? []);
        return $this->keepsOldId($this->late) ? $user === $this->late->user : $user !== '';
    }

    /** Whether the request goes on under the old id, because that is superseded or could not be renewed. */
    private function keepsOldId(Read $read): bool
    {
        $now = $this->request->readOf($read->id);
        return $now !== null && ($now->link !== null || $now->id === $this->unrenewedId);
    }
}
