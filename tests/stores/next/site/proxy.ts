import { NextResponse } from 'next/server';
import { createProxy, getSession, withSession } from '@/lib/session';

const handle = createProxy(async ({ nextUrl, url }) => {
  const query = nextUrl.searchParams;
  const backend = query.get('backend');
  if (backend) return NextResponse.rewrite(`http://127.0.0.1:${Number(backend)}/`);
  const user = query.get('as');
  if (user) await withSession((session) => session.login(user));
  if (query.has('guarded') && !(await getSession()).user) {
    return NextResponse.redirect(new URL('/', url));
  }
  if (user) return NextResponse.next({ headers: { 'set-cookie': 'theme=dark' } });
});

export const proxy: typeof handle = async (request, event) => {
  if (!request.nextUrl.searchParams.has('detached')) return handle(request, event);
  // As on a host without Node's HTTP server.
  request.headers.delete('x-cloakroom-request');
  const { headers } = await handle(request, event);
  return NextResponse.next({ headers, request });
};

export const config = { matcher: '/((?!_next/|favicon.ico|recipe).*)' };
