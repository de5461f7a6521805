#!/usr/bin/env bash
# Measures WarrenMQ beside RabbitMQ 4.3 with other people's clients, and prints the table of docs/reference/performance.md.
#
#   bench/record.sh > table.md                      about 7 minutes, on a machine that does nothing else
#   bench/record.sh -only go-window,disk -rounds 1  some rows; -help lists all rows and flags
#
# It builds warren from this folder as a release is built, and starts all brokers itself, each in a session of its own
# (setsid), as a service manager does. It needs Linux, root (for test/peers/rabbitmq-forky.sh), Go, Java, Maven, openssl,
# 4 GB of memory, and Python for the rows of pika.
#
#   WARREN_BENCH_DIR    a folder on the disk to measure (default: the home directory)
#   WARREN_BENCH_PORT   the first of eight ports on 127.0.0.1, below 12700 (default 11200); RabbitMQ takes three more
#   WARREN_BENCH_PGO    off builds faster, for a try
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
port=${WARREN_BENCH_PORT:-11200} rabbitmq=test/peers/rabbitmq-forky.sh
cache=${XDG_CACHE_HOME:-$HOME/.cache}/warren-bench
work=$(mktemp -d "${WARREN_BENCH_DIR:-$HOME}/warren-bench.XXXXXX")
export TMPDIR=$work # RabbitMQ's data is on the same disk then
pids=() brokers=()

cleanup() {
  for pid in "${pids[@]}"; do { kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true; done
  { "$rabbitmq" kill "$port" && "$rabbitmq" stop "$port"; } >&2 || true
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

answers() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# add ROLE PORT PID names a broker that listens on PORT, and with TLS on the next port.
add() { brokers+=(-broker "$1,amqp://guest:guest@127.0.0.1:$2,amqps://guest:guest@127.0.0.1:$(($2 + 1)),$3"); }

# serve ROLE PORT FLAG... starts a WarrenMQ.
serve() {
  setsid "$work/warren" serve --data "$work/data-$1" --listen "127.0.0.1:$2" --management 127.0.0.1:0 --tls-management off \
    --tls-listen "127.0.0.1:$(($2 + 1))" --tls-cert "$work/files/cert.pem" --tls-key "$work/files/key.pem" "${@:3}" >"$work/$1.log" 2>&1 &
  pids+=($!)
  until answers $(($2 + 1)); do
    kill -0 $! 2>/dev/null || { cat "$work/$1.log" >&2; exit 1; }
    sleep 0.1
  done
  add "$1" "$2" $!
}

export CGO_ENABLED=0
go build -trimpath -o "$work/" ./bench/cmd/clients ./bench/cmd/crosscheck
"$work/clients" -check "$@" # a wrong flag shows before anything slow
for p in $(seq "$port" $((port + 7))); do
  ! answers "$p" || { echo "record.sh: port $p is in use; set WARREN_BENCH_PORT" >&2; exit 1; }
done
ulimit -n 20000 || echo "record.sh: with fewer than 20000 descriptors, the row idle-tls fails" >&2
pgo=${WARREN_BENCH_PGO:-cmd/warren/warren.pgo}
go build -trimpath -pgo="$pgo" -ldflags='-s -w' -o "$work/warren" ./cmd/warren

perftest=$cache/perftest-$(cksum <bench/cmd/clients/pom.xml | cut -d' ' -f1)
if [ ! -d "$perftest" ]; then
  mvn -q -B -f bench/cmd/clients/pom.xml dependency:copy-dependencies -DoutputDirectory="$work/perftest" >&2
  mkdir -p "$cache" && mv "$work/perftest" "$perftest"
fi
if [[ $* == *pika* ]]; then python3 -m venv "$work/python" && "$work/python/bin/pip" install -q pika==1.3.2 >&2; fi

mkdir "$work/files"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 \
  -keyout "$work/files/key.pem" -out "$work/files/cert.pem" 2>/dev/null
cat >"$work/files/rabbitmq.conf" <<END
log.console = false
distribution.listener.interface = 127.0.0.1
management.tcp.ip = 127.0.0.1
management.tcp.port = $((port + 15000))
listeners.ssl.default = 127.0.0.1:$((port + 1))
ssl_options.certfile = /mnt/cert.pem
ssl_options.keyfile = /mnt/key.pem
ssl_options.verify = verify_none
END
WARREN_RABBITMQ_FILES=$work/files "$rabbitmq" start "$port" >/dev/null
timeout 60 bash -c "until (exec 3<>/dev/tcp/127.0.0.1/$((port + 1))) 2>/dev/null; do sleep 0.1; done"
add rabbitmq "$port" "$("$rabbitmq" pid "$port")"
serve warren $((port + 2))
serve goroutines $((port + 4)) --event-loops -1
serve unused $((port + 6))

setting="\`bench/record.sh${*:+ $*}\` at commit $(git describe --always --dirty --abbrev=8), on $(date -u +%F)"
[ "$pgo" != off ] || setting+=", built without a profile"
setting+=". $(nproc) processors ($(sed -n '/^model name/{s/.*: //p;q}' /proc/cpuinfo)), $(awk '/MemTotal/ {printf "%.0f", $2 / 1e6}' /proc/meminfo) GB,"
setting+=" $(df --output=fstype "$work" | tail -1), Linux $(uname -r | cut -d- -f1), $(go env GOVERSION). Brokers and clients share the machine."
SSL_CERT_FILE=$work/files/cert.pem "$work/clients" "${brokers[@]}" -setting "$setting" -disk "$work" -crosscheck "$work/crosscheck" \
  -perftest "java -cp $perftest/* com.rabbitmq.perf.PerfTest" \
  -pika "$work/python/bin/python -W ignore bench/cmd/clients/pika_load.py" "$@"
