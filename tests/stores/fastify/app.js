// A Fastify site, as ../PROTOCOL.md describes it.
'use strict';
const cloakroom = require('cloakroom-session/fastify');
const fastify = require('fastify');
const { connect } = require('../express/clients');
const { OPTIONS, answer, isPassive, report } = require('./pages');

connect().then((client) => {
  const app = fastify();
  app.register(cloakroom, { client, ...OPTIONS, passive: ({ url }) => isPassive(url) });
  app.setErrorHandler((error, request, reply) => {
    if (request.query.uncaught) throw error;
    reply.code(report(error)).send({ error: error.message });
  });
  app.get('/:page', ({ params, session, query }) => (
    answer(params.page, session, query, app.sessions)));
  return app.listen({ host: '127.0.0.1', port: Number(process.env.PORT) });
});
