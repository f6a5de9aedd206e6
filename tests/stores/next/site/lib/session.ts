import { cloakroom } from 'cloakroom-session/next';
import { createClient } from 'redis';
import { isPassive } from './pages';

declare module 'cloakroom-session/core' {
  interface SessionData {
    cart?: string;
  }
}

const { STORE_PORT, STORE_TIMEOUT_MS, STORE_NAMESPACE = 'shop', DEVICE_MAX_AGE } = process.env;

export function connect() {
  console.log('creating a client');
  const client = createClient({
    socket: { host: '127.0.0.1', port: Number(STORE_PORT), reconnectStrategy: 20 },
    disableOfflineQueue: true,
    commandOptions: { timeout: Number(STORE_TIMEOUT_MS) },
  });
  client.on('error', () => {}).connect().catch(console.error);
  return client;
}

export const { getSession, withSession, createProxy, sessions } = cloakroom({
  client: connect,
  namespace: STORE_NAMESPACE,
  maxAge: 14 * 86400,
  secret: process.env.STORE_NO_SECRET ? undefined : 'only for tests',
  passive: ({ url }) => isPassive(url),
  label: (data, user) => process.env.STORE_LABEL && `${user}@Example.org`,
  bindToDevice: DEVICE_MAX_AGE ? { maxAge: Number(DEVICE_MAX_AGE) } : false,
});
