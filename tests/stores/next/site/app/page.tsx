import Link from 'next/link';
import { leave, logIn, logInHere, logOut, reset, save } from './actions';
import { Hydrated } from './hydrated';
import { User } from './user';

export default function Home() {
  return (
    <form>
      <User />
      <input name="user" />
      <input name="gate" />
      <button formAction={logIn}>Log in</button>
      <button formAction={logInHere}>Log in here</button>
      <button formAction={reset}>Reset</button>
      <button formAction={save}>Save</button>
      <button formAction={logOut}>Log out</button>
      <button formAction={leave}>Leave</button>
      <Link href="/account" prefetch>Account</Link>
      <Hydrated />
    </form>
  );
}
