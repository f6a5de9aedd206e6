<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Session;
use Cloakroom\Internal\Users;
use Illuminate\Contracts\Auth\Authenticatable;

/**
 * @internal What Laravel adds to an impersonation: a guard's login can enter it, leave it, or end it with a password.
 */
final class Impersonation
{
    /** The key with a digest of the employee's password hash. AuthenticateSession checks only the customer's. */
    private const PASSWORD = '_cloakroom_password';

    /** Whether the guard's pending login is a real one, which ends the impersonation. */
    public bool $isOver = false;
    /** Whether the request has entered or left an impersonation, and has not logged in or out since. */
    public bool $hasSwitched = false;

    /** @var array<string, ?Authenticatable> The customers of guards that are logging out, by guard. */
    private array $hiddenUsers = [];

    public function __construct(private readonly Session $session, private readonly Guards $guards)
    {
    }

    /**
     * Prepares the attributes for the guard that owns the session, which is about to set its key.
     *
     * @param array<mixed> $attributes
     * @param bool $hasPassword whether the guard has checked this user's password
     * @return array<mixed>
     */
    public function beforeOwnersLogin(array $attributes, bool $hasPassword): array
    {
        $key = $this->guards->impersonatorKey;
        $this->isOver = $hasPassword;
        if ($hasPassword) {
            $this->session->impersonation()->expectPasswordLogin();
            $attributes = $key->removeFrom($attributes);
        }
        $this->session->outlastsKey = $key->isIn($attributes);
        return $attributes;
    }

    /**
     * Returns the attributes with the digest of the employee's password if they enter an impersonation, and without it
     * if they have none.
     *
     * @param array<mixed> $attributes
     * @return array<mixed>
     */
    public function withPasswordDigest(array $attributes): array
    {
        $session = $this->session;
        $hash = "password_hash_{$this->guards->owner}";
        $hasHash = isset($attributes[$hash]) || isset($session->fields()[$hash]);
        if ($session->customerIn($attributes) === '') {
            unset($attributes[self::PASSWORD]);
        } elseif ($session->record->actingAs === '' && $hasHash) {
            $attributes[self::PASSWORD] = $this->passwordDigest($session->userOf($attributes));
        }
        return $attributes;
    }

    /**
     * Keeps a logout on the customer's pages from changing her remember token, which would end her cookies on all her
     * devices. A guard changes the token only if it still has its user, so she is hidden until afterGuardLogout().
     */
    public function beforeGuardLogout(string $key, mixed $user): void
    {
        if (preg_match(Guards::KEY, $key, $match) && (string) $user === $this->session->record->actingAs) {
            $this->hiddenUsers[$match[1]] = self::exchangeUser($match[1], null);
        }
    }

    /** Shows the customer to the application's listeners of the logout, as the guard would. */
    public function afterGuardLogout(string $guard): void
    {
        if (isset($this->hiddenUsers[$guard])) {
            self::exchangeUser($guard, $this->hiddenUsers[$guard]);
            unset($this->hiddenUsers[$guard]);
        }
    }

    /**
     * Whether the attributes enter, continue or leave an impersonation, so that a guard's login is none for the server.
     *
     * @param array<mixed> $attributes
     */
    public function covers(array $attributes): bool
    {
        $session = $this->session;
        return !$this->isOver
            && $session->userOf($attributes) === $session->user
            && ($session->record->actingAs !== '' || $session->customerIn($attributes) !== '');
    }

    /**
     * Stores the data under a new id. Throws NOSESSION if the session has ended.
     *
     * @param array<mixed> $data
     */
    public function store(array $data, #[\SensitiveParameter] ?string $id): void
    {
        $session = $this->session;
        $isSwitch = $session->impersonation()->isChangedBy($data);
        $id ??= $session->login()->derivedId($session->user) ?? $session->makeId($session->user);
        $session->impersonation()->store($data, $id);
        $this->hasSwitched = $this->hasSwitched || $isSwitch;
    }

    /**
     * Ends the session if the employee's password has changed, as AuthenticateSession does on his other devices.
     * Returns whether it has.
     *
     * @param array<mixed> $attributes
     */
    public function logOutIfPasswordChanged(array $attributes): bool
    {
        $known = $attributes[self::PASSWORD] ?? null;
        $employee = $this->session->user;
        if ($known === null || $employee === '' || $known === $this->passwordDigest($employee)) {
            return false;
        }
        $this->session->logoutDetail = Users::PASSWORD_CHANGED;
        $this->session->logout()->endSession();
        return true;
    }

    /**
     * Takes remember cookies off the response's queue, so that none is lost or gained. A guard deletes the employee's
     * when he enters, lab404 sets it again without its end when he leaves, and a password change issues the customer's.
     *
     * @param array<mixed> $attributes
     */
    public function keepRememberCookies(array $attributes): void
    {
        if ($this->session->userOf($attributes) !== $this->session->user) {
            // The request has gone on to log out.
            return;
        }
        $customer = $this->session->record->actingAs;
        foreach (Recaller::queued() as $name => $cookie) {
            $isCustomers = $cookie?->user === $customer && $cookie->secret === null;
            if ($this->hasSwitched || $isCustomers) {
                cookie()->unqueue($name);
            }
        }
    }

    /** Sets a guard's user without an event, and returns the previous one. */
    private static function exchangeUser(string $name, ?Authenticatable $user): ?Authenticatable
    {
        $exchange = function () use ($user): ?Authenticatable {
            [$previous, $this->user] = [$this->user, $user];
            return $previous;
        };
        $guard = Recaller::guardNamed($name);
        return $guard === null ? null : $exchange->call($guard);
    }

    private function passwordDigest(string $user): string
    {
        return hash('sha256', (string) $this->guards->find($user)?->getAuthPassword());
    }
}
