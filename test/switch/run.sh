#!/usr/bin/env bash
# Moves a working Celery application from RabbitMQ to WarrenMQ, as docs/start/from-rabbitmq.md says, and checks that
# every task finishes. On RabbitMQ it makes the virtual host "shop" and the user "admin", and deletes them at the end.
#
#   WARREN_TEST_AMQP_URL  a RabbitMQ for tests, with the login of an administrator (see test/peers)
#   WARREN_TEST_API_URL   its management API
#   WARREN_BINARY         the program warren; built if this is not set
#   WARREN_PYTHON         a Python with Celery; if this is not set, the one of test/interop, which is installed if needed
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
: "${WARREN_TEST_AMQP_URL:?set it to a RabbitMQ for tests}" "${WARREN_TEST_API_URL:?set it to the management API of that RabbitMQ}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ -z "${WARREN_BINARY:-}" ]; then
  WARREN_BINARY=$work/warren
  CGO_ENABLED=0 go -C "$here/../.." build -o "$WARREN_BINARY" ./cmd/warren
fi
if [ -z "${WARREN_PYTHON:-}" ]; then
  mkdir -p "${WARREN_CACHE:-$HOME/.cache/warren-interop}"
  AMQP_URL=$WARREN_TEST_AMQP_URL "$here/../interop/run.sh" --half install_celery
  WARREN_PYTHON=${WARREN_CACHE:-$HOME/.cache/warren-interop}/python/bin/python
fi
WARREN_BINARY=$(realpath "$WARREN_BINARY") PYTHONDONTWRITEBYTECODE=1 "$WARREN_PYTHON" "$here/switch.py"
