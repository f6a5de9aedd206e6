import Link from 'next/link';
import { getSession, withSession } from '@/lib/session';
import { User } from '../user';

export async function generateMetadata() {
  return { title: (await getSession()).user };
}

export default async function Account() {
  const renewal = await withSession((session) => session.renew()).catch((error) => error.code);
  return <main><h1>{`Account: ${renewal}`}</h1><User /><User /><Link href="/">Home</Link></main>;
}
