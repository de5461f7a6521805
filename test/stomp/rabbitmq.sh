#!/usr/bin/env bash
# Starts RabbitMQ 4.3 with its two STOMP plugins, to record the scripts from: AMQP at PORT, STOMP at PORT+1, Web STOMP
# at PORT+2, all on 127.0.0.1. test/peers/rabbitmq-forky.sh stop PORT ends it.
set -euo pipefail
port=${1:?usage: rabbitmq.sh PORT}
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
cat > "$files/rabbitmq.conf" <<CONF
log.console = false
distribution.listener.interface = 127.0.0.1
management.tcp.ip = 127.0.0.1
management.tcp.port = $((port + 15000))
stomp.listeners.tcp.1 = 127.0.0.1:$((port + 1))
web_stomp.tcp.ip = 127.0.0.1
web_stomp.tcp.port = $((port + 2))
CONF
chmod 755 "$files"
WARREN_RABBITMQ_FILES=$files WARREN_RABBITMQ_PLUGINS=rabbitmq_stomp,rabbitmq_web_stomp \
  "$(dirname "${BASH_SOURCE[0]}")/../peers/rabbitmq-forky.sh" start "$port"
