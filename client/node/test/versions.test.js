// Tests the peers, and the warnings and errors for old libraries.
'use strict';
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { tmpdir } = require('node:os');
const { dirname, join } = require('node:path');
const { test } = require('node:test');
const { LIBRARIES } = require('../lib/versions');
const { files } = require('../package.json');

const PACKAGE = join(__dirname, '..');
const options = { client: { sendCommand() {}, on() {} }, namespace: 'shop' };
const managed = (load) => new (load('').CloakroomStore)(options);
const dropIn = (load) => new (load('').DropInStore)(options);
const core = (load, client = options.client) => (
  new (load('/core').Sessions)({ ...options, client }));

/** The first use of each library. It gets the package's loader and the library's version. */
const SET_UPS = {
  '@fastify/session': [dropIn],
  'better-auth': [(load, version) => assert.throws(
    () => load('/better-auth')(options).init({ version, options: {} }), /with a database/)],
  'express': [managed, dropIn],
  'express-session': [managed, dropIn],
  'fastify': [(load, version) => require('fastify-4')().register(
    async (app) => load('/fastify')(Object.create(app, { version: { value: version } }), options))],
  'hono': [(load) => load('/hono')(options)],
  'ioredis': [(load) => core(load, { ...options.client, call() {}, options: {} })],
  'redis': [(load) => core(load, { ...options.client })],
  'socket.io': [(load) => core(load).guard({ of() {}, on() {}, _nsps: new Map() })],
};

/** Installs the package beside empty libraries. Returns its loader, and a setter of versions. */
function project(t) {
  const root = fs.mkdtempSync(join(tmpdir(), 'cloakroom-node-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const write = (path, text) => {
    fs.mkdirSync(dirname(join(root, 'node_modules', path)), { recursive: true });
    fs.writeFileSync(join(root, 'node_modules', path), text);
  };
  for (const name of ['package.json', ...files.filter((each) => !each.includes('*'))]) {
    fs.cpSync(join(PACKAGE, name), join(root, 'node_modules/cloakroom-session', name),
      { recursive: true });
  }
  for (const name of ['cache', 'headers', 'server']) write(`next/${name}.js`, '');
  write('express-session/index.js', 'exports.Store = exports.Session = class {};');
  const load = createRequire(join(root, 'app.js'));
  return [(entry) => load(`cloakroom-session${entry}`),
    (name, version) => write(`${name}/package.json`, JSON.stringify({ version }))];
}

/** Returns a version just below the oldest supported one. */
function versionBefore(name) {
  const [major, minor] = LIBRARIES[name].oldest.split('.').map(Number);
  return minor ? `${major}.${minor - 1}.9` : `${major - 1}.99.0`;
}

test('a library that is older than the supported versions gets one warning', async (t) => {
  const [load, install] = project(t);
  for (const [name, setUps] of Object.entries(SET_UPS)) {
    const { oldest } = LIBRARIES[name];
    for (const setUp of setUps) {
      for (const version of [`${oldest}.0`, '100.0.0-beta.1', versionBefore(name)]) {
        globalThis[Symbol.for('cloakroom-session old libraries')].clear();
        const warn = t.mock.method(console, 'warn', () => {});
        install(name, version);
        await setUp(load, version);
        await setUp(load, version);
        const warnings = warn.mock.calls.map((call) => call.arguments[0]);
        warn.mock.restore();
        assert.equal(warnings.length, version === versionBefore(name) ? 1 : 0, name + version);
        for (const warning of warnings) {
          assert.match(warning, RegExp(`${version} is older .* ${oldest}\\. .* package ${name}$`));
        }
      }
    }
    install(name, `${oldest}.0`);
  }
});

test('the option warn gets the warning, which names a known risk', (t) => {
  const [load, install] = project(t);
  globalThis[Symbol.for('cloakroom-session old libraries')].clear();
  install('@fastify/session', '10.9.0');
  install('redis', '4.0.0');
  const warnings = [];
  const client = { ...options.client };
  new (load('').DropInStore)({ ...options, client, warn: (text) => warnings.push(text) });
  assert.match(warnings.join('\n'), /can undo a logout.*\n.*node-redis 4\.0\.0/);
});

test('a set-up that cannot work gets an error with both versions', (t) => {
  const [load, install] = project(t);
  for (const [name, version, setUp] of [
    ['next', '16.2.9', () => load('/next')],
    ['redis', '3.1.2', () => core(load, { ...options.client, internal_send_command() {} })],
    ['socket.io', '2.5.1', () => core(load).guard({ of() {} })],
  ]) {
    install(name, version);
    assert.throws(setUp, RegExp(
      `needs .* ${LIBRARIES[name].oldest} or later, but version ${version} is .* ${name}$`));
    install(name, '100.0.0');
  }
});

test('the package has no more peers than 0.5.0, and accepts any version of them', () => {
  for (const manifest of [require('../package.json'), require('../../../package.json')]) {
    assert.deepEqual(manifest.peerDependencies,
      { '@types/express-session': '*', 'express-session': '*', 'next': '*' });
    for (const name of Object.keys(manifest.peerDependencies)) {
      assert.equal(manifest.peerDependenciesMeta[name].optional, true);
    }
  }
});
