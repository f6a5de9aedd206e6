// Removes session secrets from errors, because applications log them.
'use strict';

const TOKEN_LENGTH_MIN = 22;
const BEFORE_SECRET = ['TO', 'CURRENT', 'EXCEPT', 'DEVICE', 'PROOF'];

/** @param {string | undefined} key @param {string[]} words */
function secretsOf(key, words) {
  // A connect-redis key contains the session id.
  if (!words[0].includes('.')) return key ? [key] : [];
  if (!words[0].startsWith('SESSION.')) return [];
  return words.filter((word, at) => (
    word.length >= TOKEN_LENGTH_MIN && (word === key || BEFORE_SECRET.includes(words[at - 1]))));
}

/** Removes a command's secrets from a client's error, which keeps its class.
 * @param {any} error @param {string | undefined} key @param {string[]} words */
function redact(error, key, words) {
  const secrets = secretsOf(key, words);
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
