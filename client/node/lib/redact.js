// Removes session secrets from errors, because applications log them.
'use strict';

const TOKEN_LENGTH_MIN = 22;
const BEFORE_SECRET = ['TO', 'CURRENT', 'EXCEPT', 'DEVICE', 'PROOF'];

/** @param {string | undefined} key @param {string[]} args */
function secretsOf(key, args) {
  // A connect-redis key contains the session id.
  if (!args[0].includes('.')) return key ? [key] : [];
  if (!args[0].startsWith('SESSION.')) return [];
  return args.filter((arg, at) => (
    arg.length >= TOKEN_LENGTH_MIN && (arg === key || BEFORE_SECRET.includes(args[at - 1]))));
}

/** Removes a command's secrets from a client's error, which keeps its class.
 * @param {any} error @param {string | undefined} key @param {string[]} args */
function redact(error, key, args) {
  const secrets = secretsOf(key, args);
  const errors = new Set([error]);
  for (const each of errors) {
    if (typeof each?.message !== 'string') continue;
    // ioredis attaches the command's arguments and the received bytes to its errors.
    delete each.command?.args;
    delete each.buffer;
    const { message, stack } = each;
    const safe = secrets.reduce((rest, secret) => rest.replaceAll(secret, '(redacted)'),
      message.replace(/, with args beginning with.*/s, ''));
    if (safe !== message) {
      Object.assign(each, { message: safe, stack: stack?.replace(message, () => safe) });
    }
    errors.add(each.cause).add(each.lastNodeError).add(each.originalError);
  }
}

module.exports = { redact };
