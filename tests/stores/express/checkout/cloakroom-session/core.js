module.exports = require('../../../../../client/node/core');
