module.exports = require('../../../../../client/node/fastify');
