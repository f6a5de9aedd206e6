<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Native\Request;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\HttpFoundation\Session\Storage\NativeSessionStorage;
use Symfony\Component\HttpFoundation\Session\Storage\Proxy\SessionHandlerProxy;

// phpcs:disable PSR1.Classes.ClassDeclaration.MultipleClasses
if (class_exists(SessionHandlerProxy::class)) {
    /**
     * @internal Lets the handler generate session ids under Symfony.
     *
     * Unless a handler extends SessionHandlerProxy, Symfony wraps it in a proxy that hides create_sid(). Symfony also
     * stores the user only after renewing the id, so the id may change again during the save, to one in the user's
     * cluster slot. Symfony takes the cookie's value from getId().
     */
    abstract class HandlerBase extends SessionHandlerProxy
    {
        public function __construct()
        {
            parent::__construct($this);
            $isInUse = class_exists(FrameworkBundle::class, false) || class_exists(NativeSessionStorage::class, false);
            if ($isInUse && session_status() === PHP_SESSION_NONE && !headers_sent()) {
                self::setCookieDefaults();
            }
        }

        public function getId(): string
        {
            if (!$this->isOnLongPath()) {
                return session_id();
            }
            $request = $this->request();
            $state = $request->state;
            if ($state?->phpId !== session_id()) {
                return session_id();
            }
            // After the save, Symfony sets the cookie unless it already has this id.
            if (!$state->open && $state->session->cookieId !== null && $state->leavesCookie()) {
                return $state->session->cookieId;
            }
            $id = $state->session->isStored() ? $state->id() : $state->phpId;
            // Skip three stack frames (this method, the storage and the session) to find the caller.
            $caller = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 4)[3]['class'] ?? '';
            if (!str_starts_with($caller, 'Symfony\\Component\\')) {
                $state->shownId = $id;
            }
            if ($id !== $state->phpId && !$this->isActive() && !headers_sent()) {
                $state->phpId = $id;
                session_id($id);
                $request->states[$id] = $state;
            }
            return $id;
        }

        public function setId(#[\SensitiveParameter] mixed $id): void
        {
            parent::setId($id);
            $this->forgetState();
        }

        abstract protected function request(): Request;

        abstract protected function isOnLongPath(): bool;

        /** Detaches the handler from the session that was started last. */
        abstract protected function forgetState(): void;

        /** Sets safe cookie defaults. Symfony applies the application's options afterwards. */
        private static function setCookieDefaults(): void
        {
            // Accept forwarding headers from any client, because forging one only marks the sender's own cookie as
            // Secure.
            $isHttps = !in_array(strtolower($_SERVER['HTTPS'] ?? ''), ['', 'off'], true)
                || preg_match('/^https\b/i', $_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '')
                || preg_match('/^[^,]*\bproto="?https\b/i', $_SERVER['HTTP_FORWARDED'] ?? '');
            $defaults = ['httponly' => true, 'samesite' => 'Lax', 'secure' => $isHttps];
            session_set_cookie_params(array_filter(session_get_cookie_params()) + $defaults);
        }
    }
} else {
    /** @internal The handler's base class where Symfony is not installed. */
    abstract class HandlerBase
    {
        public function __construct()
        {
        }
    }
}
