module.exports = require('../../../../../client/node/hono');
