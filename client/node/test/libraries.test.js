// Tests the peers, and the checks of other libraries.
'use strict';
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const { DropInStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');

const options = { client: { sendCommand() {}, on() {} }, namespace: 'shop' };

test('a @fastify/session that can undo a logout gets one warning', (t) => {
  const root = fs.mkdtempSync(join(tmpdir(), 'cloakroom-node-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const [copy, library] = ['cloakroom-session', '@fastify/session']
    .map((name) => join(root, 'node_modules', name));
  for (const name of ['index.js', 'lib']) {
    fs.cpSync(join(__dirname, '..', name), join(copy, name), { recursive: true });
  }
  fs.mkdirSync(library, { recursive: true });
  const { DropInStore: Store } = require(copy);
  for (const [version, count] of Object.entries(
    { '6.5.2': 1, '10.9.0': 1, '11.1.1': 1, '11.2.0': 0, '11.10.0': 0, '100.0.0-beta.1': 0 })) {
    fs.writeFileSync(join(library, 'package.json'), JSON.stringify({ version }));
    const warnings = [];
    for (let i = 0; i < 2; i++) new Store({ ...options, warn: (text) => warnings.push(text) });
    assert.equal(warnings.length, count, version);
    for (const warning of warnings) assert.match(warning, RegExp(`${version} .* undo a logout`));
  }
});

test('a client without promises, and a server without namespaces, are refused', () => {
  const client = { ...options.client, internal_send_command() {} };
  assert.throws(() => new DropInStore({ ...options, client }), /returns promises/);
  assert.throws(() => new Sessions(options).guard({ of() {} }), /Socket.IO 4/);
});

test('the package has three optional peers, and accepts any version of them', () => {
  for (const manifest of [require('../package.json'), require('../../../package.json')]) {
    assert.deepEqual(manifest.peerDependencies,
      { '@types/express-session': '*', 'express-session': '*', 'next': '*' });
    for (const name of Object.keys(manifest.peerDependencies)) {
      assert.equal(manifest.peerDependenciesMeta[name].optional, true);
    }
  }
});
