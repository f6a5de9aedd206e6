// The paths of ../CONTRACT.md on a session of cloakroom-session/core. Hono's site uses them too.
'use strict';
const { once } = require('node:events');
const net = require('node:net');

const OPTIONS = { namespace: process.env.STORE_NAMESPACE, maxAge: 14 * 86400 };

const PAGES = {
  me({ user, data: { cart = null, lang = null, flash = null, count = null } }) {
    return { user, cart, lang, flash, count };
  },
  set(session, { key, value }) {
    session.data[key] = value;
  },
  unset(session, { key }) {
    delete session.data[key];
  },
  incr: async (session) => void await session.increment('count'),
  login: (session, { user, remember }) => session.login(user, { maxAge: remember && +remember }),
  renew: (session) => session.renew(),
  logout: (session) => session.logout(),
  async leave(session) {
    await session.logout({ keepData: true });
    session.data.flash = 'bye';
  },
  devices: (session) => session.devices(),
  end: async (session, { handle }) => void await session.endDevice(handle),
  'end-others': async (session) => void await session.endOthers(),
  'end-all': async (session) => void await session.endAll(),
  why: async (session) => ({ reason: (await session.why())?.reason ?? null }),
};

async function answer(page, session, query) {
  if (query.gate) await once(net.connect(query.gate, '127.0.0.1').resume(), 'close');
  return await PAGES[page](session, query) ?? {};
}

/** Logs an error, unless it is a refused login, and returns the response's status. */
function report(error) {
  if (['SESSLIMIT', 'BLOCKED'].includes(error.code)) return 409;
  console.error(error);
  return 503;
}

module.exports = { OPTIONS, answer, report };
