// Runs page.js and the manual's example in Chromium: from localhost, and then from a foreign origin. Chromium resolves
// no name but that one, which leads to this machine. clients.sh sets the variables.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const env = process.env;
/** @type {(name: string) => string} */
const source = (name) => readFileSync(new URL(name, import.meta.url), 'utf8').replaceAll('15674', env.WS_PORT ?? '');
/** @type {Record<string, string>} */
const files = {
  '/': '<script src="stomp.js"></script><script src="page.js"></script>',
  '/stomp.js': readFileSync(env.STOMPJS ?? '', 'utf8'),
  '/page.js': source('page.js'),
  '/hello.js': source('hello.js'),
};

const server = createServer((request, response) => {
  const url = new URL(request.url ?? '', 'http://localhost');
  response.setHeader('Content-Type', `text/${url.pathname === '/' ? 'html' : 'javascript'}; charset=utf-8`);
  response.end(files[url.pathname]);
  if (url.pathname !== '/say') return;
  const text = url.searchParams.get('text') ?? '';
  if (text !== 'done') console.log(text);
  if (text === 'done') process.exitCode = 0;
  if (!text.startsWith('ok ')) browser.kill();
});
await new Promise((listening) => server.listen(0, '127.0.0.1', () => listening(null)));
const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());

process.exitCode = 1;
const browser = spawn(
  env.CHROMIUM ?? '',
  [
    ...['--headless', '--no-sandbox', '--disable-gpu', '--no-proxy-server', '--disable-background-networking'],
    '--remote-debugging-port=0', // without it, Chromium ends once the page has loaded
    '--host-resolver-rules=MAP foreign.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
    `--user-data-dir=${env.PROFILE}`,
    `http://localhost:${port}/`,
  ],
  { stdio: 'ignore' },
);
browser.on('exit', () => process.exit());
process.on('SIGTERM', () => browser.kill());
