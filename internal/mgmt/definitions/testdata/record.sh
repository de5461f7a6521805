#!/usr/bin/env bash
# Fills a RabbitMQ with some of everything that definitions can hold, and writes down what it exports: VERSION.json is
# the answer of its HTTP API, VERSION-file.json what rabbitmqctl writes, VERSION-vhost.json that of one virtual host.
#   internal/mgmt/definitions/testdata/record.sh rabbitmq-debian 5694 3.10
#   internal/mgmt/definitions/testdata/record.sh rabbitmq-forky 5693 4.3
# The arguments are a script of test/peers, a port, which has to be free, and the name of the fixture.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
peer=test/peers/$1.sh port=$2 version=$3
out=internal/mgmt/definitions/testdata
api=http://guest:guest@127.0.0.1:$((port + 15000))/api
folder=${TMPDIR:-/tmp}/$1-$port

"$peer" start "$port"
echo '[rabbitmq_management,rabbitmq_consistent_hash_exchange,rabbitmq_shovel,rabbitmq_federation].' >"$folder/enabled_plugins"
"$peer" kill "$port"
"$peer" restart "$port"
until curl -sf "$api/overview" >/dev/null; do sleep 0.5; done

# set_ METHOD PATH [BODY] asks and says what was refused.
set_() {
  local status
  status=$(curl -s -o "$folder/answer" -w '%{http_code}' -X "$1" -H 'Content-Type: application/json' ${3:+-d "$3"} "$api/$2")
  case $status in 2*) ;; *) echo "$1 $2: $status $(cat "$folder/answer")" >&2 ;; esac
}

set_ PUT vhosts/shop '{"description":"the shop","tags":["production","eu"],"default_queue_type":"quorum"}'
set_ PUT vhosts/traced '{"tracing":true}'
set_ POST vhosts/traced/deletion/protection
set_ PUT users/anna '{"password":"anna","tags":"administrator"}'
set_ PUT users/bob '{"password":"bob","tags":"monitoring,policymaker,team-a"}'
set_ PUT users/nologin '{"password_hash":"","tags":""}'
"$peer" ctl "$port" eval 'application:set_env(rabbit, password_hashing_module, rabbit_password_hashing_sha512).'
set_ PUT users/long '{"password":"long","tags":"management"}'
"$peer" ctl "$port" eval 'application:set_env(rabbit, password_hashing_module, rabbit_password_hashing_sha256).'
set_ PUT user-limits/bob/max-connections '{"value":10}'
set_ PUT user-limits/bob/max-channels '{"value":100}'
set_ PUT vhost-limits/shop/max-connections '{"value":1000}'
set_ PUT vhost-limits/shop/max-queues '{"value":50}'
set_ PUT permissions/shop/anna '{"configure":".*","write":".*","read":".*"}'
set_ PUT permissions/shop/bob '{"configure":"^$","write":"^(orders|amq\\.topic)$","read":"^orders"}'
set_ PUT permissions/shop/guest '{"configure":".*","write":".*","read":".*"}'
set_ PUT global-parameters/site '{"value":{"name":"berlin","racks":["a","b"],"on":true,"share":0.5,"none":null}}'

set_ PUT policies/shop/limits '{"pattern":"^orders","apply-to":"queues","priority":5,"definition":{"max-length":1000,"overflow":"reject-publish","dead-letter-exchange":"dead"}}'
set_ PUT policies/shop/quorum '{"pattern":".*","apply-to":"quorum_queues","definition":{"delivery-limit":7}}'
set_ PUT policies/shop/alternate '{"pattern":"^events$","apply-to":"exchanges","definition":{"alternate-exchange":"unrouted"}}'
set_ PUT policies/%2F/streams '{"pattern":"^s\\.","apply-to":"streams","definition":{"max-age":"7D"}}'
set_ PUT operator-policies/shop/guard '{"pattern":".*","apply-to":"queues","priority":1,"definition":{"max-length":5000,"expires":3600000}}'
set_ PUT parameters/federation-upstream/shop/other '{"value":{"uri":"amqp://other.example.com","expires":3600000}}'
set_ PUT parameters/shovel/shop/move '{"value":{"src-protocol":"amqp091","src-uri":"amqp://old.invalid","src-queue":"orders.old","dest-protocol":"amqp091","dest-uri":"amqp://new.invalid","dest-queue":"orders"}}'
if [ "$version" = 3.10 ]; then # 4.x has no mirrored queues
  set_ PUT policies/shop/mirrors '{"pattern":"^mirrored","apply-to":"queues","definition":{"ha-mode":"exactly","ha-params":2,"ha-sync-mode":"automatic"}}'
  set_ PUT policies/shop/both '{"pattern":"^both","apply-to":"queues","definition":{"ha-mode":"all","max-length":10}}'
  set_ PUT queues/shop/transient '{"durable":false}'
  set_ PUT queues/shop/lazy '{"durable":true,"arguments":{"x-queue-mode":"lazy"}}'
