// Type tests for the core and its adapters. tsc checks this file, but nothing runs it.
import { betterAuth } from 'better-auth';
import authPlugin from 'cloakroom-session/better-auth';
import { type Cookie, Sessions } from 'cloakroom-session/core';
import plugin, { cloakroom as namedPlugin } from 'cloakroom-session/fastify';
import wrapper from 'cloakroom-session/fetch';
import middleware, { cloakroom as namedMiddleware } from 'cloakroom-session/hono';
import { advance, login, reset, start } from 'cloakroom-session/testing';
import Fastify from 'fastify';
import { Hono } from 'hono';
import { createClient } from 'redis';

declare module 'cloakroom-session/core' {
  interface SessionData {
    cart?: string[];
  }
}

const options = { client: createClient(), namespace: 'shop' };
const session = await new Sessions(options).open(undefined, { meta: { agent: null } });
await session.login(7, { maxAge: 60 });
(await session.commit()) satisfies Cookie | undefined;
// @ts-expect-error: a declared key only accepts its declared type
session.data.cart = 1;
// @ts-expect-error: the user must be an id, not an object
session.user = { name: 'ana' };
session.cart = ['tea'];

Fastify().register(plugin, { ...options, meta: (request) => ({ ip: request.ip }) })
  .get('/', (request) => request.server.sessions.devices(request.session.user ?? 1));
Fastify({ http2: true }).register(namedPlugin, options);
Fastify().register(plugin, { ...options, bindToDevice: { maxAge: 900 }, recordAddresses: true })
  .get('/', ({ session }) => session.wrongDevice satisfies boolean);
// @ts-expect-error: the namespace is required
Fastify().register(plugin, { client: options.client });

betterAuth({ plugins: [authPlugin(options)] });
await wrapper(options)(new Request('/'), ({ user }) => new Response(user), { ip: '::1' });

const hono = new Hono();
hono.use(middleware({ ...options, meta: (c) => ({ ip: c.req.header('x-real-ip') }) }));
hono.get('/', (c) => c.json([c.get('session').user, c.var.session.data.cart?.length]));
// @ts-expect-error: 'loose' is not a sameSite value
namedMiddleware({ ...options, cookie: { sameSite: 'loose' } });

process.env.CLOAKROOM_URL = start();
await reset();
await hono.request('/', { headers: { cookie: await login(hono, 7, { data: { cart: [] } }) } });
// @ts-expect-error: advance takes milliseconds
await advance('30m');
