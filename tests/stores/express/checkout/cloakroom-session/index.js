// With the parent folder in NODE_PATH, the package of the checkout is found by its name.
module.exports = require('../../../../../client/node');
