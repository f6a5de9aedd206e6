// Tests that the adapter uses a mock of next/headers, if Vitest processes its entry.
import { start } from 'cloakroom-session/testing';
import { expect, test, vi } from 'vitest';
import { getSession, withSession } from '../lib/session';

process.env.CLOAKROOM_URL = start();
const jar = vi.hoisted(() => new Map());
vi.mock('next/headers', () => ({
  headers: async () => new Headers(),
  cookies: async () => ({
    getAll: () => [...jar.values()], set: (cookie) => jar.set(cookie.name, cookie),
  }),
}));

test('a login sets its cookie in the mock', async () => {
  await withSession((session) => session.login('ana'));
  expect([...jar.keys(), (await getSession()).user]).toEqual(['sid', 'ana']);
});
