<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Ends a request's login, with or without its session. */
final class Logout
{
    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Logs the user out, and keeps the data in an anonymous session.
     *
     * @param array<mixed> $data
     */
    public function removeUser(array $data): void
    {
        $session = $this->session;
        $session->isPassive = false;
        if ($session->mayImpersonate($data)) {
            $session->impersonation()->hasLoggedOut = true;
        }
        if ($session->isUnsavedLogin()) {
            // There was no room for the login's data, so there is none for an anonymous session either.
            $this->destroy($session->id);
            $session->user = '';
            return;
        }
        $session->site->oldKeys?->delete($session->id);
        $session->login()->beforeLogout();
        $session->newLifetime = null;
        $session->updated = [];
        $isSaved = $this->updateAsLogout($session->draft($session->id, '', $data));
        if (!$isSaved) {
            $session->login()->markEnded();
        }
        $session->user = '';
    }

    /** Ends the session, by the rule "a logout ends all ids". The request goes on with a new anonymous session. */
    public function endSession(): void
    {
        $session = $this->session;
        $session->isPassive = false;
        $id = null;
        $hasJustRead = false;
        if ($session->isStored()) {
            $hasJustRead = $session->login()->beforeOwnEnd();
            $id = $session->id;
        } elseif ($session->cookieWasReplaced) {
            // An id that was just replaced still ends its session, unless a login has replaced it.
            $id = $session->cookieId;
        }
        if ($id === null) {
            $session->reset();
            return;
        }
        $hadSession = $this->destroy($id, $hasJustRead);
        $this->explainLogout($id);
        // If nothing has ended, another request may have logged in, and its cookie must stay.
        $session->reset(cookieWasReplaced: !$hadSession);
    }

    /** Ends the request's session, and returns whether there was one. */
    private function destroy(#[\SensitiveParameter] string $id, bool $hasJustRead = false): bool
    {
        $session = $this->session;
        if ($session->unresumedSecret === null) {
            return $session->site->destroy($id, isOwn: true, isInStep: $hasJustRead);
        }
        (new Remembered($session))->forget($session->unresumedSecret);
        return true;
    }

    /** Saves the changes and removes the user, in one command. Returns false if the session has ended. */
    private function updateAsLogout(Record $record): bool
    {
        $session = $this->session;
        $options = ['LOGOUT', ...$session->site->lifetimes($record, '')];
        try {
            $version = $session->write('SET', $options, $record);
            $this->explainLogout($session->id);
            $session->adoptWrite($version, '', $record);
            $session->handle = null;
            $session->seen = $version;
            $session->times = null;
        } catch (StoreException $e) {
            $session->markEndedBy($e);
            if ($e->is('NOSESSION')) {
                // Another request may have renewed the id, and only SESSION.DESTROY still accepts the old id.
                $session->site->destroy($session->id, isOwn: true);
            }
        }
        return $session->state !== State::Ended;
    }

    private function explainLogout(#[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        if ($session->logoutDetail !== null && $session->user !== '') {
            $session->site->users()->explain($id, $session->logoutDetail);
        }
        $session->logoutDetail = null;
    }
}