fi

for x in events:topic unrouted:fanout dead:direct attributes:headers; do
  set_ PUT "exchanges/shop/${x%:*}" "{\"type\":\"${x#*:}\",\"durable\":true}"
done
set_ PUT exchanges/shop/hidden '{"type":"fanout","durable":true,"internal":true}'
set_ PUT exchanges/shop/passing '{"type":"topic","durable":false,"auto_delete":true}'
set_ PUT exchanges/shop/with-alternate '{"type":"direct","durable":true,"arguments":{"alternate-exchange":"unrouted"}}'
set_ PUT exchanges/shop/hashed '{"type":"x-consistent-hash","durable":true,"arguments":{"hash-header":"tenant"}}'

set_ PUT topic-permissions/shop/bob '{"exchange":"amq.topic","write":"^{username}\\.","read":".*"}'
set_ PUT topic-permissions/shop/bob '{"exchange":"events","write":"^a\\.","read":"^b\\."}'

set_ PUT queues/shop/orders '{"durable":true,"arguments":{"x-queue-type":"classic","x-message-ttl":60000,"x-dead-letter-exchange":"dead","x-dead-letter-routing-key":"orders"}}'
set_ PUT queues/shop/orders.quorum '{"durable":true,"arguments":{"x-queue-type":"quorum","x-delivery-limit":5,"x-single-active-consumer":true}}'
set_ PUT queues/shop/orders.old '{"durable":true,"auto_delete":true,"arguments":{"x-queue-type":"classic","x-max-priority":5,"x-expires":86400000}}'
set_ PUT queues/shop/plain '{"durable":true}'
set_ PUT queues/%2F/s.log '{"durable":true,"arguments":{"x-queue-type":"stream","x-max-age":"1D","x-stream-max-segment-size-bytes":1000000}}'
set_ PUT queues/%2F/a%2Fslash%20%C3%BC '{"durable":true,"arguments":{"x-queue-type":"classic"}}'

set_ POST bindings/shop/e/events/q/orders '{"routing_key":"order.*"}'
set_ POST bindings/shop/e/events/q/orders '{"routing_key":"order.*","arguments":{"note":"the same key"}}'
set_ POST bindings/shop/e/events/e/attributes '{"routing_key":"#"}'
set_ POST bindings/shop/e/attributes/q/plain '{"routing_key":"","arguments":{"x-match":"any","size":3,"colour":"red","whole":1.0,"half":0.5,"on":true}}'
set_ POST bindings/shop/e/hashed/q/orders '{"routing_key":"10"}'
set_ POST bindings/shop/e/dead/q/orders.old '{"routing_key":"orders"}'
set_ POST bindings/%2F/e/amq.topic/q/s.log '{"routing_key":"#"}'
set_ POST bindings/%2F/e/amq.direct/q/a%2Fslash%20%C3%BC '{"routing_key":"k"}'

curl -sf "$api/definitions" | python3 -m json.tool --no-ensure-ascii >"$out/$version.json"
curl -sf "$api/definitions/shop" | python3 -m json.tool --no-ensure-ascii >"$out/$version-vhost.json"
"$peer" ctl "$port" export_definitions exported.json >/dev/null
python3 -m json.tool --no-ensure-ascii <"$folder/exported.json" >"$out/$version-file.json"
"$peer" stop "$port"
