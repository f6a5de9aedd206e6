// Runs the table "Impersonation, passive requests and labels" of each adapter's page.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import plugin from 'cloakroom-session/fastify';
import wrapper from 'cloakroom-session/fetch';
import { cloakroom } from 'cloakroom-session/hono';
import fastify from 'fastify-4';
import { Hono } from 'hono';
import { connect } from './server.js';

const AsyncFunction = (async () => {}).constructor;

/** Each returns a function that requests a path, and runs `route` with the page's variables. */
const SITES = {
  'hono.md': (options, mark, route) => {
    const app = new Hono().use(cloakroom({ ...options, ...mark }));
    app.get('*', async (c) => c.json(await route({ c })));
    return async (path, cookie) => (await app.request(path, { headers: { cookie } })).json();
  },
  'fetch.md': (options, mark, route) => {
    const withSession = wrapper({ ...options, ...mark });
    return async (path, cookie) => (await withSession(
      new Request(`http://127.0.0.1${path}`, { headers: { cookie } }),
      async (session) => Response.json(await route({ session })))).json();
  },
  'fastify.md': (options, mark, route) => {
    const app = fastify().register(plugin, options);
    app.get('/', (request) => route({ request }));
    app.get('/unread', mark, (request) => route({ request }));
    return async (url, cookie) => (await app.inject({ url, headers: { cookie } })).json();
  },
};

for (const [page, start] of Object.entries(SITES)) {
  test(`the calls on the page ${page} do what it says`, async (t) => {
    const text = readFileSync(new URL(`../../../docs/frameworks/${page}`, import.meta.url), 'utf8')
      .split('## Impersonation, passive requests and labels')[1];
    const [enter, who, leave, mark, endsIn, logIn, endOthers] =
      [...text.matchAll(/^\|.*`(.*)` \|$/gm)].map((match) => match[1]);
    const client = await connect(t, undefined, { args: ['--test-mode', 'yes'] });
    let [code, id] = ['', ''];
    const visit = start({ client, namespace: 'shop', maxAge: 36000 }, eval(`({ ${mark} })`),
      async ({ c, request, session = c?.var.session ?? request.session }) => {
        const result = await AsyncFunction('c', 'request', 'session', `return ${code}`)(
          c, request, session);
        return { result, id: session.id, user: session.user };
      });
    const run = async (line, path = '/') => {
      code = line;
      const reply = await visit(path, `sid=${id}`);
      ({ id } = reply);
      return [reply.user, reply.result];
    };
    await run(logIn.replace("'ana'", "'sam'"));
    assert.match(String(await client.sendCommand(['SESSION.GET', id])), /user_label,ana@example/);
    await run(enter);
    assert.deepEqual(await run(who), ['ana', 'sam']);
    await run(leave);
    assert.deepEqual(await run(who), ['sam', null]);
    await client.sendCommand(['TEST.ADVANCE', String(4 * 3600000)]);
    for (const [path, hours] of [['/unread', 6], ['/unread', 6], ['/', 10]]) {
      assert.equal(Math.round((await run(endsIn, path))[1] / 3600), hours, path);
    }
    assert.deepEqual(await run(endOthers), ['sam', 0]);
  });
}
