<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal Upholds the rule "an impersonated session stays the impersonator's".
 *
 * The session's user is the employee, and Record::$actingAs is the customer. The data names both in one of two ways:
 *
 * - Site::userOf() finds the customer, and the key Site::$impersonatorKey holds the employee.
 * - Site::userOf() finds the employee, and Site::$customer the customer, as in Symfony's token.
 *
 * The key never logs anybody in: it counts only for an employee whose session the request has read.
 */
final class Impersonation
{
    /** Precedes the field that has the key, so that only an impersonated session can decode the way back. */
    private const HIDDEN = '#';

    /** Whether the request has removed the session's user, which ends the way back too. */
    public bool $hasLoggedOut = false;

    private readonly Site $site;
    /** @var array{array<string>, int}|null The fields and login time of a session with the key, but no `acting_as`. */
    private ?array $unrecorded = null;

    public function __construct(private readonly Session $session)
    {
        $this->site = $session->site;
        $isOrdinary = $session->user !== '' && $session->record->actingAs === '' && $session->times !== null;
        if ($isOrdinary && $this->site->impersonatorKey?->isInFields($session->fields(), $this->site->codec)) {
            $this->unrecorded = [$session->fields(), $session->times['auth_at']];
        }
    }

    /**
     * Returns whose session the data belongs in.
     *
     * @param array<mixed> $data
     */
    public function ownerOf(array $data): string
    {
        $session = $this->session;
        $shown = $this->site->userOf($data);
        // The page may have ended his session before it set the key. He then gets a new one.
        $known = [$session->user, $session->userRead, $session->firstLogin?->userRead];
        if ($shown === '' || !array_diff($known, ['', $shown])) {
            return $shown;
        }
        $actingAs = $session->user === '' ? '' : $session->record->actingAs;
        $goesOn = $session->outlastsKey || $this->site->impersonatorKey?->hasValueForFunction($data);
        if ($shown === $actingAs && $goesOn) {
            return $session->user;
        }
        $employee = $this->employeeIn($data);
        // A nested impersonation stays the first employee's, whomever the key names now.
        if ($actingAs !== '' && $employee !== '') {
            return $session->user;
        }
        return $employee !== '' && in_array($employee, $known, true) ? $employee : $shown;
    }

    /**
     * Whether the data certainly belongs in this session.
     *
     * @param array<mixed> $data
     */
    public function isOwn(array $data): bool
    {
        try {
            return $this->ownerOf($data) === $this->session->user;
        } catch (\UnexpectedValueException) {
            return false;
        }
    }

    /**
     * Returns whom `$owner` acts as, or an empty string.
     *
     * @param array<mixed> $data
     */
    public function customerOf(string $owner, array $data): string
    {
        try {
            $shown = $owner === '' ? '' : $this->site->userOf($data);
        } catch (\UnexpectedValueException) {
            $shown = '';
        }
        if ($shown === $owner) {
            return (string) $this->site->customer?->__invoke($data);
        }
        // A page that lacks the user's class cannot read her id, and changes nothing.
        return $shown === '' ? $this->session->record->actingAs : $shown;
    }

    /**
     * Whether the data enters or leaves an impersonation, or changes the customer.
     *
     * @param array<mixed> $data
     */
    public function isChangedBy(array $data): bool
    {
        return $this->customerOf($this->session->user, $data) !== $this->session->record->actingAs;
    }

    /**
     * Stores the data under a new id, without a grace period and without a login. Throws NOSESSION if the session has
     * ended or already has a newer id.
     *
     * @param array<mixed> $data
     */
    public function store(array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        if (!$session->isStored()) {
            $session->id = $id;
            return;
        }
        $login = $session->login();
        $isStored = $session->state !== State::Ended && (
            $session->renewal()->replaceAtOnce($data, $id, $login->isDerived($id))
            || $login->joinDuplicate($session->user, $data, $id)
        );
        if (!$isStored) {
            $session->state = State::Ended;
            throw Session::ended();
        }
    }

    /**
     * Returns the time from which a revocation refuses a login of `$user`, if that is his return from an impersonation
     * that is stored as the customer's session, as after a migration. His revocation has missed such a session.
     */
    public function timeOfReturn(string $user): ?int
    {
        if ($this->unrecorded === null || $user === $this->session->userRead) {
            return null;
        }
        [$fields, $authAt] = $this->unrecorded;
        $employee = $this->employeeIn($this->site->impersonatorKey->decode($fields, $this->site->codec));
        return $employee === $user ? $authAt : null;
    }

    /** Records that the coming login has checked its user's password. */
    public function expectPasswordLogin(): void
    {
        $this->unrecorded = null;
    }

    /**
     * Returns the fields in the form in which they are stored.
     *
     * @param array<string> $fields
     * @param array<mixed> $data the same in decoded form
     * @return array<string>
     */
    public function hide(array $fields, array $data, string $owner, string $customer): array
    {
        $key = $this->site->impersonatorKey;
        if (!$key?->isIn($data)) {
            return $fields;
        }
        $codec = $this->site->codec;
        if ($customer === '') {
            return $this->hasLoggedOut ? $key->copyInto($fields, [], $codec) : $fields;
        }
        if ($owner === '') {
            return $fields;
        }
        // The way back always leads to the first employee.
        $first = $this->session->record->actingAs === '' ? [] : $this->reveal();
        $hasChanged = isset($first[$key->field]) && $first[$key->field] !== $fields[$key->field];
        if ($hasChanged && $key->isInFields($first, $codec) && !$this->names($owner, $data)) {
            $fields = $key->copyInto($fields, $first, $codec);
        }
        if (isset($fields[$key->field])) {
            $fields[$key->field] = self::HIDDEN . $fields[$key->field];
        }
        return $fields;
    }

    /** @return array<string> the fields of an impersonated session, with the key in its usual form */
    public function reveal(): array
    {
        $fields = $this->session->fields();
        $key = $this->site->impersonatorKey?->field;
        if ($key !== null && $this->session->user !== '' && str_starts_with($fields[$key] ?? '', self::HIDDEN)) {
            $fields[$key] = substr($fields[$key], strlen(self::HIDDEN));
        }
        return $fields;
    }

    /** @param array<mixed> $data */
    private function names(string $employee, array $data): bool
    {
        try {
            return $this->employeeIn($data) === $employee;
        } catch (\Exception) {
            return false;
        }
    }

    /** @param array<mixed> $data */
    private function employeeIn(array $data): string
    {
        try {
            return Site::idOf($this->site->impersonatorKey?->employeeIn($data), 'impersonator');
        } catch (\Exception $error) {
            // An object's __get() can throw too, as that of Laravel's collections does.
            return $this->site->hasDefaultKey ? '' : throw $error;
        }
    }
}
