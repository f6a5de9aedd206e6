// Checks the options of the drop-in store, which include those of connect-redis.
'use strict';
const { refuseDeviceOptions } = require('../device');

/** @import * as api from '../../index' */

const OPTIONS = ['client', 'namespace', 'user', 'impersonator', 'label', 'meta', 'warn', 'takeOver',
  'ttl', 'disableTTL', 'disableTouch', 'serializer', 'bindToDevice', 'recordAddresses'];
/**
 * The connect-redis options that have no effect, each with the reason.
 * @type {Record<string, string | undefined>}
 */
const IGNORED = {
  prefix: 'sessions are not keys, so give each application its own `namespace`',
  scanCount: '`length` and `clear` need no scan',
};

/** @param {api.DropInOptions} options */
function warnOfIgnored({ warn = console.warn, ...options }) {
  const usesPrefix = options.takeOver && !('prefix' in options.takeOver);
  for (const [name, value] of Object.entries(options)) {
    const applies = OPTIONS.includes(name) || (name === 'prefix' && usesPrefix);
    if (applies || value === undefined) continue;
    warn(`cloakroom-session: DropInStore ignores the option \`${name}\`: `
      + (IGNORED[name] ?? 'it is unknown. Settings of the connection belong to the client'));
  }
}

/** @param {api.DropInOptions} options */
function checkOptions(options) {
  for (const name of /** @type {const} */ (['user', 'meta', 'warn'])) {
    if (options[name] !== undefined && typeof options[name] !== 'function') {
      throw new TypeError(`the option \`${name}\` must be a function`);
    }
  }
  for (const name of /** @type {const} */ (['impersonator', 'label'])) {
    if (options[name] !== undefined && !options.user) {
      throw new TypeError(`the option \`${name}\` needs the option \`user\``);
    }
  }
  if ('takeover' in options) throw new TypeError('the option `takeover` is spelled `takeOver`');
  refuseDeviceOptions('DropInStore', options);
  warnOfIgnored(options);
}

module.exports = { checkOptions };
