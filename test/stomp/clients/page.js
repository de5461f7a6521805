// What stompjs does in the browser; see browser.mjs.

/** @type {(text: string) => Promise<unknown>} */
const say = (text) => fetch('/say?text=' + encodeURIComponent(text));

/** @type {(name: string, holds: boolean) => Promise<unknown>} */
const check = (name, holds) => say(`${holds ? 'ok' : 'FAIL'} stompjs: ${name}`);

/**
 * Resolves to the client, or to the text of the ERROR.
 * @param {Record<string, string>} connectHeaders
 * @returns {Promise<any>}
 */
function connect(connectHeaders) {
  return new Promise((resolve) => {
    const client = new StompJs.Client({
      brokerURL: 'ws://127.0.0.1:15674/ws',
      connectHeaders,
      reconnectDelay: 0,
      heartbeatIncoming: 1000,
      heartbeatOutgoing: 0,
      heartbeatToleranceMultiplier: 300,
      onConnect: () => resolve(client),
      onStompError: (/** @type {any} */ frame) => resolve(frame.body),
    });
    client.activate();
  });
}

async function fromThisMachine() {
  const logged = await new Promise((resolve) => {
    console.log = console.error = resolve;
    document.head.append(Object.assign(document.createElement('script'), { src: 'hello.js' }));
  });
  await check('the example of the manual', logged === 'goal');

  const client = await connect({});
  const destination = '/queue/browser';
  /** @type {(message: any) => void} */
  let arrived = () => {};
  /** @type {(act: () => void) => Promise<any>} */
  const after = (act) => new Promise((resolve) => ((arrived = resolve), act()));
  client.subscribe(destination, (/** @type {any} */ m) => arrived(m), { ack: 'client-individual', 'prefetch-count': '1' });

  let message = await after(() => client.publish({ destination, body: 'grüße', headers: { own: 'a:b\n' } }));
  await check('text and headers', message.body === 'grüße' && message.headers.own === 'a:b\n');
  message = await after(() => message.nack());
  await check('NACK', message.headers.redelivered === 'true');
  message.ack();

  for (const length of [256, 2_000_000]) {
    const binaryBody = Uint8Array.from({ length }, (_, i) => i);
    message = await after(() => client.publish({ destination, binaryBody, headers: { persistent: 'true' } }));
    const got = message.binaryBody;
    await check(`${length} bytes`, got.length === length && binaryBody.every((b, i) => b === got[i]));
    message.ack();
  }

  const tx = client.begin();
  client.publish({ destination, body: 'committed', headers: { transaction: tx.id } });
  await check('transaction', (await after(() => tx.commit())).body === 'committed');

  const beat = await new Promise((resolve) => client.webSocket.addEventListener('message', resolve));
  await check('heartbeat', beat.data === '\n');
  const closed = new Promise((resolve) => client.webSocket.addEventListener('close', resolve));
  await client.deactivate();
  await check('a clean end', (await closed).wasClean);
  location.hostname = 'foreign.test';
}

async function fromForeignOrigin() {
  await check('no default login for a foreign page', /Access refused/.test(await connect({})));
  await check('no guest for it', /Access refused/.test(await connect({ login: 'guest', passcode: 'guest' })));
  await check('a user with a password', (await connect({ login: 'anna', passcode: 'secret' })).connected);
  await say('done');
}

(location.hostname === 'localhost' ? fromThisMachine() : fromForeignOrigin()).catch((e) => say('FAIL ' + e.stack));
