// Session ids. A user's ids hash to the user's slot, so one shard holds all of their sessions.
'use strict';
const { createHash, createHmac, randomBytes } = require('node:crypto');

const PREFIX = 'cr_';
const LOGIN_MARKER_PREFIX = '~login:';
const ID_BYTES = 24;
const IDS_PER_DRAW = 64;
const SLOT_MASK = 16383;
const LETTERS = Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_');

const CRC_TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
  return crc;
});

/** @param {number} crc @param {number} byte */
const step = (crc, byte) => ((crc << 8) & 0xffff) ^ CRC_TABLE[(crc >> 8) ^ byte];

// The CRC is linear, so the last letter of an id need not be searched for: it is the one whose own
// CRC makes up the difference to the slot.
const LETTER_BY_CRC = new Uint8Array(SLOT_MASK + 1);
for (const letter of LETTERS) LETTER_BY_CRC[step(0, letter) & SLOT_MASK] ||= letter;

/** @param {string} text */
const crc16 = (text) => Buffer.from(text).reduce(step, 0);

/** @param {string} name */
const slotOf = (name) => crc16(/^[^{]*\{([^}]+)\}/.exec(name)?.[1] ?? name) & SLOT_MASK;

/**
 * Builds an id, with a three-character suffix that makes it hash to the cluster slot of `home`.
 * @param {(attempt: number) => Buffer} draw is called again if no suffix fits
 * @param {string} [home]
 */
function placedId(draw, home) {
  for (let attempt = 0; ; attempt++) {
    const id = PREFIX + draw(attempt).toString('base64url', 0, ID_BYTES);
    if (!home) return id;
    const slot = slotOf(home);
    const crc = crc16(id);
    for (const a of LETTERS) {
      for (const b of LETTERS) {
        const c = LETTER_BY_CRC[(step(step(step(crc, a), b), 0) ^ slot) & SLOT_MASK];
        if (c) return id + String.fromCharCode(a, b, c);
      }
    }
  }
}

/** Random bytes that no id has used yet. One call for many ids is far cheaper than one for each. */
let unused = Buffer.alloc(0);

function drawRandom() {
  if (unused.length < ID_BYTES) unused = randomBytes(ID_BYTES * IDS_PER_DRAW);
  const bytes = unused;
  unused = bytes.subarray(ID_BYTES);
  return bytes;
}

/** Generates an id of 192 random bits. @param {string} [home] */
const newId = (home) => placedId(drawRandom, home);

/**
 * Derives an id that only holders of the secret can compute or tell from a random one.
 * @param {string | Buffer} secret @param {string} message @param {string} home
 */
const derivedId = (secret, message, home) => placedId((attempt) => (
  createHmac('sha256', secret).update(`cloakroom id ${attempt} ${message}`).digest()), home);

/**
 * The id of the placeholder for a cookie id: see core/login.js. Its prefix is part of the stored
 * format, and no valid cookie has a colon.
 * @param {string} id
 */
const placeholderId = (id) => `stand-in:${createHash('sha256').update(id).digest('base64url')}`;

/**
 * The id of the login marker for a cookie id: see core/login-marker.js. All packages compute it
 * alike. Its hash tag keeps it in the visitor's shard, because any other may be down.
 * @param {string} namespace @param {string} id
 */
const loginMarkerId = (namespace, id) => {
  const hash = createHash('sha256').update(`${namespace}\0${id}`).digest('hex');
  return `${LOGIN_MARKER_PREFIX}${hash}{${id}}`;
};

/**
 * Whether this module generated the id, in which case connect-redis cannot have a key for it.
 * @param {string} id
 */
const isOwnId = (id) => id.startsWith(PREFIX) && (id.length === 35 || id.length === 38);

/**
 * Pads an id to the server's minimum of 22 characters. connect-redis allowed shorter ids.
 * @param {string} id
 */
const tokenOf = (id) => id.padEnd(22, '.');

/**
 * Builds a two-id cookie value, for when it is unknown which id is valid.
 * @param {string} next
 * @param {string} old
 */
const eitherId = (next, old) => `${next}~${old}`;

/** The ids in a cookie's value. This package puts the newer one first. @param {string} cookie */
const idsOf = (cookie) => /^([\w-]{32,38})~(.+)/.exec(cookie)?.slice(1) ?? [cookie];

module.exports = {
  derivedId, eitherId, idsOf, isOwnId, loginMarkerId, newId, slotOf, placeholderId,
  tokenOf,
};
