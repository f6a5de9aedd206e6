// Tests the package in minified bundles, where classes have other names.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { buildSync } = require('esbuild');
const { connect } = require('./server');

function bundle(expression) {
  const { outputFiles, metafile } = buildSync({
    stdin: { contents: `module.exports = ${expression}`, resolveDir: __dirname },
    bundle: true, minify: true, platform: 'node', write: false, metafile: true,
  });
  const loaded = {};
  new Function('module', 'require', outputFiles[0].text)(loaded, require);
  return [loaded.exports, Object.keys(metafile.inputs)];
}

test("bundling: server errors are recognized with minified clients", async (t) => {
  const { host, port } = (await connect(t)).options.socket;
  const [[{ CloakroomStore, Users }, redis, IoRedis]] =
    bundle("[require('..'), require('redis-5'), require('ioredis-5')]");
  for (const open of [() => redis.createClient({ socket: { host, port } }).connect(),
    () => new IoRedis({ host, port })]) {
    const client = await open();
    try {
      const store = new CloakroomStore({ client, namespace: 'shop' });
      const id = `id of ${typeof client.call}`;
      for (const data of [{ passport: { user: 'ana' } }, {}, { n: 1 }]) await store.set(id, data);
      assert.equal((await store.get(id)).n, 1);
      await assert.rejects(new Users(client, 'shop').set(1, { a: 1 }), { code: 'NOUSER' });
    } finally {
      await client.disconnect();
    }
  }
});

test('bundling: the core needs no other package', async (t) => {
  const [{ Sessions }, files] = bundle("require('../core')");
  assert.deepEqual(files.filter((file) => /node_modules|express/.test(file)), []);
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop' });
  const session = await sessions.open('unknown');
  session.data.cart = 1;
  for (const [step, user] of [[() => session.commit(), null], [() => session.login('ana'), 'ana'],
    [() => session.renew(), 'ana'], [() => session.logout({ keepData: true }), null]]) {
    await step();
    const found = await sessions.open(session.id);
    assert.deepEqual([found.user, found.data], [user, { cart: 1 }]);
  }
  assert.equal((await sessions.open('unknown')).id, null);
});
