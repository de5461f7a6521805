// Tests of what knows no page and needs no browser.

import assert from 'node:assert/strict';
import test from 'node:test';
import { link, match, parse } from '../static/lib/address.js';
import { encode, Verbatim } from '../static/lib/api.js';
import { bytes, duration, number, rate, short } from '../static/lib/format.js';
import { bytesOf, hexDump, prettyJSON, textOf, unpack } from '../static/lib/payload.js';

test('an address gives back the names it was made of', () => {
  for (const name of ['/', 'a/b', 'a?b#c', '100 %', '队列', '"<b>', 'a&b=c']) {
    const address = parse(link(['queues', '/', name], { name, page: 2, empty: '' }));
    assert.deepEqual(address, { path: ['queues', '/', name], query: { name, page: '2' } });
  }
  assert.deepEqual(parse(''), { path: [], query: {} });
  assert.deepEqual(parse('#/queues/%2'), { path: ['queues', '%2'], query: {} });
});

test('JSON that somebody has written is sent with all its digits', () => {
  const order = { edit: { properties: new Verbatim('{"n": 9007199254740993, "f": 2.0}') }, ids: ['a'], no: undefined };
  assert.equal(encode(order), '{"edit":{"properties":{"n": 9007199254740993, "f": 2.0}},"ids":["a"]}');
  assert.throws(() => new Verbatim('{}, "dry_run": false'));
});

test('a pattern matches paths of its length', () => {
  assert.deepEqual(match('queues/:vhost/:name', ['queues', '/', 'q']), { vhost: '/', name: 'q' });
  assert.equal(match('queues/:vhost/:name', ['queues', '/']), null);
  assert.equal(match('queues', ['users']), null);
  assert.deepEqual(match('', []), {});
});

test('numbers are short and right', () => {
  const want = {
    0: '0',
    7: '7',
    0.123: '0.12',
    12.34: '12.3',
    999: '999',
    1000: '1k',
    1500: '1.5k',
    123456: '123k',
    2.5e6: '2.5M',
  };
  for (const [n, text] of Object.entries(want)) assert.equal(short(Number(n)), text, n);
  assert.equal(number(1234567), '1,234,567');
  assert.equal(number(undefined), '–');
  assert.equal(rate(0), '0/s');
  assert.equal(bytes(1536), '1.5 KiB');
  assert.equal(bytes(100), '100 B');
  assert.equal(duration(90_061_000), '1 d 1 h');
  assert.equal(duration(59_999), '59 s');
  assert.equal(duration(5), '5 ms');
});

test('JSON is indented without changing a value', () => {
  const text = '{"id":12345678901234567890,"list":[1,{}],"text":"a, {b}: \\"c\\"","empty":[]}';
  const pretty = prettyJSON(text) ?? '';
  assert.match(pretty, /"id": 12345678901234567890,\n/);
  assert.deepEqual(JSON.parse(pretty), JSON.parse(text));
  assert.equal(pretty.split('\n').length, 9);
  assert.equal(prettyJSON('hello'), null);
  assert.equal(prettyJSON('{"a":'), null);
});

test('payloads are text, bytes, or packed', async () => {
  assert.equal(textOf(bytesOf('grüße', 'string')), 'grüße');
  assert.equal(textOf(bytesOf('/w==', 'base64')), null);
  assert.equal(
    hexDump(bytesOf('Hello, 世界!', 'string')),
    '00000000  48 65 6c 6c 6f 2c 20 e4 b8 96 e7 95 8c 21        Hello, ......!',
  );
  const packed = new Uint8Array(
    await new Response(new Blob(['hello']).stream().pipeThrough(new CompressionStream('gzip'))).arrayBuffer(),
  );
  assert.equal(textOf((await unpack(packed, '')) ?? new Uint8Array()), 'hello');
  assert.equal(await unpack(bytesOf('hello', 'string'), ''), null);
  assert.equal(await unpack(bytesOf('hello', 'string'), 'deflate'), null);
});
