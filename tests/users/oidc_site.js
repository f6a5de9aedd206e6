// usage: node oidc_site.js PORT REDIS_PORT: an OpenID provider with the client `shop`. Its login
// form is that of oidc-provider for development, which takes any name.
'use strict';
const Redis = require('ioredis');

const [port, redisPort] = process.argv.slice(2).map(Number);
const redis = new Redis(redisPort, '127.0.0.1', { keyPrefix: 'oidc:' });

async function commit(commands) {
  for (const [error] of await redis.multi(commands).exec()) if (error) throw error;
}

// oidc-provider leaves the adapter to its user. Like the usual ones for Redis, this one keeps a
// list of the tokens of each grant, which lives as long as the last of them.
class Adapter {
  constructor(model) {
    this.model = model;
  }

  key(id) {
    return `${this.model}:${id}`;
  }

  async upsert(id, payload, seconds) {
    const key = this.key(id);
    const commands = [['hset', key, 'payload', JSON.stringify(payload)], ['expire', key, seconds]];
    if (payload.grantId && this.model !== 'Interaction') {
      const tokens = `tokens:${payload.grantId}`;
      commands.push(['rpush', tokens, key], ['expire', tokens, seconds, 'NX'],
                    ['expire', tokens, seconds, 'GT']);
    }
    if (payload.uid) commands.push(['set', `uid:${payload.uid}`, id, 'EX', seconds]);
    await commit(commands);
  }

  async find(id) {
    const { payload, consumed } = await redis.hgetall(this.key(id));
    return payload && { ...JSON.parse(payload), consumed };
  }

  async findByUid(uid) {
    return this.find(await redis.get(`uid:${uid}`));
  }

  async consume(id) {
    await redis.hset(this.key(id), 'consumed', Math.floor(Date.now() / 1000));
  }

  async destroy(id) {
    await redis.del(this.key(id));
  }

  async revokeByGrantId(grantId) {
    const tokens = `tokens:${grantId}`;
    await commit([tokens, ...(await redis.lrange(tokens, 0, -1))].map((key) => ['del', key]));
  }
}

// import() does not look in NODE_PATH.
import(require.resolve('oidc-provider')).then(({ default: Provider }) => {
  const provider = new Provider(`http://127.0.0.1:${port}`, {
    adapter: Adapter,
    clients: [{
      client_id: 'shop',
      token_endpoint_auth_method: 'none',
      grant_types: ['authorization_code', 'refresh_token'],
      redirect_uris: ['http://127.0.0.1/back'],
    }],
    cookies: { keys: ['of the test'] },
    features: { revocation: { enabled: true } },
  });
  provider.on('server_error', (_, error) => console.log(error));
  provider.listen(port, '127.0.0.1');
});
