// Which address shows which page, and what stands in the navigation.

import { bindings } from './pages/bindings.js';
import { channel } from './pages/channel.js';
import { channels } from './pages/channels.js';
import { connection } from './pages/connection.js';
import { connections } from './pages/connections.js';
import { consumers } from './pages/consumers.js';
import { deadLetterGroups } from './pages/dead-letter-groups.js';
import { deadLetters } from './pages/dead-letters.js';
import { exchange } from './pages/exchange.js';
import { exchanges } from './pages/exchanges.js';
import { jobs } from './pages/jobs.js';
import { log } from './pages/log.js';
import { message } from './pages/message.js';
import { messages } from './pages/messages.js';
import { overview } from './pages/overview.js';
import { queue } from './pages/queue.js';
import { queues } from './pages/queues.js';
import { definitions } from './pages/definitions.js';
import { node } from './pages/node.js';
import { operatorPolicies, policies } from './pages/policies.js';
import { operatorPolicy, policy } from './pages/policy.js';
import { shovel } from './pages/shovel.js';
import { shovels } from './pages/shovels.js';
import { topology } from './pages/topology.js';
import { tutorial } from './pages/tutorial.js';
import { user } from './pages/user.js';
import { users } from './pages/users.js';
import { virtualHost } from './pages/virtual-host.js';
import { virtualHosts } from './pages/virtual-hosts.js';
import { administers, monitors } from './parts/page.js';

/** @typedef {import('./parts/page.js').Page} Page */

/** The first pattern that fits counts. @type {[string, Page][]} */
export const routes = [
  ['', overview],
  ['queues', queues],
  ['queues/:vhost/:name', queue],
  ['queues/:vhost/:name/messages', messages],
  ['queues/:vhost/:name/messages/:id', message],
  ['dead-letters', deadLetters],
  ['dead-letters/:vhost/:name', deadLetterGroups],
  ['jobs', jobs],
  ['shovels', shovels],
  ['shovels/:vhost/:name', shovel],
  ['dynamic-shovels', shovels],
  ['dynamic-shovels/:vhost/:name', shovel],
  ['topology', topology],
  ['tutorial', tutorial],
  ['exchanges', exchanges],
  ['exchanges/:vhost/:name', exchange],
  ['bindings', bindings],
  ['connections', connections],
  ['connections/:name', connection],
  ['channels', channels],
  ['channels/:name', channel],
  ['consumers', consumers],
  ['vhosts', virtualHosts],
  ['vhosts/:name', virtualHost],
  ['users', users],
  ['users/:name', user],
  ['policies', policies],
  ['policies/:vhost/:name', policy],
  ['operator-policies', operatorPolicies],
  ['operator-policies/:vhost/:name', operatorPolicy],
  ['definitions', definitions],
  ['log', log],
  ['nodes', node],
  ['nodes/:name', node],
];

/**
 * The navigation: groups of a title and the first segments of addresses with their names, and who
 * gets there if not everybody.
 * @type {[string, [string, string, ((user: import('./parts/page.js').User) => boolean)?][]][]}
 */
export const navigation = [
  [
    '',
    [
      ['', 'Overview'],
      ['tutorial', 'Tutorial'],
    ],
  ],
  [
    'Messages',
    [
      ['queues', 'Queues'],
      ['exchanges', 'Exchanges'],
      ['bindings', 'Bindings'],
      ['topology', 'Topology'],
      ['dead-letters', 'Dead letters'],
      ['jobs', 'Jobs'],
      ['shovels', 'Shovels', monitors],
    ],
  ],
  [
    'Clients',
    [
      ['connections', 'Connections'],
      ['channels', 'Channels'],
      ['consumers', 'Consumers'],
    ],
  ],
  [
    'Administration',
    [
      ['vhosts', 'Virtual hosts'],
      ['users', 'Users', administers],
      ['policies', 'Policies'],
      ['definitions', 'Definitions', administers],
      ['nodes', 'Node', monitors],
      ['log', 'Log', (user) => administers(user) && !user.remote],
    ],
  ],
];
