// Runs the recipe of docs/frameworks/oidc.md against an identity provider's keys on loopback.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { Sessions } from 'cloakroom-session/core';
import { Hono } from 'hono';
import { SignJWT, UnsecuredJWT, exportJWK, generateKeyPair } from 'jose';
import { connect } from './server.js';

const EVENT = 'http://schemas.openid.net/event/backchannel-logout';
const recipe = readFileSync(new URL('../../../docs/frameworks/oidc.md', import.meta.url), 'utf8')
  .match(/```js\n(.*?)```/s)[1].replace("'jose'", `'${import.meta.resolve('jose')}'`);
const { oidc, logoutRoute } = await import(`data:text/javascript,${encodeURIComponent(recipe)}`);
const { publicKey, privateKey } = await generateKeyPair('RS256');
const jwks = JSON.stringify({ keys: [await exportJWK(publicKey)] });

function claimsWith(changes) {
  const iat = Math.floor(Date.now() / 1000);
  const events = { [EVENT]: {} };
  return { iss: 'idp', aud: 'shop', iat, exp: iat + 120, jti: randomUUID(), events, ...changes };
}

const sign = (changes, key = privateKey) => new SignJWT(claimsWith(changes))
  .setProtectedHeader({ alg: 'RS256', typ: 'logout+jwt' }).sign(key);

async function start(t) {
  const provider = createServer((_, res) => res.setHeader('connection', 'close').end(jwks));
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  t.after(() => provider.close());
  const client = await connect(t);
  const sessions = new Sessions({ client, namespace: 'shop' });
  const jwksUri = `http://127.0.0.1:${provider.address().port}`;
  const party = oidc({ client, sessions, issuer: 'idp', clientId: 'shop', jwksUri });
  const app = new Hono().post('/', logoutRoute(party));
  const cookies = new Map();
  return {
    async login(sub, sid) {
      const session = await sessions.open();
      await party.login(session, { sub, sid });
      const later = await sessions.open(session.id, { meta: { agent: 'Phone' } });
      await later.renew();
      cookies.set(sid, later.id);
    },
    /** Posts a logout token. Resolves to the status and the sids that are still logged in. */
    async post(token) {
      const body = new URLSearchParams({ logout_token: await token });
      const { status } = await app.request('/', { method: 'POST', body });
      let live = '';
      for (const [sid, cookie] of cookies) if ((await sessions.open(cookie)).user) live += sid;
      return `${status} ${live}`;
    },
  };
}

test('OIDC logout: a token ends the sessions that it names, and works only once', async (t) => {
  const { login, post } = await start(t);
  for (const sid of 'abcd') await login('ana', sid);
  await login('bob', 'x');
  assert.equal(await post(sign({ sub: 'ana', sid: 'a' })), '200 bcdx');
  assert.equal(await post(sign({ sid: 'b' })), '200 cdx');
  assert.equal(await post(sign({ sid: 'unknown' })), '200 cdx');
  assert.equal(await post(sign({ sub: 'ana', sid: 'x' })), '200 cdx');
  const everywhere = sign({ sub: 'ana' });
  assert.equal(await post(everywhere), '200 x');
  await login('ana', 'e');
  assert.equal(await post(everywhere), '200 xe');
});

test('OIDC logout: an invalid token ends no session', async (t) => {
  const { login, post } = await start(t);
  const sub = 'ana';
  await login(sub, 'a');
  for (const flaw of [{ iss: 'other' }, { aud: 'other' }, { exp: 1 }, { iat: 1 }, { nonce: '' },
    { events: undefined }, { events: { [EVENT]: true } }, { jti: undefined }, { sub: undefined }]) {
    assert.equal(await post(sign({ sub, ...flaw })), '400 a', Object.keys(flaw)[0]);
  }
  for (const token of ['', new UnsecuredJWT(claimsWith({ sub })).encode(),
    sign({ sub }, (await generateKeyPair('RS256')).privateKey)]) {
    assert.equal(await post(token), '400 a');
  }
});
