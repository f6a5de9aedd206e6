// The Node service of ../sharing_test.py. Each line of its input is a call of the core, in JSON.
'use strict';
const { createInterface } = require('node:readline');
const { Sessions } = require('cloakroom-session/core');
const { createClient } = require('redis');
const { PRIVATE } = require('../../../client/node/lib/core/fields');

async function serve(url) {
  const client = await createClient({ url }).connect();
  const sessions = new Sessions({ client, namespace: 'shop' });
  let session;
  const calls = {
    private: () => [...PRIVATE],
    open: async (cookie) => void (session = await sessions.open(cookie)),
    login: (user, maxAge) => session.login(user, { maxAge }),
    renew: () => session.renew(),
    reauth: () => session.reauth(),
    impersonate: (user) => session.impersonate(user),
    stop_impersonating: () => session.stopImpersonating(),
    impersonator: () => session.impersonator,
    logout: () => session.logout(),
    increment: (key) => session.increment(key),
    set: (values) => void Object.assign(session.data, values),
    replace: (data) => void (session.data = data),
    update: (values) => sessions.updateAllDevices('ana', values),
    async commit() {
      const { value, maxAge } = await session.commit() ?? {};
      return [session.user, session.data, value, maxAge];
    },
  };
  for await (const line of createInterface(process.stdin)) {
    const [name, ...args] = JSON.parse(line);
    console.log(JSON.stringify(await Promise.resolve(calls[name](...args))
      .then((result) => ({ result }), (error) => ({ error: String(error) }))));
  }
  client.destroy();
}

serve(process.argv[2]);
