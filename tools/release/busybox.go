package main

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/CycloneDX/cyclonedx-go"
)

// The shell of the image is busybox-static of Debian 13. To renew it, take the checksums from the archive's Packages and
// Sources. The C library is the one that the package names in Built-Using.
const (
	busyboxVersion = "1.37.0-6+b9"
	glibcVersion   = "2.41-12+deb13u4"
)

func busyboxPackage(arch string) debianFile {
	return debianFile{"b/busybox/busybox-static_" + busyboxVersion + "_" + arch + ".deb", map[string]string{
		"amd64": "598a3fd92bdafc34cd81196b2952ad36e910e47a4ecf162f8ce5e8e262598e53",
		"arm64": "c833be48abfa16bc19c4966ec93e289ff1ce5d2f1476cad3a57bd105378cd15c",
	}[arch]}
}

// shellSources returns the complete source of the package: the archives of the two projects, and what Debian has added.
func shellSources() (busybox, glibc debianFile, debian []debianFile) {
	return debianFile{"b/busybox/busybox_1.37.0.orig.tar.bz2", "3311dff32e746499f4df0d5df04d7eb396382d7e108bb9250e7b519b837043a4"},
		debianFile{"g/glibc/glibc_2.41.orig.tar.xz", "f24aa441021121a79266f0d75242706cab8843a47901fefe74527491807f1998"},
		[]debianFile{
			{"b/busybox/busybox_1.37.0-6.dsc", "3ba2c096eef0c391f744f093edbe0df7b21ab118652487cc076818e92cb57e8e"},
			{"b/busybox/busybox_1.37.0-6.debian.tar.xz", "10b2cd64b41c26ae134e1cd6135b68575bbe79356c20985f35e32f32a1746c34"},
			{"g/glibc/glibc_" + glibcVersion + ".dsc", "0915324aa646bb99abfaa9aa6ecb734b30babd28454a3e51f3152912370fbd3e"},
			{"g/glibc/glibc_" + glibcVersion + ".debian.tar.xz", "dda4153511bfd543502d18e5bc9323110996fe9c531f14ae3fad6eb17f027c7d"},
		}
}

// shellCommands get a link to busybox. Its other commands run as "busybox NAME".
const shellCommands = `[ ash awk base64 basename cat chmod chown cp cut date df dirname du echo env expr false find grep head hostname id kill ln ls
	mkdir mktemp mv netstat nslookup printf ps pwd readlink rm sed seq sh sleep sort stat tail tar tee test timeout touch tr true uname
	uniq wc wget which whoami xargs`

// netcat adds the option -z to Debian's nc. Alpine's has it, so health checks for that image of RabbitMQ use it.
// Busybox's shell prefers its own commands, so there it has to be called by its path.
const netcat = `#!/bin/sh
probe= wait=
while getopts :zvw: option; do
	case $option in z) probe=1 ;; w) wait="-w $OPTARG" ;; esac
done
[ "$probe" ] || exec busybox nc "$@"
shift $((OPTIND - 1))
exec busybox nc $wait "$@" -e true
`

// shellFiles is what the image with a shell has more than the one without.
func (r *release) shellFiles(ctx context.Context, arch string) ([]file, error) {
	own, err := busyboxPackage(arch).extract(ctx, "usr/bin/busybox", "usr/share/doc/busybox-static/copyright")
	if err != nil {
		return nil, err
	}
	busybox, glibc, _ := shellSources()
	gpl, err := busybox.extract(ctx, "LICENSE")
	if err != nil {
		return nil, err
	}
	lgpl, err := glibc.extract(ctx, "COPYING.LIB", "LICENSES")
	if err != nil {
		return nil, err
	}
	const doc = "usr/share/doc/busybox"
	all := []file{
		{name: "usr/bin/busybox", mode: 0o755, data: own[0]},
		// Commands of compose files often begin with "bash -c", and need no more than busybox's shell can do.
		{name: "usr/bin/bash", mode: 0o755, data: []byte("#!/bin/sh\nexec /bin/sh \"$@\"\n")},
		{name: "usr/bin/nc", mode: 0o755, data: []byte(netcat)},
		{name: doc, dir: true, mode: 0o755},
		{name: doc + "/README", mode: 0o644, data: fmt.Appendf(nil, `/usr/bin/busybox is that of Debian's package busybox-static %s, unchanged. It is under the GNU
General Public License, version 2 (LICENSE), and contains the GNU C Library %s (glibc-COPYING.LIB,
glibc-LICENSES). It is a program of its own: warren contains none of its code.

The complete source of both is in %s, which belongs to the same release as this
image. Debian has it, too, as the source packages busybox and glibc. Whoever passes this image on has to
pass that source on as well.
`, busyboxVersion, glibcVersion, r.sourcesName())},
		{name: doc + "/copyright", mode: 0o644, data: own[1]},
		{name: doc + "/LICENSE", mode: 0o644, data: gpl[0]},
		{name: doc + "/glibc-COPYING.LIB", mode: 0o644, data: lgpl[0]},
		{name: doc + "/glibc-LICENSES", mode: 0o644, data: lgpl[1]},
	}
	for _, name := range strings.Fields(shellCommands) {
		all = append(all, file{name: "usr/bin/" + name, mode: 0o777, link: "busybox"})
	}
	return all, nil
}

func (r *release) sourcesName() string { return "warren_" + r.version + "_busybox-source.tar" }

// writeShellSources writes the source that the licences of busybox and of the C library want to go with the program.
func (r *release) writeShellSources(ctx context.Context) error {
	busybox, glibc, debian := shellSources()
	var files []file
	for _, f := range append(debian, busybox, glibc) {
		data, err := f.fetch(ctx)
		if err != nil {
			return err
		}
		files = append(files, file{name: path.Base(f.path), mode: 0o644, data: data})
	}
	return r.create(r.sourcesName(), func(w io.Writer) error { return writeTar(w, files, r.time) })
}

// shellComponents are the entries of the shell in the bill of materials.
func shellComponents(architectures []string) (all []cyclonedx.Component) {
	add := func(kind cyclonedx.ComponentType, name, version, arch, licence, sum string) {
		ref := "pkg:deb/debian/" + name + "@" + strings.ReplaceAll(version, "+", "%2B") + "?arch=" + arch + "&distro=debian-13"
		all = append(all, cyclonedx.Component{
			BOMRef: ref, Type: kind, Name: name, Version: version, PackageURL: ref, Scope: cyclonedx.ScopeOptional,
			Description: "only in the container image with a shell",
			Hashes:      &[]cyclonedx.Hash{{Algorithm: cyclonedx.HashAlgoSHA256, Value: sum}},
			Licenses:    &cyclonedx.Licenses{{License: &cyclonedx.License{ID: licence}}},
		})
	}
	for _, arch := range architectures {
		add(cyclonedx.ComponentTypeApplication, "busybox-static", "1:"+busyboxVersion, arch, "GPL-2.0-only", busyboxPackage(arch).sum)
	}
	if len(all) > 0 {
		_, glibc, _ := shellSources()
		add(cyclonedx.ComponentTypeLibrary, "glibc", glibcVersion, "source", "LGPL-2.1-or-later", glibc.sum)
	}
	return all
}
