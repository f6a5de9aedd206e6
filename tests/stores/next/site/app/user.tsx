import { getSession } from '@/lib/session';

export async function User() {
  const { user, data, wrongDevice } = await getSession();
  return <p>{`user=${user} cart=${data.cart ?? null} refused=${wrongDevice}`}</p>;
}
