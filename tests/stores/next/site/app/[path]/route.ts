// The paths of PROTOCOL.md.
import type { NextRequest } from 'next/server';
import { pass } from '@/lib/gate';
import { answer, report } from '@/lib/pages';
import { sessions, withSession } from '@/lib/session';

export async function GET({ nextUrl }: NextRequest, { params }: RouteContext<'/[path]'>) {
  const { early, ...query } = Object.fromEntries(nextUrl.searchParams);
  const { path } = await params;
  if (path === 'favicon.ico') return new Response();
  await pass(early);
  return withSession((session) => answer(path, session, query, sessions)).then(
    (result) => Response.json(result),
    (error) => {
      if (query.uncaught) throw error;
      return Response.json({ error: error.message }, { status: report(error) });
    });
}
