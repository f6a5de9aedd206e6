import { getSession, withSession } from '@/lib/recipe';

export async function GET({ nextUrl }) {
  const user = nextUrl.searchParams.get('user');
  if (user) await withSession((session) => session.login(user));
  return Response.json((await getSession()).user);
}
