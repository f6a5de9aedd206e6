// Type tests for tsc: correct application code must compile, and mistakes must not.
import type { IncomingMessage } from 'node:http';
import { CloakroomError, CloakroomStore, DropInStore, Friends, Users } from 'cloakroom-session';
import express, { type Request } from 'express';
import session from 'express-session';
import fastify from 'fastify';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { createClient as createClient5 } from 'redis-5';
import { Server } from 'socket.io';

declare module 'express-session' {
  interface SessionData {
    userId: number;
  }
}

const store = new CloakroomStore({
  client: createClient(),
  namespace: 'shop',
  user: (data) => data.userId,
  meta: (req: Request) => ({ ip: req.ip }),
  checkEvery: 5000,
  takeOver: { since: new Date(0), client: createClient4(), serializer: JSON },
});
express().use(session({ store, secret: 's' })).get('/', async (req, res) => {
  (await store.watch(req, (reason) => res.end(reason))).stop();
  res.json((await store.devices(req)).map((device) => device.seen.getTime()));
});
new CloakroomStore({ client: new Redis(), namespace: 'shop', meta: (r) => ({ ip: r.ip }) });
new CloakroomStore({
  client: new Redis(), namespace: 'shop', meta: (r: IncomingMessage) => ({ url: r.url }),
});
const bound = new CloakroomStore({ client: new Redis(), namespace: 'shop', bindToDevice: true });
express().use(bound.middleware({ secret: 's' })).get('/', async (req, res) => {
  res.json(req.wrongDevice ?? (await bound.devices(req))[0].addresses[0].seen.getTime());
});
for (const impersonator of ['sam', ['auth', 'sam'], { key: 'sam', id: (text: string) => text }]) {
  new CloakroomStore({ client: new Redis(), namespace: 'shop', impersonator });
  new DropInStore({ client: new Redis(), namespace: 'shop', impersonator });
}
// @ts-expect-error: the function needs its key
new CloakroomStore({ client: new Redis(), namespace: 'shop', impersonator: { id: String } });
// @ts-expect-error: only the managed store binds sessions
new DropInStore({ client: new Redis(), namespace: 'shop', bindToDevice: true });
new Server().on('connection', (socket) => store.closeWith(socket));
const dropIn = new DropInStore({ client: new Redis(), namespace: 'shop', user: (s) => s.userId });
express().use(session({ store: dropIn, secret: 's' })).get('/', (req) => dropIn.endOtherDevices(req));
fastify().get('/', (request) => dropIn.devices(request));
const found = await store.get('id');
if (found) await store.touch('id', { ...found, userId: await store.length() });
await new Users(new Redis(), 'shop').set(1, { city: null })
  .catch((error) => error instanceof CloakroomError && error.holder);
// @ts-expect-error: the state 'none' cannot be listed
await new Friends(createClient5(), 'shop').list(1, { state: 'none' });
// @ts-expect-error: the client must be an object, not a URL
new CloakroomStore({ client: 'redis://', namespace: 'shop' });

const staff = new CloakroomStore({
  client: createClient(), namespace: 'shop', impersonator: 'employeeId', label: (_, req) => req.ip,
});
express().get('/ends', staff.passive, async (req, res) => {
  await staff.endOtherDevices(req, { reason: 'password changed' });
  res.json([await staff.endsIn(req), (await staff.endedDevices(req))[0].detail?.length]);
});
