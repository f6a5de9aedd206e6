// Tests that error messages are clear and contain no secrets.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { inspect } = require('node:util');
const { CloakroomStore, DropInStore, Users } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { FaultProxy, refuse } = require('./proxy');
const { CLIENTS, connect } = require('./server');

const ID = 'SECRET-of-a-live-session-0123456789';
const TOO_OLD = /^(ERR|PARTIAL) .*\. This needs Cloakroom 0\.7\.0 or later on all nodes$/;

const assertFails = (promise, message) => assert.rejects(promise, (error) => {
  assert.match(error.message, message);
  assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /SECRET|cr_[\w-]{8}/);
  return true;
});

for (const kind of Object.keys(CLIENTS)) {
  test(`errors say that Redis is not a Cloakroom server with ${kind}`, async (t) => {
    const client = await connect(t, kind, { program: 'redis-server' });
    const options = { client, namespace: 'shop', user: (data) => data.user };
    const session = await new Sessions(options).open();
    const calls = [new CloakroomStore(options), new DropInStore(options)].flatMap((store) => (
      [store.get(ID), store.set(ID, { cart: 1 }), store.destroy(ID), store.length(),
        store.updateAllDevices(1, { cart: 1 })]));
    await Promise.all([...calls, session.login('ana'), new Users(client, 'shop').get(1)]
      .map((call) => assertFails(call, /is not a Cloakroom server/)));
  });

  test(`errors hold no session id with ${kind}`, async (t) => {
    const proxy = new FaultProxy();
    const client = await connect(t, kind, { proxy });
    const store = new DropInStore({ client, namespace: 'shop', takeOver: { since: 1 } });
    for (const [name, reply, message] of [
      ['SESSION.LOAD', 'LOADING the data', /^LOADING the data$/],
      ['SESSION.LOAD', `ERR a proxy quotes ${ID}`, /quotes \(redacted\)/],
      ['SESSION.LOAD', "ERR unknown command 'x', with args beginning with: 'SECRET", /not a Cloak/],
      ['SESSION.LOAD', "ERR unknown command 'x', with args beginning with: (redacted)", TOO_OLD],
      ['SESSION.LOAD', "ERR unknown option 'WITHTTL', must be one of: JOINED", TOO_OLD],
      ['SESSION.LOAD', 'ERR SESSION.LOAD needs version 0.4.0 on all nodes: upgrade a:1', TOO_OLD],
      ['get', `NOPERM no permissions to access the 'sess:${ID}' key`, /^NOPERM/],
    ]) {
      proxy.spoil(name, refuse(reply));
      await assertFails(store.get(ID), message);
    }
  });
}

test('a refused option fails the call, which is not repeated without it', async (t) => {
  const proxy = new FaultProxy();
  const sessions = new Sessions({ client: await connect(t, undefined, { proxy }), namespace: 'a' });
  for (const quote of ['', 'PARTIAL Some shards have answered, but shard 1 replied: ']) {
    proxy.spoil('SESSION.REVOKE', refuse(`${quote}ERR unknown option 'REASON', must be ALL`));
    await assertFails(sessions.endAllDevices('ana'), TOO_OLD);
  }
  assert.equal(proxy.commands.filter((name) => name === 'SESSION.REVOKE').length, 2);
});
