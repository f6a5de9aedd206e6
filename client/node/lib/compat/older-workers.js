// What the package does for workers that still run version 0.4.0, and for the sessions and device
// bindings that they have made.
'use strict';

/**
 * Version 0.4.0 stores the session id in the metadata of @fastify/session, and needs it there to
 * merge changes. Tells whether the stored metadata contain the id, so that a save must keep it.
 * @param {string | undefined} metadata the stored JSON text @param {string} id
 */
const metadataMustKeepId = (metadata, id) => Boolean(metadata?.includes(JSON.stringify(id)));

/**
 * Version 0.4.0 has told browsers to send their device proofs to the mount path followed by the
 * configured path, even if the configured path already begins with the mount path.
 * @param {string} path the request's path @param {string} mount @param {string} configured
 */
const isOlderProofPath = (path, mount, configured) => path === mount + configured;

module.exports = { isOlderProofPath, metadataMustKeepId };
