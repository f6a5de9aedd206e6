// A Hono site, as ../PROTOCOL.md describes it.
'use strict';
const { serve } = require('@hono/node-server');
const { cloakroom } = require('cloakroom-session/hono');
const { Hono } = require('hono');
const { connect } = require('../express/clients');
const { OPTIONS, answer, isPassive, report } = require('../fastify/pages');

connect().then((client) => {
  const app = new Hono();
  app.use(cloakroom({ client, ...OPTIONS, passive: (c) => isPassive(c.req.url) }));
  const { errorHandler } = app;
  app.onError((error, c) => (c.req.query('uncaught') ? errorHandler(error, c)
    : c.json({ error: error.message }, report(error))));
  app.get('/:page', async (c) => (
    c.json(await answer(c.req.param('page'), c.var.session, c.req.query(), c.var.sessions))));
  serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(process.env.PORT) });
});
