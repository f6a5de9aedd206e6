<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Session\Session;
use Illuminate\Http\Request;
use Symfony\Component\HttpFoundation\Response;

/** @internal Saves the session before setting the cookie, unlike Laravel, because the save decides if one is needed. */
final class StartSession extends \Illuminate\Session\Middleware\StartSession
{
    /** Makes a response private, by the rule "shared caches get no cookie". */
    public static function keepFromSharedCaches(Response $response): void
    {
        if (self::isPublic($response)) {
            $response->setPrivate()->headers->removeCacheControlDirective('s-maxage');
        }
    }

    protected function handleStatefulRequest(Request $request, $session, \Closure $next): mixed
    {
        if (!$session instanceof Store) {
            return parent::handleStatefulRequest($request, $session, $next);
        }
        return $session->serve(function () use ($request, $session, $next): mixed {
            try {
                $response = parent::handleStatefulRequest($request, $session, $next);
            } catch (\Throwable $e) {
                // If the session id has changed, render the error page here so that it carries the new cookie.
                if (!$session->needsCookie()) {
                    throw $e;
                }
                $errors = app(ExceptionHandler::class);
                $errors->report($e);
                $response = $errors->render($request, $e);
            }
            if ($session->needsCookie()) {
                parent::addCookieToResponse($response, $session);
                self::keepFromSharedCaches($response);
            }
            return $response;
        });
    }

    protected function storeCurrentUrl(Request $request, $session): void
    {
        if (!$session instanceof Store || $this->manager->storesPreviousUrl()) {
            parent::storeCurrentUrl($request, $session);
        }
    }

    protected function addCookieToResponse(Response $response, Session $session): void
    {
        if (!$session instanceof Store) {
            parent::addCookieToResponse($response, $session);
            return;
        }
        $state = $session->requestState();
        if ($state !== null) {
            $state->public = self::isPublic($response);
            $state->isPage = $response->isOk() && !$state->public
                && str_starts_with($response->headers->get('Content-Type', 'text/html'), 'text/html');
        }
    }

    /**
     * Computes the cookie's expiry from the system clock, as Max-Age is. Laravel uses Carbon, whose clock an
     * application can set to the past, which would delete the cookie.
     */
    protected function getCookieExpirationDate(): \DateTimeInterface|int
    {
        $session = $this->manager->driver();
        if (!$session instanceof Store) {
            return parent::getCookieExpirationDate();
        }
        $config = $this->manager->getSessionConfig();
        $seconds = $session->rememberedFor() ?? ($config['expire_on_close'] ? null : (int) ($config['lifetime'] * 60));
        return $seconds === null ? 0 : time() + $seconds;
    }

    private static function isPublic(Response $response): bool
    {
        $headers = $response->headers;
        return $headers->getCacheControlDirective('private') !== true
            && !$headers->hasCacheControlDirective('no-store');
    }
}
