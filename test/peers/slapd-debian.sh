#!/usr/bin/env bash
# The OpenLDAP server of Debian's stable release, for the tests of the LDAP backend. It runs without systemd,
# from a temporary folder, with the entries of slapd.ldif.
#   slapd-debian.sh start [PORT]   install if missing (needs root), start with fresh data on 127.0.0.1:PORT
#                                  (default 3890; with StartTLS) and PORT+1 (LDAPS), and print the URL.
#                                  The URL's parameter ca names the authority; TLS needs the cert.pem and key.pem beside it.
#   slapd-debian.sh stop [PORT]    stop it and remove its data
# Nothing is started twice: start on a port that answers already only prints the URL.
set -euo pipefail
cmd=${1:-}; port=${2:-3890}
dir=${TMPDIR:-/tmp}/slapd-debian-$port

answers() { (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; }

install_package() {
  [ ! -x /usr/sbin/slapd ] || return 0
  # The package would make a directory of its own and start it on the default port: keep it from both.
  local policy=/usr/sbin/policy-rc.d made='' status=0
  if [ ! -e "$policy" ]; then printf '#!/bin/sh\nexit 101\n' > "$policy"; chmod +x "$policy"; made=1; fi
  echo 'slapd slapd/no_configuration boolean true' | debconf-set-selections
  { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends slapd openssl; } >&2 || status=$?
  if [ "$made" ]; then rm -f "$policy"; fi
  return "$status"
}

start() {
  answers && return
  install_package
  rm -rf "$dir"; mkdir -p "$dir/data"
  local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30)
  "${new[@]}" -subj /CN=authority -keyout "$dir/ca.key" -out "$dir/ca.pem" 2> "$dir/openssl.log"
  # One certificate for the server and its clients.
  "${new[@]}" -subj /CN=slapd -CA "$dir/ca.pem" -CAkey "$dir/ca.key" -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=IP:127.0.0.1,DNS:localhost -keyout "$dir/key.pem" -out "$dir/cert.pem" 2> "$dir/openssl.log"
  # With bind_anon_dn a bind with an empty password succeeds, as it does in Active Directory.
  cat > "$dir/slapd.conf" <<CONF
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile $dir/pid
allow bind_anon_dn
TLSVerifyClient demand
TLSCACertificateFile $dir/ca.pem
TLSCertificateFile $dir/cert.pem
TLSCertificateKeyFile $dir/key.pem
database mdb
suffix dc=test
directory $dir/data
dbnosync
access to attrs=userPassword by * auth
access to dn.subtree=ou=groups,dc=test by users read
access to * by * read
CONF
  /usr/sbin/slapadd -f "$dir/slapd.conf" -l "$(dirname "${BASH_SOURCE[0]}")/slapd.ldif" >&2
  /usr/sbin/slapd -f "$dir/slapd.conf" -h "ldap://127.0.0.1:$port ldaps://127.0.0.1:$((port + 1))" >&2 < /dev/null
  for _ in $(seq 600); do answers && return; sleep 0.1; done
  echo "slapd does not answer on port $port" >&2; exit 1
}

stop() {
  if [ -s "$dir/pid" ]; then kill "$(cat "$dir/pid")" 2>/dev/null || true; fi
  for _ in $(seq 600); do answers || break; sleep 0.1; done
  rm -rf "$dir"
}

case $cmd in
start) start; echo "ldap://127.0.0.1:$port?ca=$dir/ca.pem" ;;
stop)  stop ;;
*)     sed -n 2,8p "$0" >&2; exit 2 ;;
esac
