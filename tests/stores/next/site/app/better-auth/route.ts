import { memoryAdapter } from 'better-auth/adapters/memory';
import { betterAuth } from 'better-auth/minimal';
import { cloakroom } from 'cloakroom-session/better-auth';
import { connection } from 'next/server';
import { connect } from '@/lib/session';

const auth = betterAuth({
  baseURL: 'http://127.0.0.1',
  secret: 'a secret that only these tests use, 0123456789',
  telemetry: { enabled: false },
  emailAndPassword: { enabled: true },
  database: memoryAdapter({ user: [], account: [], session: [], verification: [] }),
  plugins: [cloakroom({ client: connect, namespace: 'auth' })],
});

export async function GET() {
  await connection();
  const body = { name: 'Ana', email: 'ana@example.org', password: 'first of Ana' };
  return Response.json((await auth.api.signUpEmail({ body })).user.id);
}
