'use server';
import { refresh } from 'next/cache';
import { redirect } from 'next/navigation';
import { pass } from '@/lib/gate';
import { sessions, withSession } from '@/lib/session';

export async function logIn(form: FormData) {
  await withSession(async (session) => {
    await session.login(String(form.get('user')));
    session.data.cart = 'gift';
    redirect('/account');
  });
}

export async function logInHere(form: FormData) {
  await pass(form.get('gate'));
  await withSession((session) => session.login(String(form.get('user'))));
}

export async function reset(form: FormData) {
  await sessions.endAllDevices(String(form.get('user')));
  await logIn(form);
}

export async function save(form: FormData) {
  await withSession(async (session) => {
    await pass(form.get('gate'));
    session.data.cart = 'tea';
  });
  refresh();
}

export async function leave() {
  redirect('/account');
}

export async function logOut() {
  await withSession((session) => session.logout());
}
