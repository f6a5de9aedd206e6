<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Device;
use Cloakroom\Internal\ImpersonatorKey;
use Cloakroom\Internal\Text;

/**
 * @internal Decides whose session a save belongs in, and which metadata says more about that user.
 *
 * The owner is the user in the data, except during an impersonation. The key of the option `impersonator` never logs
 * anybody in: it counts only for an employee whose session the request has read.
 */
final class Owner
{
    private readonly ?ImpersonatorKey $key;

    /** @param Read|null $previous the stored session that the save changes or copies */
    public function __construct(private readonly Records $records, private readonly ?Read $previous)
    {
        $this->key = $records->impersonator;
    }

    /**
     * Returns the owner, and whom he acts as or an empty string.
     *
     * @param array<mixed> $data
     * @return array{string, string}
     */
    public function of(array $data): array
    {
        $shown = $this->records->userOf([], $data);
        $owner = (string) $this->previous?->user;
        if ($shown === '' || $owner === '' || $shown === $owner) {
            return [$shown, ''];
        }
        if ($shown === $this->actingAs() && $this->key->hasValueForFunction($data)) {
            return [$owner, $shown];
        }
        $employee = $this->employeeIn($data);
        // A nested impersonation stays the first employee's, whomever the key names now.
        $isKept = $employee !== '' && ($employee === $owner || $this->actingAs() !== '');
        return $isKept ? [$owner, $shown] : [$shown, ''];
    }

    /**
     * Whether the data enters or leaves an impersonation in the previous session, or changes the customer.
     *
     * @param array<mixed> $data
     */
    public function isSwitch(array $data): bool
    {
        if ($this->key === null || (string) $this->previous?->user === '') {
            return false;
        }
        [$owner, $customer] = $this->of($data);
        return $owner === $this->previous->user && $customer !== $this->actingAs();
    }

    /** Returns whom the user of the previous session impersonates, or an empty string. */
    public function actingAs(): string
    {
        $read = $this->previous;
        if ($this->key === null || $read === null || $read->user === '') {
            return '';
        }
        if ($read->actingAs === null) {
            $shown = $this->key->isInFields($read->fields) ? $this->records->userOf($read->fields) : '';
            $read->actingAs = $shown === $read->user ? '' : $shown;
        }
        return $read->actingAs;
    }

    /**
     * Returns the fields to store. A logout ends the way back, and that always leads to the first employee.
     *
     * @param array<string> $fields
     * @return array<string>
     */
    public function fields(array $fields, string $owner, string $customer): array
    {
        $key = $this->key;
        if (!$key?->isInFields($fields)) {
            return $fields;
        }
        if ($owner === '' && (string) $this->previous?->user !== '') {
            return $key->copyInto($fields, []);
        }
        $first = $customer !== '' && $this->actingAs() !== '' ? $this->previous->fields : [];
        $hasChanged = isset($first[$key->field]) && $first[$key->field] !== $fields[$key->field];
        $isLost = $hasChanged && $key->isInFields($first) && !$this->names($owner, $fields);
        return $isLost ? $key->copyInto($fields, $first) : $fields;
    }

    /**
     * Sets the metadata and the login time with which `$target` is saved.
     *
     * @param array<mixed> $data
     */
    public function prepare(Read $target, string $owner, string $customer, array $data): void
    {
        $isSameOwner = $owner === $this->previous?->user;
        $isSameSession = $target === $this->previous;
        $before = $isSameOwner ? $this->actingAs() : '';
        $target->meta = [];
        // A new session that continues an impersonation must say so, and so must one that has left it.
        if ($customer !== $before || ($customer !== '' && !$isSameSession)) {
            $target->meta['acting_as'] = $customer;
        }
        if ($isSameOwner && $isSameSession) {
            return;
        }
        $label = $this->label($owner, $customer, $data);
        if ($label !== '') {
            $target->meta['user_label'] = $label;
        }
        $target->authAt = $isSameOwner ? null : $this->timeOfReturn($owner);
    }

    /** Reads what a later copy needs from the previous session, which is about to be destroyed. */
    public function beforeDestroy(): void
    {
        if ($this->records->label !== null || $this->hasUnrecordedKey()) {
            $this->device();
        }
    }

    /** @param array<mixed> $data */
    private function label(string $owner, string $customer, array $data): string
    {
        $option = $this->records->label;
        if ($option === null || $owner === '') {
            return '';
        }
        $kept = $owner === $this->previous?->user ? $this->device()->meta['user_label'] ?? '' : '';
        if ($kept !== '' || $customer !== '') {
            return $kept;
        }
        $find = static fn (): mixed => is_string($option) ? $data[$option] ?? null : $option($data);
        return Text::label($find, error_log(...));
    }

    /**
     * An impersonation without `acting_as`, as after a migration, is the customer's session, which the employee's
     * revocation has missed. His return from it is therefore as old as that session.
     */
    private function timeOfReturn(string $owner): ?int
    {
        $isReturn = $owner !== '' && $this->hasUnrecordedKey()
            && $owner === $this->employeeIn($this->key->decode($this->previous->fields));
        return $isReturn ? $this->device()?->created : null;
    }

    private function hasUnrecordedKey(): bool
    {
        return $this->key?->isInFields($this->previous->fields ?? []) && $this->actingAs() === '';
    }

    /** @param array<string> $fields */
    private function names(string $employee, array $fields): bool
    {
        try {
            return $this->employeeIn($this->key->decode($fields)) === $employee;
        } catch (\UnexpectedValueException) {
            return false;
        }
    }

    private function device(): ?Device
    {
        $read = $this->previous;
        return $read->device
            ??= array_column($this->records->users()->devices($read->user), null, 'handle')[$read->handle] ?? null;
    }

    /** @param array<mixed> $data */
    private function employeeIn(array $data): string
    {
        return Records::idOf($this->key?->employeeIn($data), 'impersonator');
    }
}
