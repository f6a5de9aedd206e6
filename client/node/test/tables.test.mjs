import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloakroomError, Friends, Ids, Users } from 'cloakroom-session';
import { CLIENTS, connect } from './server.js';

async function all(items) {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
}

for (const kind of Object.keys(CLIENTS)) {
  test(`Ids generates sequence numbers, blocks and UUIDs with ${kind}`, async (t) => {
    const ids = new Ids(await connect(t, kind));
    assert.equal(await ids.next('a'), 1);
    assert.deepEqual(await ids.block('a', 10), { first: 2, last: 11 });
    assert.equal(await ids.next('a', { above: 2 ** 52 }), 2 ** 52 + 1);
    assert.match(await ids.uuid(), /^[0-9a-f]{8}-[0-9a-f]{4}-7/);
    assert.equal(new Set(await ids.uuids(3)).size, 3);
    await assert.rejects(ids.block('a', 0), CloakroomError);
  });

  test(`Users stores records and enforces unique fields with ${kind}`, async (t) => {
    const users = new Users(await connect(t, kind), 'shop');
    await users.create('a b', { email: 'Ana@example.org', 'unique:x y': 7, city: 'São Paulo' });
    await assert.rejects(users.create('a b', {}), { code: 'EXISTS' });
    await assert.rejects(users.create(2, { 'unique:x y': 7 }),
      { code: 'TAKEN', field: 'unique:x y', holder: 'a b' });
    const { at, ...found } = await users.find('email', 'ANA@example.org', { fields: ['city'] });
    assert.deepEqual(found, { id: 'a b', version: 1, fields: { city: 'São Paulo' } });
    assert.ok(Math.abs(at - Date.now()) < 60000);
    assert.equal(await users.set('a b', { city: null, pw: '' }, { ifVersion: 1 }), 2);
    await assert.rejects(users.set('a b', { pw: 'x' }, { ifVersion: 1 }),
      { code: 'VERCONFLICT', version: 2 });
    assert.equal(await users.set('a b', { 'unique:x y': null }), 3);
    await assert.rejects(users.set(2, { pw: 'x' }), { code: 'NOUSER' });
    await users.repair('a b');
    assert.deepEqual((await users.get('a b')).fields, { email: 'Ana@example.org', pw: '' });
    assert.deepEqual([await users.delete('a b'), await users.delete('a b')], [true, false]);
    assert.deepEqual([await users.get('a b'), await users.find('email', 'x')], [null, null]);
    await assert.rejects(users.get(undefined), TypeError);
    await Promise.all(Array.from({ length: 50 }, (_, id) => users.create(id, { a: id, b: 1 })));
    const scanned = await all(users.scan({ count: 3, fields: ['a'] }));
    assert.equal(new Set(scanned.map((user) => user.id)).size, 50);
    for (const user of scanned) assert.deepEqual(user.fields, { a: user.id });
    assert.equal(await users.count(), 50);
    assert.equal((await all(users.scan({ match: { a: '4?' } }))).length, 10);
  });

  test(`Friends manages requests and friendships with ${kind}`, async (t) => {
    const friends = new Friends(await connect(t, kind), 'shop');
    assert.equal(await friends.add(1, 2, { ask: true }), 'sent');
    assert.equal(await friends.add(2, 1, { nx: true }), null);
    assert.deepEqual(await friends.check(2, [1, 3]), ['received', 'none']);
    assert.deepEqual(await friends.check(2, []), []);
    assert.equal((await friends.list(2, { state: 'received' })).friends[0].id, '1');
    await friends.add(1, 3, { since: new Date(3000) });
    await friends.add(1, 4, { since: 4000 });
    const page = await friends.list(1, { count: 1 });
    assert.deepEqual(page.friends, [{ id: '4', since: new Date(4000) }]);
    assert.deepEqual(await friends.list(1, { cursor: page.cursor }),
      { cursor: null, friends: [{ id: '3', since: new Date(3000) }] });
    assert.deepEqual(await friends.count(1), { friends: 2, sent: 1, received: 0 });
    assert.deepEqual(new Set(await all(friends.scan({ count: 1 }))), new Set('1234'));
    await friends.repair(1, 3);
    assert.deepEqual([await friends.remove(3, 1), await friends.remove(3, 1)], ['friends', null]);
    await Promise.all(Array.from({ length: 1100 }, (_, i) => friends.add(1, 10 + i)));
    await friends.clear(1);
    assert.deepEqual(await friends.count(1), { friends: 0, sent: 0, received: 0 });
  });
}
