# Two builds from different folders give the same bytes, and what they contain can be installed, started, upgraded and removed.
section_release() {
  local copy out=$work/release
  install 'command -v rpm && command -v systemd-analyze && command -v openssl' rpm systemd openssl
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/release.key" 2>/dev/null
  (cd tools/release && go build -o "$out.tool" .)
  git_source "$out.source"
  for copy in 1 2; do
    git clone -q "$out.source" "$out.source$copy"
    "$out.tool" --source "$out.source$copy" --out "$out.$copy" --only linux/amd64 --key "$work/release.key"
  done
  diff -r "$out.1" "$out.2" || fail 'two builds of the same commit differ'
  (
    cd "$out.1"
    sha256sum --quiet --check SHA256SUMS
    base64 -d SHA256SUMS.sig >"$work/sums.der"
    openssl dgst -sha256 -verify cosign.pub -signature "$work/sums.der" SHA256SUMS
  )
  "$out.tool" --source "$out.source1" --out "$out.next" --only linux/amd64 --revision 2
  mkdir "$work/probe"
  if unshare --mount --net --pid --fork --propagation private mount -t tmpfs none "$work/probe"; then
    tools/release/check.sh "$out.1" "$out.next"
  else
    echo "installing what a release contains: no namespaces here" >>"$shared/skipped"
  fi
}

# git_source DIR makes a repository of what is to be released: a clone, or, where this is no repository that git may
# read, one commit with all files.
git_source() {
  if git clone -q . "$1" 2>/dev/null; then return; fi
  rm -rf "$1"
  mkdir "$1"
  tar -c --exclude=./.git . | tar -x -C "$1" --no-same-owner
  git -C "$1" init -q
  git -C "$1" add -A
  git -C "$1" -c user.name=release -c user.email=release@localhost commit -q -m 'all files'
}
