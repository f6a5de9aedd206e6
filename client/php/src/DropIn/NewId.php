<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\StoreException;

/** @internal The three ways in which a login reaches the id that session_regenerate_id() has chosen. */
final class NewId
{
    private readonly Saves $saves;

    public function __construct(private readonly RequestState $request, private readonly Records $records)
    {
        $this->saves = $request->saves();
    }

    /**
     * Continues the user's session under a new id, unless another request has renewed or ended it first. Returns false
     * if the old id keeps the login, as at full memory.
     */
    public function supersede(#[\SensitiveParameter] string $id): bool
    {
        $old = $this->request->login;
        assert($old !== null);
        $renewals = $this->records->renewals();
        (new Owner($this->records, $old))->beforeDestroy();
        $record = $this->request->isLost($old) || $old->link !== null ? null : $renewals->begin($old, $id);
        if ($record === null) {
            $isLost = $this->request->isLost($old);
            if ($isLost) {
                $this->request->markLost($old);
            }
            return $isLost || $old->link !== null;
        }
        $this->request->forget($old->id);
        $this->request->destroyed = $old;
        $sent = $old->merged($old->fields);
        $copy = $this->copyLogin($id);
        if ($copy === null) {
            $this->records->destroy($old->id);
        } elseif ($renewals->finish($record, $copy)) {
            $this->saves->applyConcurrentChanges($old, new Read($id, $copy->handle, $copy->user, $sent), $old->fields);
            $copy->updated = $old->updated;
        } else {
            $this->request->destroy($id);
            $this->request->markLost($old);
            $this->request->login = $old;
        }
        return true;
    }

    /**
     * Saves the session under its new id right after session_regenerate_id() has left the old one. PHP would only
     * save it on close, so an update of all the user's sessions could miss it. Returns the copy, if it was stored.
     */
    public function copyLogin(#[\SensitiveParameter] string $id): ?Read
    {
        $previous = $this->request->login;
        assert($previous !== null);
        $user = $previous->user;
        $owner = new Owner($this->records, $previous);
        [$sessionUser, $customer] = $owner->of($_SESSION ?? []);
        if ($sessionUser !== $user) {
            return null;
        }
        $undoesLogout = $this->saves->continuesEndedLogin($id, $user, $previous->fields);
        if ($undoesLogout) {
            return null;
        }
        $target = new Read($id);
        $owner->prepare($target, $user, $customer, $_SESSION);
        $options = $target->changesTo($previous->merged($previous->fields));
        try {
            $handle = $this->records->saveAs($user, $this->request->startOf($previous), $target, $options);
        } catch (StoreException $e) {
            if ($e->isLostReply()) {
                throw $e;
            }
            // Ignore a rejected login here, because the later write reports it.
            return null;
        }
        if ($handle === null) {
            return null;
        }
        $copy = new Read($id, $handle, $user, $previous->fields);
        $copy->actingAs = $customer;
        $copy->text = null;
        $copy->seen = Read::FIRST_VERSION;
        $copy->updated = $previous->updated;
        $this->request->remember($copy, isNew: true);
        $this->request->copy = $copy;
        $this->saves->explainDestroyed($user);
        return $copy;
    }

    /**
     * Moves a session to the id that session_regenerate_id() has chosen, so that it keeps its device and timeouts. If
     * the server refuses, this destroys the session as PHP has asked, and returns false.
     */
    public function move(Read $old, #[\SensitiveParameter] string $id): bool
    {
        $isMoved = $this->records->rotate($old->id, $id);
        if (!$isMoved) {
            $this->request->destroy($old->id, nextUser: $old->user);
            return false;
        }
        $this->request->forget($old->id);
        $moved = new Read($id, $old->handle, $old->user, $old->fields);
        [$moved->text, $moved->seen, $moved->updated] = [null, $old->seen, $old->updated];
        $this->request->remember($moved, isNew: false);
        return true;
    }
}
