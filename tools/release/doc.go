// Command release builds everything that a release of WarrenMQ consists of:
//
//	go -C tools/release run . --out ../../dist --key release.key
//
// It writes an archive for each platform, a deb and an rpm for each Linux architecture, an
// image archive for both with a shell and one without, the source of that shell, the Helm chart,
// a bill of materials (CycloneDX), SHA256SUMS and,
// with a key, the signature SHA256SUMS.sig, which cosign and openssl verify.
//
// The version is the one that Go stamps into the binary, so a release is built from a commit
// with a tag such as v1.2.3. The same commit, maintainer, Go version and key give the same
// bytes: every time in the output is that of the commit.
//
// It is a module of its own, so that programs that use the toolkit do not have to know the
// modules that packages are built with. It needs Go, git, and a mirror of Debian for the shell.
package main
