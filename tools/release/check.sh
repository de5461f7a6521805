#!/usr/bin/env bash
# Installs, starts, uses, upgrades and removes what a release contains:
#
#   tools/release/check.sh RELEASE NEXT
#
# RELEASE and NEXT are directories that tools/release has made; NEXT has the same version with a higher
# revision. It takes root on a Debian machine with systemd, rpm, python3 and Go. The packages are installed
# into a copy of this system that exists in memory only, in namespaces of its own, and is gone at the end.
#
# The rpm is installed by Debian's rpm, without its dependencies: there is no Fedora here.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

say() { printf '%s\n' "$*"; }
fail() { printf 'FAILED: %s\n' "$*" >&2; [ ! -s "${log:-}" ] || tail -20 "$log" >&2; exit 1; }

if [ "${1:-}" != inside ]; then
  [ $# = 2 ] && [ "$(id -u)" = 0 ] || { sed -n '2,/^set/{/^#/p}' "$0" >&2; exit 2; }
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  for what in deb rpm; do
    unshare --mount --net --pid --fork --kill-child --propagation private "$here/check.sh" inside "$what" "$work" "$(realpath "$1")" "$(realpath "$2")"
  done
  WARREN_TEST_IMAGE=$(realpath "$1"/warren_*_image.tar) go -C "$here" test -count=1 -run 'TestCompose' .
  say 'image: ok'
  exit
fi

what=$2 work=$3 release=$4 next=$5
ip link set lo up
mount -t tmpfs none "$work"
root=$work/root log=$work/serve.log notified=$work/notified
mkdir "$root" "$work/up" "$work/tmp"

# notify_socket PATH is a service manager that writes down what it is told.
notify_socket() {
  python3 -u - "$1" >"$notified" <<'PY' &
import os, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
os.chmod(sys.argv[1], 0o777)
while True:
    print(s.recv(4096).decode())
PY
}

# told WORD waits until the service manager has heard it.
told() {
  for _ in $(seq 3000); do
    if grep -q "$1" "$notified"; then return; fi
    kill -0 "$broker" 2>/dev/null || fail "the broker ended before it said $1"
    sleep 0.1
  done
  fail "the broker did not say $1"
}

in_root() { chroot "$root" /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "$@"; }

# start runs the command of the installed unit as its user, as systemd would.
start() {
  local command
  command=$(sed -n 's/^ExecStart=//p' "$root/usr/lib/systemd/system/warren.service")
  : >"$notified"
  in_root install -d -o warren -g warren -m 700 /var/lib/warren /run/warren
  # shellcheck disable=SC2086 # the unit quotes nothing
  chroot --userspec=warren:warren "$root" /usr/bin/env -i NOTIFY_SOCKET=/run/notify WATCHDOG_USEC=1000000 $command >"$log" 2>&1 &
  broker=$!
  told READY=1
  told WATCHDOG=1
}

stop() {
  kill -TERM "$broker"
  wait "$broker" || fail "the broker ended with $?, want 0"
  grep -q STOPPING=1 "$notified" || fail 'the broker did not say that it was stopping'
}

same() { [ "$1" = "$2" ] || fail "got '$1', want '$2'"; }

install_deb() { in_root dpkg -i "/mnt/$1" >"$work/install.log" 2>&1 || { cat "$work/install.log"; fail "dpkg -i $1"; }; }
remove_deb() { in_root dpkg --purge warren; }
install_rpm() { in_root rpm -U --nodeps "/mnt/$1" >"$work/install.log" 2>&1 || { cat "$work/install.log"; fail "rpm -U $1"; }; }
remove_rpm() { in_root rpm -e warren; }

package() {
  mount -t overlay none -o "lowerdir=/,upperdir=$work/up,workdir=$work/tmp" "$root"
  mount -t proc none "$root/proc"
  mount -t tmpfs -o mode=755 none "$root/run"
  mount --bind /dev "$root/dev"
  notify_socket "$root/run/notify"
  cp "$release"/warren[-_]*."$what" "$next"/warren[-_]*."$what" "$root/mnt/"
  "install_$what" "$(basename "$release"/warren[-_]*."$what")"
  in_root systemd-analyze verify /usr/lib/systemd/system/warren.service
  same "$(stat -c %a "$root/etc/warren/warren.toml")" 640
  [ -s "$root/usr/share/man/man1/warren-serve.1.gz" ] || fail 'there is no manual'
  start
  same "$(in_root warren ctl --silent list_vhosts name)" /
  [ -S "$(echo "$root"/run/warren/*)" ] || fail 'there is no local socket'
  in_root warren declare queue orders
  seq 100 | in_root warren publish -q orders
  echo '# a change by hand' >>"$root/etc/warren/warren.toml"
  "install_$what" "$(basename "$next"/warren[-_]*."$what")"
  grep -q 'a change by hand' "$root/etc/warren/warren.toml" || fail 'the upgrade replaced the configuration'
  stop
  start
  same "$(in_root warren get orders --count 200 | wc -l)" 100
  stop
  "remove_$what"
  [ ! -e "$root/usr/bin/warren" ] || fail 'the program is still there'
  [ -s "$root/var/lib/warren/MANIFEST" ] || fail 'the data went with the package'
}

package
say "$what: ok"
