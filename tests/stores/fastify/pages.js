// The paths of ../PROTOCOL.md on a session of cloakroom-session/core. Hono's site uses them too.
'use strict';
const { once } = require('node:events');
const net = require('node:net');

const OPTIONS = {
  namespace: process.env.STORE_NAMESPACE,
  ...(!process.env.STORE_NO_SECRET && { secret: 'only for tests' }),
  ...(!process.env.STORE_NO_LIFETIME && { maxAge: 14 * 86400 }),
  ...(process.env.STORE_BEARER && { bearer: true, bindToDevice: { reportOnly: true } }),
  label: process.env.STORE_LABEL && ((data, user) => `${user}@Example.org`),
};

const KEYS = ['cart', 'lang', 'flash', 'count', 'role', 'factor', 'sudo'];

const isPassive = (url) => /\/ends\b|[?&]passive=1/.test(url);

const PAGES = {
  me({ user, data }) {
    return { user, ...Object.fromEntries(KEYS.map((key) => [key, data[key] ?? null])) };
  },
  set(session, { key, value }) {
    session.data[key] = value;
  },
  unset(session, { key }) {
    delete session.data[key];
  },
  incr: async (session) => void await session.increment('count'),
  login(session, { user, remember, begin }) {
    if (begin) session.beginLogin();
    return session.login(user, { maxAge: remember && +remember });
  },
  reauth: (session, query) => session.reauth().then(() => PAGES.set(session, query)),
  async renew(session, query) {
    await session.renew();
    if (query.key) PAGES.set(session, query);
  },
  impersonate: (session, { user }) => session.impersonate(user),
  unimpersonate: (session) => session.stopImpersonating(),
  ends: async (session) => ({ seconds: await session.endsIn() }),
  logout: (session) => session.logout(),
  async leave(session) {
    await session.logout({ keepData: true });
    session.data.flash = 'bye';
  },
  async devices(session) {
    return (await session.devices()).map((device) => ({ ...device, acting_as: device.actingAs }));
  },
  listed: (session) => session.devices(),
  ended: (session) => session.endedDevices(),
  end: async (session, { handle, reason }) => void await session.endDevice(handle, { reason }),
  'end-others': async (session, { reason }) => void await session.endOtherDevices({ reason }),
  'end-all': async (session, { reason }) => void await session.endAllDevices({ reason }),
  async reset(session, query, sessions) {
    await sessions.endAllDevices(query.user);
    await PAGES.login(session, query);
  },
  async 'update-all'(_, { user, key, value }, sessions) {
    await sessions.updateAllDevices(user, { [key]: value });
  },
  async why(session) {
    const ended = await session.whyEnded();
    return { reason: ended?.reason ?? null, detail: ended?.detail ?? undefined };
  },
};

async function answer(page, session, query, sessions) {
  const gate = query.gate ?? query.early;
  if (gate) await once(net.connect(gate, '127.0.0.1').resume(), 'close');
  if (query.others === 'before') await session.endOtherDevices();
  const body = await PAGES[page](session, query, sessions);
  if (query.others === 'after') await session.endOtherDevices();
  return body ?? {};
}

/** Logs an error, and returns the response's status. */
function report(error) {
  console.error(error);
  return ['SESSLIMIT', 'BLOCKED', 'REVOKED'].includes(error.code) ? 409 : 503;
}

module.exports = { OPTIONS, answer, isPassive, report };
