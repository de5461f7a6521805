package vfs

import "golang.org/x/sys/unix"

// rootOpensAll reports whether root may open files of other users. In a container it may lack the
// capability for that (CAP_DAC_OVERRIDE, capabilities(7)).
func rootOpensAll() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData // this version has 64 capabilities
	err := unix.Capget(&header, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_DAC_OVERRIDE) != 0
}
