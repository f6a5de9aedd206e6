// The set-up on the core that applications have copied from earlier manuals.
import { Sessions } from 'cloakroom-session/core';
import { cookies, headers } from 'next/headers';
import { cache } from 'react';
import { createClient } from 'redis';

function connect() {
  const client = createClient({
    url: process.env.CLOAKROOM_URL, disableOfflineQueue: true, commandOptions: { timeout: 5000 },
  });
  client.on('error', console.error).connect().catch(console.error);
  return new Sessions({ client, namespace: 'shop' });
}

async function open(canSetCookie) {
  const [jar, request] = await Promise.all([cookies(), headers()]);
  const sessions = globalThis.cloakroom ??= connect();   // one client, also across hot reloads
  const secure = /^https/.test(request.get('x-forwarded-proto'));
  return sessions.open(jar.get('sid')?.value, {
    meta: { agent: request.get('user-agent')?.slice(0, 256) },
    canSetCookie: () => canSetCookie,
    onCookie: (cookie) => (
      jar.set({ name: 'sid', ...cookie, httpOnly: true, sameSite: 'lax', secure })),
  });
}

// For Server Components, which cannot set cookies: const { user } = await getSession();
export const getSession = cache(() => open(false));

// For Server Actions and Route Handlers: await withSession((session) => session.login(user));
export async function withSession(action) {
  const session = await open(true);
  try {
    return await action(session);
  } finally {
    await session.commit();   // also after redirect(), which throws
  }
}
