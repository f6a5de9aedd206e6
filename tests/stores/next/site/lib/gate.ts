import { once } from 'node:events';
import { connect } from 'node:net';

/** Waits until the test closes the connection. */
export async function pass(port: unknown) {
  if (port) await once(connect(Number(port), '127.0.0.1').resume(), 'close');
}
