import { CloakroomError, type Session } from 'cloakroom-session/core';
import { cloakroom } from 'cloakroom-session/fetch';
import { unstable_cache } from 'next/cache';
import { notFound, redirect } from 'next/navigation';
import { after } from 'next/server';
import { connect, getSession, withSession } from '@/lib/session';

const logInAnd = (leave: () => never) => async (session: Session) => {
  await session.login('ana');
  return leave();
};

const ROUTES: Record<string, (request: Request) => Promise<Response>> = {
  redirect: () => withSession(logInAnd(() => redirect('/account'))),
  missing: () => withSession(logInAnd(notFound)),
  broken: () => withSession(logInAnd(() => { throw new Error('broken'); })),
  fetch: (request) => (
    cloakroom({ client: connect(), namespace: 'shop' })(request, logInAnd(() => redirect('/')))),
  public: async () => Response.json(await getSession(), {
    headers: { 'cache-control': 'public, s-maxage=60', 'cdn-cache-control': 'max-age=60' },
  }),
  cached: async () => Response.json(await unstable_cache(getSession)()),
  error: async () => Response.json(await withSession((session) => session.reauth())
    .catch((error) => error instanceof CloakroomError)),
  async assign() {
    // @ts-expect-error: no call would store this.
    (await getSession()).data.cart = 'tea';
    return Response.json({});
  },
  async after() {
    await withSession((session) => session.login('ana'));
    after(() => withSession((session) => session.set('cart', 'late')));
    return Response.json({});
  },
};

export async function GET(request: Request, { params }: RouteContext<'/routes/[name]'>) {
  return ROUTES[(await params).name](request);
}
