//go:build !linux

package serve

func unmapProgram() {}
