// Tests that the package's listeners cause no warning of a leak, and hide none.
'use strict';
const assert = require('node:assert/strict');
const { EventEmitter } = require('node:events');
const { test } = require('node:test');
const { onClose } = require('../lib/listeners');

test("onClose leaves the application's listeners their whole limit", (t) => {
  const { mock: warnings } = t.mock.method(process, 'emitWarning', () => {});
  const [emitter, listener] = [new EventEmitter(), t.mock.fn()];
  const stops = Array.from({ length: 20 }, () => onClose(emitter, listener));
  for (let count = 0; count < 10; count++) emitter.on('close', () => {});
  assert.equal(warnings.callCount(), 0);
  emitter.on('close', () => {});
  assert.equal(warnings.callCount(), 1);
  stops[0]();
  emitter.emit('close');
  for (const stop of stops) stop();
  assert.deepEqual(
    [listener.mock.callCount(), emitter.listenerCount('close'), emitter.getMaxListeners()],
    [19, 11, 10]);
});

test('onClose keeps an emitter without a limit unlimited', () => {
  const emitter = new EventEmitter().setMaxListeners(0);
  onClose(emitter, () => {});
  assert.equal(emitter.getMaxListeners(), 0);
});
